/**
 * The export of books: JSON Lines with what `books.records()` returns, and the field `book`. Books follow each other.
 * The last line is a summary (../summary.ts), whose digest covers the lines without their ends.
 */
import { createHash } from "node:crypto";
import { Channel } from "../../books/channel.ts";
import { listBooks } from "../../books/list-books.ts";
import { listOf, readPage, recordSource } from "../../books/lists.ts";
import { momentOf, momentText } from "../../client/books/calendar.ts";
import type { BookRecord } from "../../client/books/types.ts";
import { senderOf } from "../../client/raw-requests.ts";
import { UserError } from "../../core/user-error.ts";
import { latestTimestamp, type Source } from "../../history/snapshot.ts";
import { bookNamePattern, isObject } from "../../protocol/books/chart.ts";
import type { Exported, ExportOptions } from "../export/export-file.ts";
import { writeOutput } from "../export/output-file.ts";
import { openText } from "../import/open-table.ts";
import { errorAt } from "../import/table.ts";
import { formatSummary, parseSummary, type Summary } from "../summary.ts";

export type Written = Exclude<BookRecord, { type: "account" }>;
export type FileRecord = Written & { readonly book: string };

/** Characters. The largest entry has its 1,000 lines twice. */
const lineSizeMax = 4 * 2 ** 20;
const chunkSize = 2 ** 20;

/** A book's records in a range of time, without those that only note the first use of a name. */
export async function* recordsOf(
  channel: Channel,
  since = 0n,
  until?: bigint,
): AsyncGenerator<Written> {
  const source = await recordSource(until === undefined ? {} : { knownAt: momentText(until) });
  const from = (row: number) =>
    listOf((options) =>
      readPage(channel, async () => ({ ...source, query: { ...source.query, row } }), options),
    );
  // Times rise with the rows.
  let first = 0;
  for (let end = since === 0n ? 0 : 2 ** 46; first < end; ) {
    const middle = Math.floor((first + end) / 2);
    const [record] = (await from(middle).page({ limit: 1 })).items;
    if (record !== undefined && momentOf("recorded", record.recorded) < since) first = middle + 1;
    else end = middle;
  }
  // First uses precede their entry, and have its time.
  let held: Written | undefined;
  for await (const record of from(first)) {
    if (record.type === "account") continue;
    if (held !== undefined && held.recorded !== record.recorded) yield held;
    held = record;
  }
  if (held !== undefined) yield held;
}

/** Resolves when the file is durable. @throws {UserError | RequestError} and leaves no file. */
export async function exportBooks(
  source: Source,
  options: Pick<ExportOptions, "path" | "since" | "until">,
): Promise<Exported> {
  const { path, since = 0n } = options;
  const send = senderOf(source)!;
  // In this order, no book that is older than the snapshot can be missing.
  const plain = await latestTimestamp(source);
  const { names, latest } = await listBooks(send);
  let until = plain;
  if (latest > until) until = latest;
  if (options.until !== undefined && options.until < until) until = options.until;
  return writeOutput(path, async (file) => {
    const hash = createHash("sha256");
    let rows = 0;
    let text = "";
    for (const book of names) {
      for await (const record of recordsOf(new Channel(send, book, ""), since, until)) {
        const line = JSON.stringify({ book, ...record });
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

const advice = "use the unchanged file of 'pacioli export --what=books'.";

async function* linesOf(path: string): AsyncGenerator<string> {
  let rest = "";
  for await (const { text } of openText(path).chunks()) {
    const lines = text.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop()!;
    if (rest.length > lineSizeMax)
      throw new UserError(`'${path}' has a line of more than 4 MiB; ${advice}`);
    yield* lines;
  }
  yield rest;
}

function objectOf(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** Only what an import relies on. The library and the ledger check the rest. */
function isRecord(value: Record<string, unknown>): boolean {
  const { book, by, type, chart, account, settings, key, entry, lines } = value;
  if (typeof book !== "string" || !bookNamePattern.test(book) || typeof by !== "string")
    return false;
  if (type === "chart") return isObject(chart);
  if (type === "settings") return typeof account === "string" && isObject(settings);
  if (type === "entry") return typeof key === "string" && isObject(entry) && Array.isArray(lines);
  return type === "lock" || (type === "expiry" && typeof key === "string");
}

/** Whether the file has the name that a restore gives, or begins like an export of books. */
export function isBooksFile(path: string): boolean {
  return (
    path.endsWith(".books.jsonl") ||
    (path.endsWith(".jsonl") && /^\s*\{\s*"book"\s*:/.test(openText(path).head))
  );
}

/**
 * Yields the records, and then checks that they were all of an export.
 * @param onPart - Allows any part of one, and gets the time at which that export begins.
 * @throws {UserError}
 */
export async function* readBooks(
  path: string,
  onPart: ((since: bigint) => void) | null,
): AsyncGenerator<{ record: FileRecord; line: number }> {
  const hash = createHash("sha256");
  let summary: Summary | undefined;
  let line = 0;
  for await (const whole of linesOf(path)) {
    const text = whole.trim();
    line += 1;
    if (text === "") continue;
    const value = objectOf(text);
    if (typeof value["summary"] === "string") {
      summary = parseSummary(value["summary"]);
      continue;
    }
    if (!isRecord(value))
      throw errorAt({ path, unit: "line" }, line, null, `this is no record of a book; ${advice}`);
    hash.update(text);
    yield { record: value as unknown as FileRecord, line };
  }
  if (onPart !== null) {
    if (summary !== undefined) return onPart(summary.since);
    throw new UserError(
      `'${path}' lacks its summary, so it may be cut short; copy it again, and keep its last line.`,
    );
  }
  if (summary?.digest !== hash.digest("hex").slice(0, 32))
    throw new UserError(`'${path}' was cut short or changed; ${advice}`);
  if (summary.since > 0n)
    throw new UserError(`'${path}' lacks the earlier records; export it without --since.`);
}
