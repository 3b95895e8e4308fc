/** Recognizes the rows of a statement that are no payments, by their labels, their statuses and the heading above them. */

import { sideOf } from "../../formats/columns/cell-kinds.ts";
import { type Column, positionOf } from "../../formats/columns/column-file.ts";
import { type Status, Statuses, unknownStatusText } from "../../formats/columns/statuses.ts";
import { CellError, type RawRow, shown } from "../../formats/tables/table.ts";
import type { StatementFile } from "./statement-columns.ts";
import type { Role } from "./statement-names.ts";

/**
 * A "running" balance is that at its place in the file. An "other" figure, such as a credit limit, is not compared.
 * Unlike "total", the words of a "turnover" are never the memo of a payment.
 */
export type Label = "opening" | "closing" | "running" | "other" | "total" | "turnover";

const phrases: Record<Label, string> = {
  opening: `(opening|beginning|starting|start|previous|initial) (ledger |book )?balance|(balance )?(brought forward|b/f)|
    balance forward|anfangssaldo|anfangsbestand|alter (kontostand|saldo)|saldovortrag|solde (initial|précédent)|
    ancien solde|saldo (anterior|inicial|iniziale|początkowe)|beginsaldo|ingående saldo|počáteční zůstatek|
    likutis pradžiai|algsaldo|sākuma atlikums|входящий остаток`,
  closing: `(closing|ending|end|final) (ledger |book )?balance|(balance )?(carried forward|c/f)|endsaldo|schlusssaldo|
    endbestand|neuer (kontostand|saldo)|solde final|nouveau solde|saldo (final|finale|końcowe|atual)|eindsaldo|
    utgående saldo|konečný zůstatek|likutis pabaigai|lõppsaldo|beigu atlikums|исходящий остаток`,
  running: `(daily|end of day|ledger|current|account) balance|balance|saldo|solde|kontostand|tagessaldo|
    saldo do dia|s a l d o`,
  other:
    "available (balance|credit|funds)|(credit|overdraft) limit|saldo dispon[ií]\\p{L}+|solde disponible",
  total: `(sub-?|grand )?totals?( (for|of) .*| debits| credits| amount| withdrawals| deposits)?|sum|summe|gesamt|
    gesamtsumme|totaal|totale|итого|turnover`,
  turnover: "(debit|credit) turnover|apyvarta|käive|apgrozījums",
};
const tail = "( (as of|as at|at|on|am|vom|per|au|al|em) .*\\d.*| [\\d./-]+)? ?:?";
const patternOf = (text: string): RegExp =>
  new RegExp(`^[-*= ]*(?:${text.replace(/\n */g, "")})${tail}[-*= ]*$`, "iu");
const labels = Object.entries(phrases).map(([name, text]) => [name, patternOf(text)] as const);
const anyLabel = patternOf(Object.values(phrases).join("|"));

const pendingMemo = /^pending(?: ?[-:]| transaction| card| purchase|$)|[([]pending[)\]]$/i;
const heading = /^(\p{L}+)(?: (?:transactions|items|activity|payments|umsätze))?:?$/iu;
const wordsMax = 12;

export class RowKinds {
  private readonly statuses: Statuses;
  /** The first few different values of each status column. */
  private readonly words: Map<Column<Role>, Set<string>>;
  /** What a heading such as "Pending transactions" says about the rows below it. */
  private section: Status = "posted";
  private lastHeading = "";
  private groups = 0;

  /** @throws {UserError} */
  constructor(
    private readonly file: StatementFile,
    option: readonly string[] | undefined,
  ) {
    this.statuses = new Statuses(option);
    const columns = file.columns.filter(({ role }) => role === "status");
    if (option?.length && columns.length === 0)
      throw file.error(
        "--statuses needs a column of statuses; name it with --columns=status=NAME.",
      );
    this.words = new Map(columns.map((column) => [column, new Set()]));
  }

