/**
 * Checks the fields of an entry that are stored as extensions, and writes those (protocol/books/extensions.ts). An entry
 * without such fields has no extensions, so its retry still matches a record that was booked before they existed.
 */
import {
  Action,
  Ask,
  actionNames,
  ExtensionKind,
  exactLine,
  Past,
  SideCode,
  upToFlags,
  writeExtension,
} from "../../protocol/books/extensions.ts";
import { bookLimits, EntryFlag } from "../../protocol/books/format.ts";
import { writeInteger } from "../../protocol/books/integers.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import type { Force, NewLine } from "../../protocol/books/values.ts";
import type { WordWriter } from "../../protocol/books/words.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import {
  checkFields,
  elementsOf,
  flagOf,
  isUnder,
  malformed,
  nameOf,
  none,
  textOf,
} from "../input.ts";
import { amountOf, smallUnitsOf, writeUnits } from "../money.ts";
import type { Nullable, NullableEntry } from "../nullable.ts";
import { statedSide } from "../reads/totals.ts";

export const forceFields = ["account", "past"];

/** What a line asks for. With no `flags`, that is what it books. */
export interface Asked {
  readonly flags: number;
  readonly currency: Currency;
  readonly units: bigint | number;
  readonly floor: bigint;
  /** The parts of the name in `upTo`, if that is a branch above the line's account. Otherwise 0. */
  readonly branch: number;
  /** A `SideCode`, or `exactLine`. */
  readonly side: number;
  readonly memo: string;
}

const refuse = (message: string): never => {
  throw new Refused("malformed", message);
};

export const sideCodeOf = (side: unknown): number =>
  SideCode[statedSide(side ?? undefined) ?? "none"];

/** A line can only lower its `upTo`, so its `side` leaves no choice. It overrules the side that the branch would have. */
function sideOfLine({ side, upTo }: Nullable<NewLine>, flags: number): number {
  const code = sideCodeOf(side);
  if (code === SideCode.none) return code;
  if (upTo == null) refuse("side needs upTo");
  const lowered = (flags & Ask.upToDebit) !== 0 ? "credit" : "debit";
  if (side !== lowered) refuse(`the line must lower ${upTo}, so its side must be "${lowered}"`);
  return code;
}

function branchOf(name: string, debit: string, credit: string): number {
  if (!isUnder(debit, name) && !isUnder(credit, name))
    refuse(`upTo must be the line's debit or credit account, or a branch above one, not ${name}`);
  if (isUnder(debit, name) && isUnder(credit, name))
    refuse(`upTo must name a branch that the line lowers, but both accounts are within ${name}`);
  return name.split(":").length;
}

/** @param debit - Checked, as `credit` is. */
export function askedOf(
  line: Nullable<NewLine>,
  debit: string,
  credit: string,
  before: Asked | undefined,
  chart: KnownChart,
): Asked {
  const { amount, upTo } = line;
  let flags = 0;
  let branch = 0;
  if (upTo != null) {
    const name = nameOf("upTo", upTo);
    if (name !== debit && name !== credit) branch = branchOf(name, debit, credit);
    flags = (branch > 0 ? isUnder(debit, name) : name === debit) ? Ask.upToDebit : Ask.upToCredit;
  }
  let units: bigint | number = 0;
  let currency: Currency;
  const small = chart.recent === undefined ? -1 : smallUnitsOf(amount, chart.recent);
  if (small !== -1) {
    units = small;
    currency = chart.recent!;
  } else if (amount === "rest") {
    if (before === undefined || (before.flags & upToFlags) === 0 || (before.flags & Ask.all) !== 0)
      return refuse('"rest" must follow a line that asks for an amount, and has upTo');
    flags |= Ask.rest;
    currency = before.currency;
  } else if (typeof amount === "string" && amount.startsWith("all ")) {
    if (upTo == null) refuse('"all" needs upTo, which names the account to empty');
    flags |= Ask.all;
    currency = chart.currency(amount.slice(4));
  } else {
    if (amount === "all") refuse('"all" needs a currency, as in "all USD"');
    ({ units, currency } = amountOf("amount", amount, chart));
    if (units < 0n) refuse("amount must not be negative; exchange debit and credit");
  }
  const floor = line.floor == null ? null : amountOf("floor", line.floor, chart);
  if (floor !== null && upTo == null) refuse("floor needs upTo");
  if (floor !== null && floor.currency !== currency) refuse(`floor must be in ${currency.code}`);
  const memo = line.memo == null ? "" : textOf("memo", line.memo, bookLimits.memoBytes, false);
  const stated = sideOfLine(line, flags);
  const isExact = flagOf("exact", line.exact ?? false);
  if (isExact && (upTo == null || branch > 0))
    refuse("exact needs upTo, which must then be the line's debit or credit account");
  const side = isExact ? exactLine : stated;
  return { flags, currency, units, floor: floor?.units ?? 0n, branch, side, memo };
}

