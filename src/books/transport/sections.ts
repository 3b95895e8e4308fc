/**
 * Writes items as the body of a request, and reads their results. Neighbours with the same operation and head form a
 * *section* (protocol/books/envelope.ts). Several sections need a bundle, in which each follows the one before.
 *
 * Invariant: the results are those of the first items, without a gap.
 */
import type { Section } from "../../client/batch.ts";
import type { Request } from "../../client/forms.ts";
import type { Scope } from "../../client/order.ts";
import type { LastReply, SendRequest } from "../../client/raw-requests.ts";
import { checkReply } from "../../protocol/books/content.ts";
import {
  envelopeHeadWordsMax,
  itemHeadWords,
  roomMax,
  writeEnvelopeHead,
} from "../../protocol/books/envelope.ts";
import { cellWords } from "../../protocol/books/format.ts";
import { allocateWords, WordReader, type Words, WordWriter } from "../../protocol/books/words.ts";
import { Operation } from "../../protocol/operations.ts";
import type { Item, RequestHead, Result } from "./item.ts";

export const wordsOf = ({ padding, content }: Item): number =>
  (padding?.length ?? 0) + content.end - content.at;

export const shareSection = (a: Item, b: Item): boolean =>
  a.operation === b.operation && a.dated === b.dated;

const measured = allocateWords(envelopeHeadWordsMax);

export class ItemSection implements Section {
  readonly cells: number;
  readonly rows: number;
  readonly room: number;

  /** @param roomMin - Even if its items want less. The largest room leaves none for other sections. */
  constructor(
    readonly operation: number,
    readonly items: readonly Item[],
    readonly head: RequestHead,
    roomMin: number,
  ) {
    let [words, likely, wanted] = [0, 0, 0];
    for (const item of items) {
      words += itemHeadWords + wordsOf(item);
      likely += item.rows;
      wanted += item.rowsMax;
    }
    this.room = Math.max(roomMin, Math.min(roomMax, wanted));
    this.rows = operation === Operation.readBook && roomMin === 0 ? likely : this.room;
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
  roomMin: number,
): ItemSection[] {
  const sections: ItemSection[] = [];
  for (let first = 0, end = 1; first < items.length; end += 1) {
    const item = items[first]!;
    if (end < items.length && shareSection(item, items[end]!)) continue;
    sections.push(new ItemSection(item.operation, items.slice(first, end), headFor(item), roomMin));
    first = end;
  }
  return sections;
}

/** The replies of the first sections, each padded to cells. */
export interface Reply extends Words {
  readonly last: LastReply | undefined;
}

/** @param travelsAlone - It joins no bundle. It then has one section. */
export function requestOf(
  send: SendRequest,
  sections: readonly ItemSection[],
  travelsAlone: boolean,
  scope?: Scope,
): Request<Reply> {
  return {
    operation: sections[0]!.operation,
    events: sections.reduce((sum, { cells }) => sum + cells, 0),
    results: sections.reduce((sum, { room }) => sum + room, 0),
    sections: travelsAlone ? undefined : sections,
    scope,
    write: (memory, at) => {
      const writer = new WordWriter().open(memory, at);
      for (const section of sections) section.write(writer);
    },
    read: (memory, at, count) => {
      const words = memory.words.slice(at, at + count * cellWords);
      return { words, bytes: new Uint8Array(words.buffer), last: send.lastReply?.() };
    },
  };
}

export function resultsOf(memory: Reply, sections: readonly ItemSection[]): Result[] {
  const { length } = memory.words;
  const reader = new WordReader().open(memory, 0, length);
  const results: Result[] = [];
  for (const { items } of sections) {
    const count = reader.word(items.length);
    for (let left = count; left > 0; left -= 1) {
      const status = reader.word();
      const at = reader.skip(reader.word());
      results.push({ status, reply: memory.last, memory, at, end: reader.at });
    }
    reader.skip(cellWords * Math.ceil(reader.at / cellWords) - reader.at);
    if (reader.at === length) break;
    reader.require(count === items.length);
  }
  checkReply(reader.sound);
  return results;
}