  /** For each dated row, before the first is read. */
  observe(row: RawRow): void {
    for (const [column, words] of this.words) {
      const text = this.file.text(row, column);
      if (words.size < wordsMax || (words.size < 2 * wordsMax && !this.meaningOf(text, column)))
        words.add(text);
    }
  }

  /** A word that all rows have cannot tell them apart. @throws {UserError} */
  refuseUnknownStatuses(): void {
    const impact = (words: Set<string>): boolean => [...words].some(isImpact);
    if ([...this.words.values()].some(impact)) return;
    for (const [column, words] of this.words) {
      const unknown = [...words].filter((word) => !this.meaningOf(word, column));
      if (unknown.length === 0 || words.size === 1) continue;
      throw this.file.error(
        `${unknownStatusText(unknown)}, or if this is no status, add --columns=skip=${positionOf(column)}.`,
        shown(column.name),
      );
    }
  }

  /** @param texts - The row's cells. @throws {CellError} */
  labelOf(texts: readonly string[], isDated: boolean): Label | undefined {
    if (!isDated && this.endsGroup(texts)) return "total";
    const at = texts.findIndex((each) => each.length <= 100 && anyLabel.test(each));
    if (at >= 0) {
      const label = labels.find(([, pattern]) => pattern.test(texts[at]!))![0] as Label;
      // In another column, "Account balance" says how a payment was made.
      const isMemo = this.file.columns[at]!.role === "memo";
      if (!isDated || isMemo || (label !== "running" && label !== "other")) return label;
    }
    if (isDated) return undefined;
    // With a date, it would be a shop.
    if (texts.some((each) => /^new balance ?:?$/i.test(each))) return "closing";
    return /^total /i.test(texts[this.file.column("date")!.at] ?? "") ? "total" : undefined;
  }

  /** A row that has only text. */
  noteHeading(texts: readonly string[]): void {
    const [text, other] = texts.filter((each) => each !== "");
    if (text === undefined || other !== undefined) return;
    this.lastHeading = text;
    const word = heading.exec(text)?.[1] ?? "";
    if (word.length > 1) this.section = this.statuses.of(word) ?? this.section;
    // Any other table ends the pending one.
    if (/transactions|activity|history/i.test(text) && !/pending/i.test(text))
      this.section = this.statuses.of(word) ?? "posted";
  }

  statusOf(row: RawRow, memo: string): Status {
    const { file, statuses } = this;
    let status = this.section;
    for (const column of this.words.keys()) {
      const text = file.text(row, column);
      if (isImpact(text)) return "posted";
      if (status === "posted") status = this.meaningOf(text, column) ?? status;
    }
    if (status !== "posted") return status;
    // Some banks write the word where the date or the balance will be.
    const balance = file.text(row, file.column("balance"));
    for (const text of [file.text(row, file.column("date")), balance])
      if (statuses.ofWord(text) === "pending") return statuses.of(text)!;
    return balance === "" && pendingMemo.test(memo) ? statuses.of("pending")! : "posted";
  }

  private meaningOf(text: string, { name }: Column<Role>): Status | undefined {
    return this.statuses.of(text, name);
  }

  /** A ledger that is grouped by account ends each group with "Total" and its heading. @throws {CellError} */
  private endsGroup(texts: readonly string[]): boolean {
    const name = this.lastHeading;
    if (!texts.includes(`Total ${name}`) && !texts.includes(`Total for ${name}`)) return false;
    if (this.section === "posted") this.groups += 1;
    if (this.groups < 2) return true;
    throw new CellError(
      "amount",
      `the rows are grouped under headings such as ${shown(name)}; keep only the rows of one account, or delete the headings if they are no accounts.`,
    );
  }
}

/** PayPal says "Debit" or "Credit" of each row that changed the balance, whatever its other status is. */
const isImpact = (text: string): boolean => text.length > 3 && sideOf(text) !== undefined;
