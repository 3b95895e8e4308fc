/**
 * Finds an unused column whose two words, in any language, may give the sides of amounts that have no sign.
 *
 * Invariant: it only advises. No amount changes its side until the user names the column.
 */

import { type Column, labelOf, positionOf } from "../../formats/columns/column-file.ts";
import { wordsOption } from "../../formats/columns/words.ts";
import { type RawRow, shown } from "../../formats/tables/table.ts";
import type { StatementFile } from "./statement-columns.ts";
import type { Role } from "./statement-names.ts";

/** A word, a code such as `1`, or an empty cell. */
const wordLike = /^(?:\D{0,60}|\d\d?)$/;

export interface SideAdvice {
  /** Such as `the column 'Jenis'`. */
  readonly column: string;
  /** The options that use it. */
  readonly use: string;
  /** The option that ignores it. */
  readonly skip: string;
}

interface Candidate {
  readonly column: Column<Role>;
  readonly words: string[];
  /** Of the payments with the second word. */
  readonly lines: number[];
}

function adviceOf(column: Column<Role>, debit: string, credit: string): SideAdvice {
  const options = [wordsOption("debit", debit), wordsOption("credit", credit)].join(" ");
  const words = options.includes("'") ? options : options.replace(" --words=", ",");
  const place = positionOf(column);
  return {
    column: `the column ${shown(labelOf(column))}`,
    use: `--columns=side=${place} ${words} (swap the words if ${shown(debit)} is money received)`,
    skip: `--columns=skip=${place}`,
  };
}

export class SideWords {
  private readonly candidates: Set<Candidate>;

  constructor(
    private readonly file: StatementFile,
    columns: readonly Column<Role>[],
  ) {
    this.candidates = new Set(columns.map((column) => ({ column, words: [], lines: [] })));
  }

  /** For each payment, if no amount has a sign. */
  note(row: RawRow): void {
    for (const candidate of this.candidates) {
      const { column, words, lines } = candidate;
      const text = this.file.text(row, column);
      let at = words.findIndex((word) => word.toLowerCase() === text.toLowerCase());
      if (at < 0) at = words.push(text) - 1;
      if (at > 1 || !wordLike.test(text)) this.candidates.delete(candidate);
      else if (at === 1) lines.push(row.line);
    }
  }

  /**
   * @param payments - How many there are. Any two have two memos, so a column with a role needs more.
   * @param fits - Whether the balances allow that just these lines are debits.
   */
  advice(
    payments: number,
    fits: (isDebit: (line: number) => boolean) => boolean,
  ): SideAdvice | undefined {
    const pairs = [...this.candidates].filter(({ words }) => words.length === 2);
    const free = pairs.filter(({ column }) => column.role === undefined);
    for (const { column, words, lines } of payments > 2 ? new Set([...free, ...pairs]) : free) {
      const second = new Set(lines);
      if (fits((line) => second.has(line))) return adviceOf(column, words[1]!, words[0]!);
      if (fits((line) => !second.has(line))) return adviceOf(column, words[0]!, words[1]!);
    }
    return undefined;
  }
}
