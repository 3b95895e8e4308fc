/**
 * Watches the columns of a statement that have no role, and that `--columns` does not skip.
 *
 * Invariant: a column whose values are currencies, sides, balances or statuses stops the run, whatever its name, unless
 * the columns in use say the same. So does one with a name like that of fees. A name such as `Code` gives a role that
 * cannot change money, so such a column is watched too, and stops the run if it has nothing but such words.
 */

import {
  bankSideIn,
  bankSideOf,
  isCurrencyLike,
  isFigureLike,
  isMoneyLike,
  nameKey,
} from "../../formats/columns/cell-kinds.ts";
import { type Column, labelOf, positionOf } from "../../formats/columns/column-file.ts";
import { ifReadable } from "../../formats/columns/journal-values.ts";
import { Statuses } from "../../formats/columns/statuses.ts";
import { type RawRow, shown } from "../../formats/tables/table.ts";
import { isNet, type StatementFile } from "./statement-columns.ts";
import type { StatementFigures } from "./statement-figures.ts";
import type { Role } from "./statement-names.ts";

const harmlessRoles: readonly (Role | "skip" | undefined)[] = ["reference", "id", "memo", "status"];
const feeName = /\b(?:fees?|charges)\b|gebühr|commission|withh[eo]ld/i;
const balanceName = /balance|saldo|solde|kontostand/;
/** Figures that are unreadable, or that do not follow, before a column is no longer taken for balances. */
const missesMax = 50;

const isNamedLikeFees = ({ name }: Column<Role>): boolean =>
  feeName.test(name.replaceAll("_", " "));

/** What the payments have in one column. */
class Tally {
  filled = 0;
  currencies = 0;
  /** The first currency that is not the statement's, in a row that states no other. */
  foreign: string | undefined;
  /** Rows with each side, by whether their amount is positive. */
  readonly sides = { debit: [0, 0], credit: [0, 0] };
  hasSideWord = false;
  statuses = 0;
  unposted: string | undefined;
  figures = 0;
  hasMoney = false;
  /** How often a figure followed from the one before it and the amounts between them, and how often not. */
  hits = 0;
  misses = 0;
  /** The opening balance that the last figure gives, for each sign and each order of the rows. */
  openings: bigint[] = [];
  last: bigint | undefined;
  wasCopy = false;

  /** @param hasPlus - Without a `+` in the column, a `-` stands for an empty cell. */
  constructor(
    readonly column: Column<Role>,
    readonly hasPlus: boolean,
  ) {}

  /** How many values there are of the most frequent kind: sides, currencies or statuses. */
  get words(): number {
    const { debit, credit } = this.sides;
    const sides = debit[0]! + debit[1]! + credit[0]! + credit[1]!;
    return Math.max(sides, this.currencies, this.statuses);
  }
}

export class UnusedColumns {
  private readonly tallies: readonly Tally[];
  private readonly statuses = new Statuses();
  private readonly lacksBalance: boolean;
  private sum = 0n;
  private payments = 0;
  private hasNegative = false;

  constructor(
    private readonly file: StatementFile,
    private readonly figures: StatementFigures,
  ) {
    const { sample } = file;
    this.tallies = file.columns
      .filter(
        ({ role, isChosen }) => role === undefined || (!isChosen && harmlessRoles.includes(role)),
      )
      .map(
        (column) =>
          new Tally(
            column,
            sample.some((cells) => cells[column.at] === "+"),
          ),
      );
    this.lacksBalance = !sample.some((cells) => cells[file.column("balance")?.at ?? -1]);
  }

  get columns(): Column<Role>[] {
    return this.tallies.map(({ column }) => column);
  }

  /** They may be why the balances do not follow. */
  get likelyFees(): Column<Role>[] {
    return this.columns.filter((column) => column.role === undefined && isNamedLikeFees(column));
  }

  /** @param units - What the payment adds to the account. */
  note(row: RawRow, units: bigint): void {
    const isPositive = units * this.figures.direction > 0n;
    this.payments += 1;
    this.hasNegative ||= !isPositive;
    this.sum += units;
    for (const tally of this.tallies) {
      const text = this.file.words.inFigure(this.file.words.of(this.file.text(row, tally.column)));
      if (text === "") continue;
      tally.filled += 1;
      const isFree = tally.column.role === undefined;
      if (!isFree && tally.filled > tally.words + 1) continue;
      if (!/\d/.test(text)) this.noteWord(tally, text, row, isPositive);
      else if (isFree && this.lacksBalance && tally.misses - tally.hits * 2 < missesMax)
        this.noteFigure(tally, text, units);
    }
  }

