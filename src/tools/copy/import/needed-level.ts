/** Finds the records of a file that need format level 5 or later, so that a cluster below it is refused before any write. */
import { listBooks } from "../../../books/list-books.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import {
  type FormatLevel,
  formatLevel,
  formatLevels,
  levelOfBooks,
} from "../../../core/format-level.ts";
import { oneLine } from "../../../formats/sheets/text-forms.ts";
import { errorAt } from "../../../formats/tables/table.ts";
import type { Chart } from "../../../protocol/books/chart.ts";
import { chartJson } from "../../../protocol/books/chart-notes.ts";
import { Refused } from "../../../protocol/books/refused.ts";
import type { Rules } from "../../../protocol/books/rules.ts";
import type { Day } from "../../../protocol/books/values.ts";
import type { Written } from "../export/export-books.ts";
import type { BookTotals } from "./book-totals.ts";

/** The first line of a file that needs each level, and for what. */
export type Needs = ReadonlyMap<FormatLevel, { readonly line: number; readonly feature: string }>;

/** @param lockedThrough - Of the record's book, or "". */
export function extensionIn(record: Written, lockedThrough: Day): string | undefined {
  if (record.type === "settings" && record.settings.frozenBelow !== undefined) return "frozenBelow";
  if (record.type !== "entry") return undefined;
  const { action, force, settles, lines } = record.entry;
  if (action !== undefined) return "action";
  if (force?.length) return "force";
  if (lines?.some(({ upTo }) => upTo !== undefined)) return "upTo";
  if (lines?.some(({ memo }) => memo)) return "the memo of a line";
  if (lines?.length !== 0 || record.date > lockedThrough) return undefined;
  // An undo leaves an empty entry in the place of such a release.
  return `${settles === undefined ? "an empty entry" : "a release"} in a locked period`;
}

/**
 * Below level 6, the ledger judges each expectation of a copy again, and on one account. That can refuse what was a guard
 * over a branch. A part of a file lacks the balances to tell, but must not lose its lists.
 * @param book - After the record. Undefined for a part.
 */
export function markIn(
  record: Written,
  book: { readonly rules: Rules; readonly totals: BookTotals } | undefined,
): string | undefined {
  if (record.type !== "entry") return undefined;
  if (book === undefined) return record.list && "a list of entries that are booked all or none";
  const failing = record.entry.expect?.find((expectation) => {
    const rule = book.rules.of(expectation.account);
    return rule === null || !book.totals.meets(expectation, rule.type);
  });
  return failing && `the expectation on ${oneLine(failing.account)} and the accounts below it`;
}

/**
 * Below level 6, the ledger would judge a copy without regard to the side. A part of a file is judged, which takes level 7
 * for the side of an expectation. A copy works out no amount, so that of a line is only stored.
 */
export function sideIn(record: Written, isJudged: boolean): string | undefined {
  if (record.type !== "entry") return undefined;
  const { expect = [], lines = [] } = record.entry;
  const guard = expect.find(({ side }) => side != null);
  if (guard !== undefined) return `the side of the expectation on ${oneLine(guard.account)}`;
  return !isJudged && lines.some(({ side }) => side != null) ? "the side of an upTo" : undefined;
}

export function sharedIn(record: Written): string | undefined {
  const { shared } =
    record.type === "chart" ? record.chart : record.type === "settings" ? record.settings : {};
  return shared === undefined ? undefined : "a shared limit";
}

/** The newest chart of each book of a file, as far as it was read. */
export class ChartSizes {
  private readonly byBook = new Map<string, number>();
  private bytes = 0;

  /** Returns the lowest level that holds them all, and for what it is needed. @throws {Refused} if none does. */
  add(book: string, chart: Chart): [FormatLevel, string | undefined] {
    const { byBook } = this;
    const bytes = Buffer.byteLength(chartJson(chart));
    this.bytes += bytes - (byBook.get(book) ?? 0);
    byBook.set(book, bytes);
    const level = formatLevels.find(
      ({ booksMax, chartsBytesMax }) => byBook.size <= booksMax && this.bytes <= chartsBytesMax,
    );
    const all = `${byBook.size} books with ${this.bytes} bytes of charts`;
    if (level === undefined) throw new Refused("too_large", `no ledger holds ${all}`);
    return [level, level === levelOfBooks ? undefined : `a ledger of ${all}`];
  }
}

/** Undefined if the client cannot tell. @throws {RequestError} */
export async function levelOf(send: SendRequest): Promise<number | undefined> {
  if (send.levelSeen !== undefined) await listBooks(send);
  return send.levelSeen?.();
}

/** @throws {UserError | RequestError} */
export async function checkLevel(
  send: SendRequest,
  { path, needs }: { readonly path: string; readonly needs: Needs },
): Promise<void> {
  const level = needs.size === 0 ? undefined : await levelOf(send);
  if (level === undefined) return;
  const highest = [...needs.keys()].sort((a, b) => b.number - a.number)[0]!;
  const { number } = highest;
  // A level that this release does not know is a later one.
  if (formatLevel(level) === null || level >= number) return;
  const { line, feature } = needs.get(highest)!;
  throw errorAt(
    { path, unit: "line" },
    line,
    null,
    `${feature} needs format level ${number}, and the cluster has level ${level}, so nothing was written; upgrade every replica and restart it with --level-max=${number}, after which earlier releases cannot open the ledger.`,
  );
}
