/** What reads show of shared limits: the sums of a branch, and for earlier clients charts and settings without them. */
import { withoutBranch } from "../../../protocol/books/branch-settings.ts";
import { statedJson, withoutShared } from "../../../protocol/books/chart-notes.ts";
import {
  QueryFlag,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "../../../protocol/books/format.ts";
import { branchSum } from "../../../protocol/books/items.ts";
import { textAt, textWords } from "../../../protocol/books/words.ts";
import type { Book } from "../directory.ts";
import { none, type Work } from "../disk.ts";
import { Domain, keyWords } from "../keys.ts";
import type { Page } from "../page.ts";
import type { BookParts } from "../parts.ts";
import { sumRow, writeSumKey } from "./sums.ts";

const head = recordLayout.word;

/** Loads the sums of the name at this word of the request. Returns their rows, for each currency that has one. */
export function* loadSums(
  parts: BookParts,
  book: Book,
  nameAt: number,
  writeKey = writeSumKey,
): Work<number[]> {
  const { accounts, index, envelope } = parts;
  const currencies = book.ledgers.length;
  const keys = new Uint32Array(currencies * keyWords);
  const nameKey = index.hash.of(book.number, Domain.name, envelope.memory, nameAt);
  for (let currency = 0; currency < currencies; currency += 1)
    writeKey(keys, currency * keyWords, nameKey, currency);
  yield* accounts.load(keys, 0, currencies);
  const rows: number[] = [];
  for (let currency = 0; currency < currencies; currency += 1) {
    const row = accounts.find(keys, currency * keyWords);
    if (row !== none && accounts.words(row)[accounts.at(row) + sumRow.currency] === currency)
      rows.push(row);
  }
  return rows;
}

/** `readSums`. All are on one page, whatever its limit. */
export function* writeSums(parts: BookParts, page: Page, book: Book): Work {
  const { accounts, reply, envelope, room } = parts;
  const name = textAt(envelope.memory, page.textAt);
  // A "*" would match the empty name, whose key is that of the count's position.
  if (name === "" || book.rules.shared.sideOf(name) === null) return;
  const rows = yield* loadSums(parts, book, page.textAt);
  room.spend(book.ledgers.length);
  for (const row of rows) {
    reply.word(accounts.words(row)[accounts.at(row) + sumRow.currency]!);
    reply.copy(accounts.words(row), accounts.at(row) + sumRow.version, branchSum.words - 1);
  }
  page.count = rows.length;
}

/** Writes a loaded chart or settings for a reader that may merge them, and would refuse a field that it does not know. */
export function writeForMerging(parts: BookParts, page: Page, book: Book, item = 0): void {
  const hides = (page.flags & QueryFlag.shared) === 0 && book.rules.chart.shared !== undefined;
  const { loaded } = parts;
  const isSettings = loaded.word(head.kind, item) === RecordKind.settings;
  const hidesBranch = (page.flags & QueryFlag.branch) === 0 && parts.coversBranches && isSettings;
  if (hides && hidesBranch) writeChanged(parts, item, withoutBoth);
  else writeChanged(parts, item, hides ? withoutShared : hidesBranch ? withoutBranch : null);
}

function withoutBoth(json: string): string | null {
  const rest = withoutBranch(json);
  return withoutShared(rest ?? json) ?? rest;
}

/** Writes a loaded chart for a list of records, from which an earlier release would export it without `inherit`. */
export function writeAsStated(parts: BookParts, book: Book, item: number): void {
  writeChanged(parts, item, book.rules.shared.isEmpty ? null : statedJson);
}

/** @param change - Gets the record's JSON, and returns another or null. */
function writeChanged(
  { loaded, reply }: BookParts,
  item: number,
  change: ((json: string) => string | null) | null,
): void {
  const { words } = loaded.memory;
  const at = loaded.at[item]!;
  const end = at + words[at + head.words]!;
  const contentAt = at + recordHeadWords;
  const hasName = words[at + head.kind] === RecordKind.settings;
  const jsonAt = contentAt + (hasName ? textWords(words, contentAt) : 0);
  const json = change?.(textAt(loaded.memory, jsonAt)) ?? null;
  if (json === null) {
    reply.copy(words, at, end - at);
    return;
  }
  const to = reply.at;
  const restAt = jsonAt + textWords(words, jsonAt);
  reply.copy(words, at, jsonAt - at);
  reply.text(json);
  reply.set(to + head.contentWords, reply.at - to - recordHeadWords);
  reply.copy(words, restAt, end - restAt);
  reply.set(to + head.words, reply.at - to);
}