  /** @param isBankView - A positive amount is read as money received. @throws {UserError} */
  refuse(isBankView: boolean): void {
    for (const tally of this.tallies) {
      const found = this.meaningOf(tally, isBankView);
      if (found === undefined) continue;
      const [role, what, exception] = found;
      const place = positionOf(tally.column);
      throw this.file.error(
        `the column is ${tally.column.role ? `read as the ${tally.column.role}` : "not used"}, but it ${what}; use it with --columns=${role}=${place}, or if ${exception}, add --columns=skip=${place}.`,
        shown(labelOf(tally.column)),
      );
    }
  }

  private meaningOf(tally: Tally, isBankView: boolean): [Role, string, string] | undefined {
    const { column, filled, foreign, unposted, hits, misses } = tally;
    // One memo may well be "Deposit", or a payee "Bob".
    if (column.role !== undefined && (tally.words < this.payments || filled < 2)) return undefined;
    if (unposted !== undefined && column.role !== "status")
      return ["status", `has the status ${shown(unposted)}`, "all rows moved money"];
    if (foreign !== undefined && 2 * tally.currencies > filled)
      return [
        "currency",
        `has the currency ${shown(foreign)}`,
        "the bank has converted all amounts",
      ];
    if (this.hasOtherSides(tally, isBankView))
      return ["side", "tells debits from credits", "the signs of the amounts are right"];
    const isNamed = balanceName.test(nameKey(column.name)) && 2 * tally.figures > filled;
    if (this.lacksBalance && (isNamed || (hits > 0 && 2 * hits >= misses)))
      return ["balance", "seems to hold balances", "they are not the account's"];
    const amount = this.file.column("amount");
    const lacksFee = this.lacksBalance && !(amount && isNet(amount));
    if (lacksFee && tally.hasMoney && isNamedLikeFees(column))
      return ["fee", "seems to hold fees", "the amounts include them"];
    return undefined;
  }

  /** Whether the column gives sides that the signs of the amounts do not. */
  private hasOtherSides({ sides, filled, hasSideWord }: Tally, isBankView: boolean): boolean {
    if (this.figures.hasSides) return false;
    const [[debitsOut = 0, debitsIn = 0], [creditsOut = 0, creditsIn = 0]] = [
      sides.debit,
      sides.credit,
    ];
    const count = debitsOut + debitsIn + creditsOut + creditsIn;
    if (2 * count <= filled && (this.hasNegative || !hasSideWord)) return false;
    // A card may mark only its credits, and a bank may have many words for its debits.
    const marksCredits = count === filled || hasSideWord;
    if (marksCredits && creditsIn > 0 && creditsIn < this.payments && !this.hasNegative)
      return true;
    return debitsIn > debitsOut && (isBankView || creditsOut <= creditsIn);
  }

  private noteWord(tally: Tally, text: string, row: RawRow, isPositive: boolean): void {
    const status = this.statuses.ofWord(text, tally.column.name);
    if (status !== undefined) tally.statuses += 1;
    if (status !== undefined && status !== "posted") tally.unposted ??= text;
    const side = tally.column.role === undefined ? bankSideIn(text) : bankSideOf(text);
    if (side !== undefined && (text !== "-" || tally.hasPlus)) {
      tally.sides[side][isPositive ? 1 : 0]! += 1;
      tally.hasSideWord ||= text.length > 3;
    }
    if (!isCurrencyLike(text) && !this.figures.isInChart(text)) return;
    tally.currencies += 1;
    if (tally.foreign !== undefined || this.figures.statesCurrency(row)) return;
    if (this.figures.isForeign(text)) tally.foreign = text;
  }

  private noteFigure(tally: Tally, text: string, units: bigint): void {
    const figure = isFigureLike(text) ? ifReadable(() => this.figures.readOther(text)) : undefined;
    if (figure === undefined) {
      tally.misses += 1;
      return;
    }
    tally.figures += 1;
    tally.hasMoney ||= figure !== 0n && isMoneyLike(text);
    const { sum } = this;
    const openings = [figure - sum, figure + sum, figure + sum - units, figure - sum + units];
    // A copy of the amount follows by chance if one amount is twice the next, and so does a constant if two cancel out.
    const isCopy = figure === units || figure === -units;
    const isChance = (isCopy && tally.wasCopy) || figure === tally.last;
    if (!isChance && openings.some((opening, at) => opening === tally.openings[at]))
      tally.hits += 1;
    else if (tally.openings.length > 0) tally.misses += 1;
    tally.openings = openings;
    tally.last = figure;
    tally.wasCopy = isCopy;
  }
}
