/**
 * The export of books: JSON Lines with what `books.records()` returns, and the field `book`. Books follow each other.
 * The last line is a summary (formats/tables/summary.ts), whose digest covers the lines without their ends.
 * A file that lacks the earlier records also notes what each chart, lock or settings changed (../record-changes.ts).
 * Every file notes the sides that the guards of its entries had (../guard-sides.ts).
 *
 * Invariant: a file has all entries of a list that was booked all or none, or none of them.
 */
import { createHash } from "node:crypto";
import { momentOf } from "../../../books/calendar.ts";
import { listBooks } from "../../../books/reads/list-books.ts";
import { backwards, pagesOf, recordSource } from "../../../books/reads/lists.ts";
import { Channel } from "../../../books/transport/channel.ts";
import { type SendRequest, senderOf } from "../../../client/raw-requests.ts";
import { writeOutput } from "../../../formats/output-file.ts";
import { formatSummary } from "../../../formats/tables/summary.ts";
import { placedRecordAt } from "../../../protocol/books/decode.ts";
import { SharedRules } from "../../../protocol/books/shared.ts";
import { momentText } from "../../../protocol/books/texts.ts";
import type { BookRecord } from "../../../protocol/books/values.ts";
import { GuardSides } from "../guard-sides.ts";
import { latestTimestamp, type Source } from "../history/snapshot.ts";
import { changeNotes } from "../record-changes.ts";
import type { Exported, ExportOptions } from "./export-file.ts";

export type Written = Exclude<BookRecord, { type: "account" }>;

const chunkSize = 2 ** 20;
/** A search for the first record of a range takes 46 requests. So a book's newest records are tried first. */
const fewRecords = [1, 256];

/** A read at a moment within a list of entries sees all of it. @param from - A row, or backwards from the end. */
function recordsAt(channel: Channel, until: bigint | undefined, from: number | "newest") {
  const at = until === undefined ? {} : { knownAt: momentText(until) };
  return pagesOf(channel, async () => {
    const { query, ...source } = await recordSource(at, placedRecordAt);
    return { ...source, query: from === "newest" ? backwards(query) : { ...query, row: from } };
  });
}

/** Moves a timestamp back until it splits no list of entries. @param names - Of all books. */
export async function outsideLists(
  send: SendRequest,
  names: readonly string[],
  timestamp: bigint,
): Promise<bigint> {
  for (const book of timestamp > 0n ? names : []) {
    const newest = recordsAt(new Channel(send, book, ""), timestamp, "newest");
    const [last] = (await newest.page({ limit: 1 })).items;
    if (last === undefined || momentOf("recorded", last.recorded) <= timestamp) continue;
    for await (const { list, recorded } of newest)
      if (list?.position === 0) return momentOf("recorded", recorded) - 1n;
  }
  return timestamp;
}

async function recordsBetween(
  channel: Channel,
  since: bigint,
  until: bigint | undefined,
): Promise<Iterable<BookRecord> | AsyncIterable<BookRecord>> {
  for (const limit of since === 0n ? [] : fewRecords) {
    const { items, next } = await recordsAt(channel, until, "newest").page({ limit });
    const recent = items.filter(({ recorded }) => momentOf("recorded", recorded) >= since);
    if (next === undefined || recent.length < items.length) return recent.reverse();
  }
  const from = (row: number) => recordsAt(channel, until, row);
  // Times rise with the rows.
  let first = 0;
  for (let end = since === 0n ? 0 : 2 ** 46; first < end;) {
    const middle = Math.floor((first + end) / 2);
    const [record] = (await from(middle).page({ limit: 1 })).items;
    if (record !== undefined && momentOf("recorded", record.recorded) < since) first = middle + 1;
    else end = middle;
  }
  return from(first);
}

/** A book's records in a range of time, without those that only note the first use of a name. */
export async function* recordsOf(
  channel: Channel,
  since = 0n,
  until?: bigint,
): AsyncGenerator<Written> {
  // First uses precede their entry, and have its time.
  let held: Written | undefined;
  for await (const record of await recordsBetween(channel, since, until)) {
    if (record.type === "account") continue;
    if (held !== undefined && held.recorded !== record.recorded) yield held;
    held = record;
  }
  if (held !== undefined) yield held;
}

/**
 * The shared patterns at a moment, as the next chart has them. Only a count that goes on at that moment makes them differ.
 * The chart before it may be any number of records away.
 */
async function sharedFrom(channel: Channel, since: bigint): Promise<SharedRules> {
  const { shared } = channel.chart!.rules;
  if (shared.isEmpty) return shared;
  for await (const record of recordsOf(channel, since))
    if (record.type === "chart") return new SharedRules(record.chart.shared);
  return shared;
}

/** Resolves when the file is durable. @throws {UserError | RequestError} and leaves no file. */
export async function exportBooks(
  source: Source,
  options: Pick<ExportOptions, "path" | "since" | "until">,
): Promise<Exported> {
  const { path } = options;
  const send = senderOf(source)!;
  // In this order, no book that is older than the snapshot can be missing.
  const plain = await latestTimestamp(source);
  const { names, latest } = await listBooks(send);
  let until = plain;
  if (latest > until) until = latest;
  if (options.until !== undefined && options.until < until)
    until = await outsideLists(send, names, options.until);
  const since = options.since ? (await outsideLists(send, names, options.since - 1n)) + 1n : 0n;
  return writeOutput(path, async (file) => {
    const hash = createHash("sha256");
    let rows = 0;
    let text = "";
    for (const book of names) {
      const noteOf = since > 0n ? changeNotes(book) : null;
      const channel = new Channel(send, book, "");
      const sides = new GuardSides(channel);
      let shared: SharedRules | undefined;
      for await (const record of recordsOf(channel, since, until)) {
        if (record.type === "chart") shared = new SharedRules(record.chart.shared);
        const guards = record.type === "entry" ? record.entry.expect : undefined;
        if (guards !== undefined) shared ??= await sharedFrom(channel, since);
        const note =
          guards === undefined ? noteOf?.(record) : await sides.noteOf(guards, [], shared);
        const line = JSON.stringify({ book, ...record, ...note });
        hash.update(line);
        rows += 1;
        text += `${line}\n`;
        if (text.length < chunkSize) continue;
        await file.append(Buffer.from(text));
        text = "";
      }
    }
    const digest = hash.digest("hex").slice(0, 32);
    const summary = formatSummary({ rows, since, until, ledger: 0, noTransfers: false, digest });
    await file.append(Buffer.from(`${text}${JSON.stringify({ summary })}\n`));
    return { rows, until, hasBookRows: false };
  });
}
