/**
 * Answers `listTotals` from the totals of groups, with one item for each type and name down to the depth that was asked
 * for. It is all or nothing: a query that the groups cannot answer exactly, and in one page, gets the list of accounts.
 */
import { u64ReadNumber } from "../../../core/u128.ts";
import { accountTotals, TotalsFlag } from "../../../protocol/books/items.ts";
import { textAt } from "../../../protocol/books/words.ts";
import type { Book } from "../directory.ts";
import type { Work } from "../disk.ts";
import type { Page } from "../page.ts";
import type { BookParts } from "../parts.ts";
import { groupSum, type Sums } from "./group-sums.ts";
import { Reach } from "./groups.ts";
import { isNarrow, wideWords } from "./wide-sums.ts";

/** Groups in one answer. Ops wait while they are added up. */
const groupsReadMax = 4096;
/** What a group costs, and the postings since the rollup. */
const groupWork = 32;
const spanWork = 2048;
/** Times the waits of a page. The scan that takes over is slower, but lets other reads pass between its pages. */
const waitsFactor = 8;

interface Item {
  readonly name: string;
  readonly type: number;
}

interface Choice {
  readonly items: readonly Item[];
  readonly places: ReadonlyMap<number, number>;
}

const isUnder = (name: string, above: string): boolean =>
  above === "" || name === above || name.startsWith(`${above}:`);

export class ListSums {
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
  ) {}

  /**
   * Returns false, and has written nothing, if the accounts must be listed.
   * @param oldest - The first account with the term of the query. If it is in a group under the query's name, so is the
   * whole branch (enrolment.ts).
   */
  *run(book: Book, oldest: number, depth: number, asksIncoming: boolean): Work<boolean> {
    const { page } = this;
    const { disk, room, sums } = this.parts;
    const { groups } = sums;
    const { postings, from, through } = page;
    if (!groups.isComplete) return false;
    groups.members.want(oldest);
    yield* disk.bring();
    room.spend(groups.ofBook(book.number).length);
    const choice = this.choose(book, depth);
    if (choice === null || !choice.places.has(groups.numberOf(oldest))) return false;
    const { items, places } = choice;
    room.spend(spanWork + groupWork * places.size);
    const results = items.length;
    const withIncoming = asksIncoming && postings === disk.books.postings.count;
    const waitsMax = waitsFactor * disk.budgets.waitsMax;
    const query = { places, results, postings, from, through, withIncoming, waitsMax };
    const found = yield* sums.run(query);
    const incoming = withIncoming ? TotalsFlag.hasIncoming : TotalsFlag.lacksIncoming;
    return found !== null && this.write(items, found, asksIncoming ? incoming : 0);
  }

  private choose(book: Book, askedDepth: number): Choice | null {
    const { page } = this;
    const under = textAt(this.parts.envelope.memory, page.textAt);
    const depth = Math.max(askedDepth, under.split(":").length);
    const items: Item[] = [];
    const places = new Map<number, number>();
    const byItem = new Map<string, number>();
    const groups = this.parts.sums.groups.ofBook(book.number);
    for (const { number, currency, type, reach, prefix } of groups) {
      if (reach === Reach.rest) return null;
      if (currency !== page.currency || !isUnder(prefix, under)) continue;
      const parts = prefix.split(":", depth);
      if (reach === Reach.below && parts.length < depth) return null;
      const name = parts.join(":");
      const key = `${type} ${name}`;
      if (!byItem.has(key)) byItem.set(key, items.push({ name, type }) - 1);
      places.set(number, byItem.get(key)!);
      if (items.length > page.limit || places.size > groupsReadMax) return null;
    }
    return { items, places };
  }

  /** @param incoming - Its `TotalsFlag`, or 0. */
  private write(items: readonly Item[], { words, versions }: Sums, incoming: number): boolean {
    const { reply } = this.parts;
    const flags = TotalsFlag.isSum | incoming;
    // An item has four words for an amount. The library can add up accounts beyond that.
    for (let at = 0; at < words.length; at += wideWords) if (!isNarrow(words, at)) return false;
    const first = reply.at;
    let count = 0;
    for (const [place, { name, type }] of items.entries()) {
      // It had no account at the moment.
      if (u64ReadNumber(versions, 2 * place) === 0) continue;
      const at = place * groupSum.words;
      reply.text(name);
      const to = reply.reserve(accountTotals.words);
      reply.set(to + accountTotals.type, type | flags);
      reply.put(to + accountTotals.version, versions, 2 * place, 2);
      reply.put(to + accountTotals.held, words, at + groupSum.held, 4);
      for (let side = 0; side < 2; side += 1) {
        const from = at + side * wideWords;
        reply.put(to + accountTotals.before + 4 * side, words, from + groupSum.before, 4);
        reply.put(to + accountTotals.through + 4 * side, words, from + groupSum.through, 4);
      }
      if (incoming === TotalsFlag.hasIncoming) reply.copy(words, at + groupSum.incoming, 4);
      count += 1;
    }
    if (reply.full) {
      reply.backTo(first);
      return false;
    }
    this.page.count = count;
    return true;
  }
}