function actionOf({ action, settles, hold }: NullableEntry, lines: number): number {
  if (action == null) return Action.none;
  const number = actionNames.indexOf(action) + 1;
  if (number === Action.none) throw malformed("action", `one of ${actionNames.join(", ")}`, action);
  if (settles == null) refuse(`"${action}" needs settles, the key of the hold`);
  if (hold != null) refuse(`"${action}" cannot also hold; to extend a hold, omit action`);
  if (number === Action.release && lines > 0)
    refuse('"release" takes no lines; for a part of the hold, use "release-part"');
  if (number >= Action.capturePart && lines === 0) refuse(`"${action}" needs lines`);
  return number;
}

/** `Past` bits by name, sorted. @param names - All that the entry can move, if that is known. */
function forcesOf(given: Force[], names: readonly string[] | null): [string, number][] {
  const forces = new Map<string, number>();
  for (const force of elementsOf("force", given, bookLimits.forces)) {
    checkFields("an element of force", force, forceFields);
    const name = nameOf("the account of force", force.account);
    const past = elementsOf("past", force.past, 2);
    if (past.length === 0 || past.some((word) => word !== "limits" && word !== "frozen"))
      throw malformed("past", 'a list of "limits", "frozen" or both', force.past);
    if (names?.includes(name) === false)
      refuse(`force names ${name}, but no line does; it applies to no account below a name`);
    for (const word of past) forces.set(name, (forces.get(name) ?? 0) | Past[word]);
  }
  return [...forces].sort(([a], [b]) => (a < b ? -1 : 1));
}

export class EntryExtensions {
  readonly action: number;
  /** The lines whose `upTo` is a branch. */
  readonly branches: number;
  /** One of those states its side. */
  readonly hasBranchSide: boolean;
  /** The `SideCode`s of the lines and expectations, or none if no side is stated. */
  private readonly sides: readonly number[];
  private readonly forces: readonly [string, number][];
  private readonly asks: boolean;
  private readonly hasMemos: boolean;

  /** @param names - Of the entry's lines. @param guardSides - The `SideCode` of each expectation. */
  constructor(
    entry: NullableEntry,
    private readonly lines: readonly Asked[],
    names: readonly string[],
    guardSides: readonly number[],
  ) {
    this.action = actionOf(entry, lines.length);
    const isLinked = entry.settles != null || entry.reverses != null;
    this.forces = entry.force == null ? none : forcesOf(entry.force, isLinked ? null : names);
    const line = lines.findIndex(({ flags }) => flags !== 0);
    this.asks = line !== -1;
    this.branches = lines.filter(({ branch }) => branch > 0).length;
    this.hasBranchSide = lines.some(({ branch, side }) => branch > 0 && side !== SideCode.none);
    const sides = [...lines.map(({ side }) => side), ...guardSides];
    this.sides = sides.some((side) => side !== SideCode.none) ? sides : none;
    this.hasMemos = lines.some(({ memo }) => memo !== "");
    if (!this.asks || (entry.reverses == null && this.action < Action.capturePart)) return;
    const what = entry.reverses == null ? `"${entry.action}"` : "a reversal";
    throw new Refused("malformed", `${what} needs plain amounts, without upTo`, { line });
  }

  /** Its `EntryFlag`s. */
  get flags(): number {
    if (this.forces.length > 0) return EntryFlag.extended | EntryFlag.forces;
    const isEmpty =
      this.action === Action.none && !this.asks && !this.hasMemos && this.sides.length === 0;
    return isEmpty ? 0 : EntryFlag.extended;
  }

  write(writer: WordWriter): void {
    if (this.action !== Action.none)
      writeExtension(writer, ExtensionKind.action, () => writer.word(this.action));
    if (this.asks) {
      writeExtension(writer, ExtensionKind.asks, () => {
        for (const { flags, units, floor } of this.lines) {
          writer.word(flags);
          writeUnits(writer, flags === 0 ? 0 : units);
          writeInteger(writer, floor, 4);
        }
      });
    }
    if (this.forces.length > 0) {
      writeExtension(writer, ExtensionKind.force, () => {
        for (const [name, past] of this.forces) {
          writer.word(past);
          writer.text(name);
        }
      });
    }
    if (this.hasMemos) {
      writeExtension(writer, ExtensionKind.lineMemos, () => {
        for (const { memo } of this.lines) writer.text(memo);
      });
    }
    if (this.branches > 0) {
      writeExtension(writer, ExtensionKind.lineBranches, () => {
        for (const { branch } of this.lines) writer.word(branch);
      });
    }
    if (this.sides.length > 0) {
      writeExtension(writer, ExtensionKind.sides, () => {
        for (const side of this.sides) writer.word(side);
      });
    }
  }
}
