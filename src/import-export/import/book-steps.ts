/**
 * Turns an export of books into the writes that rebuild them today. Each *step* makes exactly one record, and depends
 * only on the file, so a second run can compare what the first has written.
 *
 * - An entry states its date. It is posted as a copy, so a retry of the original still matches it.
 * - A hold that ends within the file has no deadline, or it could expire before its capture is imported.
 * - Nobody can post an expiry, so a release takes its place. If its day is locked, the lock is lifted around it.
 */
import { createHash } from "node:crypto";
import { dayOf, momentOf, Zone } from "../../books/calendar.ts";
import { canonicalJson, nameOf, refuseFault, textOf } from "../../books/input.ts";
import { chartFault, revisionFault } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { dayText } from "../../protocol/books/texts.ts";
import { type FileRecord, readBooks } from "./books-file.ts";
import { errorAt } from "./table.ts";

export type Step = Exclude<FileRecord, { type: "expiry" }> & {
  readonly line: number;
  /** For the release that stands for an expiry: the hold's key. */
  readonly expires?: string;
};

export interface CheckedBooks {
  readonly path: string;
  /** Records may be missing: those before `since`, and any that the user has deleted. */
  readonly isPart: boolean;
  readonly since: bigint;
  readonly names: ReadonlySet<string>;
  readonly entries: number;
  /** Each is a plain transfer that is no void. */
  readonly lines: number;
  /** The open holds that have a deadline, as book, space, key. */
  readonly timedHolds: ReadonlySet<string>;
}

/** Reads the whole file. @throws {UserError} */
export async function checkBooks(path: string, isPart = false): Promise<CheckedBooks> {
  const checked = {
    path,
    isPart,
    since: 0n,
    names: new Set<string>(),
    entries: 0,
    lines: 0,
    timedHolds: new Set<string>(),
  };
  const onPart = (since: bigint): void => {
    checked.since = since;
  };
  for await (const { record, line } of readBooks(path, isPart ? onPart : null)) {
    const { book } = record;
    try {
      checkValues(record);
    } catch (error) {
      throw error instanceof Refused
        ? errorAt({ path, unit: "line" }, line, null, `${error.message}; export again.`)
        : error;
    }
    checked.names.add(book);
    if (record.type === "expiry") checked.timedHolds.delete(`${book} ${record.key}`);
    if (record.type !== "entry") continue;
    const { hold, settles } = record.entry;
    if (hold?.seconds !== undefined) checked.timedHolds.add(`${book} ${record.key}`);
    if (typeof settles === "string") checked.timedHolds.delete(`${book} ${settles}`);
    checked.entries += 1;
    checked.lines += record.lines.length;
  }
  return checked;
}

function checkValues(record: FileRecord): void {
  textOf("by", record.by, bookLimits.posterBytes);
  if (record.type === "expiry") momentOf("recorded", record.recorded);
  if (record.type === "lock") dayOf("through", record.through);
  if (record.type === "settings") {
    nameOf("account", record.account);
    canonicalJson("settings", record.settings, bookLimits.settingsBytes);
  }
  if (record.type !== "chart") return;
  const { revision, ...chart } = record.chart;
  refuseFault(revisionFault(revision) ?? chartFault(chart));
  canonicalJson("a chart", record.chart, bookLimits.chartBytes);
  new Zone(record.chart.zone);
}

/** @param zones - By book, until the file has a chart. */
export async function* stepsOf(
  { path, isPart, timedHolds }: CheckedBooks,
  zones = new Map<string, Zone>(),
): AsyncGenerator<Step> {
  const locks = new Map<string, number>();
  for await (const { record, line } of readBooks(path, isPart ? () => {} : null)) {
    const { book, recorded, by, verified } = record;
    if (record.type === "entry") {
      const entry = { ...record.entry, date: record.date };
      if (entry.hold !== undefined && !timedHolds.has(`${book} ${record.key}`)) entry.hold = {};
      yield { ...record, entry, line };
    } else if (record.type === "expiry") {
      const head = { book, recorded, by, verified, line };
      const day = (zones.get(book) ?? new Zone("UTC")).dayAt(Date.parse(recorded));
      const date = dayText(day);
      const locked = locks.get(book) ?? 0;
      // With its time in it, the key is none that an application or an earlier import has used.
      const key = `expiry:${createHash("sha256").update(`${recorded} ${record.key}`).digest("hex").slice(0, 32)}`;
      if (day <= locked) yield { ...head, type: "lock", through: dayText(day - 1) };
      yield {
        ...head,
        type: "entry",
        key,
        expires: record.key,
        entry: { settles: record.key, lines: [], date },
        date,
        lines: [],
      };
      if (day <= locked) yield { ...head, type: "lock", through: dayText(locked) };
    } else {
      if (record.type === "chart") zones.set(book, new Zone(record.chart.zone));
      if (record.type === "lock") locks.set(book, dayOf("through", record.through));
      yield { ...record, line };
    }
  }
}
