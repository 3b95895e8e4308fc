/**
 * Writes items as the body of a request, and reads their results. Neighbours with the same operation and head form a
 * *section* (protocol/books/envelope.ts). Several sections need a bundle, in which each follows the one before.
 *
 * Invariant: the results are those of the first items, without a gap.
 */
import type { Section } from "../client/batch.ts";
import { checkReply } from "../protocol/books/content.ts";
import {
  envelopeHeadWordsMax,
  itemHeadWords,
  roomMax,
  writeEnvelopeHead,
} from "../protocol/books/envelope.ts";
import { cellWords } from "../protocol/books/format.ts";
import { allocateWords, WordReader, type Words, WordWriter } from "../protocol/books/words.ts";
import { Operation } from "../protocol/operations.ts";
import type { Item, RequestHead, Result } from "./lane.ts";

export const wordsOf = ({ padding, content }: Item): number =>
  (padding?.length ?? 0) + content.end - content.at;

export const shareSection = (a: Item, b: Item): boolean =>
  a.operation === b.operation && a.dated === b.dated;

const measured = allocateWords(envelopeHeadWordsMax);

export class ItemSection implements Section {
  readonly operation: number;
  readonly cells: number;
  readonly rows: number;
  readonly room: number;

  /** @param wantsAll - It gets the largest room, which leaves none for other sections. */
  constructor(
    readonly items: readonly Item[],
    readonly head: RequestHead,
    wantsAll: boolean,
  ) {
    let [words, likely, wanted] = [0, 0, 0];
    for (const item of items) {
      words += itemHeadWords + wordsOf(item);
      likely += item.rows;
      wanted += item.rowsMax;
    }
    this.operation = items[0]!.operation;
    this.room = wantsAll ? roomMax : Math.min(roomMax, wanted);
    this.rows = this.operation === Operation.readBook && !wantsAll ? likely : this.room;
    const writer = new WordWriter().open(measured);
    this.writeHead(writer);
    this.cells = Math.ceil((writer.at + words) / cellWords);
  }

  private writeHead(writer: WordWriter): void {
    writeEnvelopeHead(writer, { rows: this.room, items: this.items.length, ...this.head });
  }

  write(writer: WordWriter): void {
    const end = writer.at + this.cells * cellWords;
    this.writeHead(writer);
    for (const item of this.items) {
      const { kind, padding, content } = item;
      writer.word(kind);
      writer.word(wordsOf(item));
      if (padding !== undefined) writer.copy(padding, 0, padding.length);
      writer.copy(content.memory.words, content.at, content.end - content.at);
    }
    writer.zeros(end - writer.at);
  }
}

export function sectionsOf(
  items: readonly Item[],
  headFor: (item: Item) => RequestHead,
  wantsAll: boolean,
): ItemSection[] {
  const sections: ItemSection[] = [];
  for (let first = 0, end = 1; first < items.length; end += 1) {
    if (end < items.length && shareSection(items[first]!, items[end]!)) continue;
    sections.push(new ItemSection(items.slice(first, end), headFor(items[first]!), wantsAll));
    first = end;
  }
  return sections;
}

/** Whether the results end just before a section, as when its op has met overdue holds. The reply need not be sound. */
export function skipsSection(reply: Uint32Array, sections: readonly ItemSection[]): boolean {
  let at = 0;
  for (const section of sections) {
    const count = reply[at++] ?? 0;
    if (count !== section.items.length || section === sections.at(-1)) return count === 0;
    for (let left = count; left > 0; left -= 1) at += 2 + (reply[at + 1] ?? 0);
    at = cellWords * Math.ceil(at / cellWords);
  }
  return false;
}

/** @param memory - The replies of the first sections, each padded to cells. */
export function resultsOf(
  memory: Words,
  sections: readonly ItemSection[],
  reply: Result["reply"],
): Result[] {
  const { length } = memory.words;
  const reader = new WordReader().open(memory, 0, length);
  const results: Result[] = [];
  for (const { items } of sections) {
    const count = reader.word(items.length);
    for (let left = count; left > 0; left -= 1) {
      const status = reader.word();
      const at = reader.skip(reader.word());
      results.push({ status, reply, memory, at, end: reader.at });
    }
    reader.skip(cellWords * Math.ceil(reader.at / cellWords) - reader.at);
    if (reader.at === length) break;
    reader.require(count === items.length);
  }
  checkReply(reader.sound);
  return results;
}
