/** Reads the file of export/export-books.ts, and checks it against its summary. */

import { createHash } from "node:crypto";
import { UserError } from "../../../core/user-error.ts";
import { openText } from "../../../formats/tables/open-table.ts";
import { parseSummary, type Summary } from "../../../formats/tables/summary.ts";
import { errorAt } from "../../../formats/tables/table.ts";
import { bookNamePattern, isObject } from "../../../protocol/books/chart.ts";
import type { Written } from "../export/export-books.ts";
import { isSideNote, type SideNote } from "../guard-sides.ts";
import { type ChangeNote, isChangeNote } from "../record-changes.ts";
import { keepsListsWhole, listContinues } from "./entry-lists.ts";

export type FileRecord = Written & ChangeNote & SideNote & { readonly book: string };

/** Characters. The largest entry has its 1,000 lines twice. */
const lineSizeMax = 4 * 2 ** 20;

const advice = "use the unchanged file of 'pacioli export --what=books'.";

const brokenList =
  'a list of entries that were booked all or none lacks a line here; keep or delete a list as a whole, or remove the field "list" from all its lines to post them one by one.';

async function* linesOf(path: string): AsyncGenerator<string> {
  let rest = "";
  for await (const { text } of openText(path, null).chunks()) {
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
  if (!isChangeNote(value) || !isSideNote(value)) return false;
  if (type === "chart") return isObject(chart);
  if (type === "settings") return typeof account === "string" && isObject(settings);
  if (type === "entry") return typeof key === "string" && isObject(entry) && Array.isArray(lines);
  return type === "lock" || (type === "expiry" && typeof key === "string");
}

/** Whether the file has the name that a restore gives, or begins like an export of books. */
export function isBooksFile(path: string, encoding?: string): boolean {
  return (
    path.endsWith(".books.jsonl") ||
    (path.endsWith(".jsonl") && /^\s*\{\s*"book"\s*:/.test(openText(path, encoding).head))
  );
}

/**
 * Yields the records, and then checks that they were all of an export.
 * @param isPart - Allows any part of one.
 * @param onEnd - Gets the summary, and whether the records are others than it says.
 * @throws {UserError}
 */
export async function* readBooks(
  path: string,
  isPart: boolean,
  onEnd?: (summary: Summary, isEdited: boolean) => void,
): AsyncGenerator<{ record: FileRecord; line: number }> {
  const hash = createHash("sha256");
  let summary: Summary | undefined;
  let line = 0;
  let last: { record: FileRecord; line: number } | undefined;
  const errorIn = (at: number, text: string) => errorAt({ path, unit: "line" }, at, null, text);
  for await (const whole of linesOf(path)) {
    const text = whole.trim();
    line += 1;
    if (text === "") continue;
    const value = objectOf(text);
    if (typeof value["summary"] === "string") {
      summary = parseSummary(value["summary"]);
      continue;
    }
    if (!isRecord(value)) throw errorIn(line, `this is no record of a book; ${advice}`);
    hash.update(text);
    const record = value as unknown as FileRecord;
    if (!keepsListsWhole(last?.record, record))
      throw errorIn(line, isPart ? brokenList : `a list of entries lacks a line here; ${advice}`);
    last = { record, line };
    yield last;
  }
  if (isPart && summary === undefined) {
    throw new UserError(
      `'${path}' lacks its summary, so it may be cut short; copy it again, and keep its last line.`,
    );
  }
  const isEdited = summary?.digest !== hash.digest("hex").slice(0, 32);
  if (summary === undefined || (isEdited && !isPart))
    throw new UserError(`'${path}' was cut short or changed; ${advice}`);
  if (last !== undefined && listContinues(last.record)) throw errorIn(last.line, brokenList);
  if (summary.since > 0n && !isPart)
    throw new UserError(`'${path}' lacks the earlier records; export it without --since.`);
  onEnd?.(summary, isEdited);
}
