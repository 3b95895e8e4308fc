/**
 * Lists the accounts of one currency under a name, in the order in which they were opened. Balances, statements and
 * reports are sums of this list, which the library forms. A caller that needs no single accounts may get the sums of a
 * large branch instead (totals/list-sums.ts).
 *
 * Past totals are loaded in batches (past-totals.ts): of the next accounts of a list, or of the request's next items, if
 * each asks for one account at the same times.
 */

import { itemEnd } from "../../protocol/books/envelope.ts";
import { ItemKind, QueryFlag, recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import { accountTotals, sumsTag, TotalsFlag } from "../../protocol/books/items.ts";
import { textAt, textWords, type Words } from "../../protocol/books/words.ts";
import { togetherMax } from "../read-turn.ts";
import { recordConstants } from "../record-constants.ts";
import { incomingTotal } from "./amounts.ts";
import { bookAccountLayout, writeAccountKey } from "./book-accounts.ts";
import { BranchAccounts } from "./branch-accounts.ts";
import { sumWords } from "./day-tree.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { Domain, keyWords } from "./keys.ts";
import { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { End, PastTotals } from "./past-totals.ts";
import { postingLayout, postingWords } from "./postings.ts";
import { chunkRecords, type LoadedRecords } from "./records.ts";
import { ListSums } from "./totals/list-sums.ts";
import { borderStep } from "./totals/upkeep.ts";

const head = recordLayout.word;
const field = bookAccountLayout.word;
const posting = postingLayout.word;
const { accountBalancesWord } = recordConstants;

/** What an account costs whose totals have to be searched for. */
const searchWork = 32;
/** Listing an account takes about as long as adding up so many postings. */
const postingsPerAccount = 128;
const sumsPattern = new RegExp(`^${sumsTag}([1-9]\\d{0,3})$`);

export class ListTotals {
  private readonly totals: PastTotals;
  private readonly sums: ListSums;
  private readonly walk: BranchAccounts;
  private readonly key = new Uint32Array(keyWords);
  /** A batch of items: where each is in the request, and the places that are left. */
  private readonly itemsAt = new Int32Array(togetherMax);
  private nextPlace = 0;
  private places = 0;
  private waitsThen = 0;
  /** For the queries of later items. */
  private readonly later: Page;
  /** What the query's tags ask for. The depth is 0 if it needs single accounts. */
  private asksIncoming = false;
  private depth = 0;

  /** @param spare - Memory for records beside those of the chunk. */
  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
    spare: LoadedRecords,
  ) {
    this.sums = new ListSums(parts, page);
    this.totals = new PastTotals(parts, page, spare);
    this.walk = new BranchAccounts(parts);
    this.later = new Page(parts);
  }

  beginRequest(): void {
    this.nextPlace = 0;
    this.places = 0;
  }

  /** The waits of the request when it loaded the totals of its next items, or `none`. */
  get paidFor(): number {
    return this.nextPlace < this.places ? this.waitsThen : none;
  }

  /** The account with the query's name and currency, or `none`. */
  *findAccount(book: Book, page = this.page): Work<number> {
    const { index, accounts, envelope } = this.parts;
    const nameKey = index.hash.of(book.number, Domain.name, envelope.memory, page.textAt);
    writeAccountKey(this.key, 0, nameKey, page.currency);
    yield* accounts.load(this.key, 0, 1);
    return accounts.find(this.key, 0);
  }

  *run(book: Book): Work {
    const { page, walk } = this;
    const { rows } = walk;
    const { loaded, envelope, disk } = this.parts;
    this.readTags();
    if ((page.flags & QueryFlag.exact) !== 0 || (yield* this.hasNoneBelow(book)))
      return yield* this.writeExact(book);
    const { memory } = envelope;
    walk.open(book, page.currency, memory, page.textAt, memory.words[page.textAt]!, page.row);
    // A branch that does not even fill a short chunk is listed faster than summed.
    const shortRows = Math.max(2, borderStep(page.postings) / postingsPerAccount);
    let maySum = this.depth > 0 && page.row === 0;
    for (let next = page.row; ; maySum = false) {
      const chunkRows = disk.chunkRows(maySum ? shortRows : chunkRecords);
      const count = yield* walk.load(next, page.cells, chunkRows);
      if (maySum && count === chunkRows && walk.isAccount(0)) {
        const oldest = loaded.row(head.row);
        if (yield* this.sums.run(book, oldest, this.depth, this.asksIncoming)) return;
      }
      const done = yield* this.writeChunk(count, next === page.row);
      if (done < count) return page.pause(page.from, rows[done]!);
      if (count < chunkRows) return;
      next = rows[count - 1]! + 1;
      if (disk.mustGiveWay) return page.pause(page.from, next);
    }
  }

  private *hasNoneBelow(book: Book): Work<boolean> {
    const { index, parents, envelope } = this.parts;
    const { textAt: nameAt, row, currency } = this.page;
    if (!parents.areCurrent || row !== 0 || envelope.memory.words[nameAt] === 0) return false;
    const nameKey = index.hash.of(book.number, Domain.name, envelope.memory, nameAt);
    writeAccountKey(this.key, 0, nameKey, currency);
    return yield* parents.hadNoneBelow(this.key, 0);
  }

  private *writeExact(book: Book): Work {
    const { page, totals, itemsAt } = this;
    const { envelope, disk } = this.parts;
    if (this.nextPlace === this.places || itemsAt[this.nextPlace] !== page.at) {
      const account = yield* this.findAccount(book);
      if (account === none) return;
      totals.accounts[0] = account;
      this.places = yield* totals.load(totals.mayWait(0) ? yield* this.gatherItems(book) : 1);
      this.nextPlace = 0;
      this.waitsThen = disk.waits;
    }
    this.nextPlace += 1;
    yield* this.write(this.nextPlace - 1, envelope.memory, page.textAt);
  }

  /** Adds the accounts of the next items to the batch, up to one that asks for something else. Returns its size. */
  private *gatherItems(book: Book): Work<number> {
    const { page, later, totals } = this;
    const { envelope, reply, disk } = this.parts;
    const { words } = envelope.memory;
    const items = Math.min(envelope.items - reply.results, disk.chunkRows(disk.turn.together));
    const { waits } = disk;
    let places = 1;
    for (let item = 1, at = page.at; item < items && !page.isTiredAfter(waits); item += 1) {
      at = itemEnd(words, at);
      if (words[at] !== ItemKind.listTotals || !later.open(at)) break;
      if ((later.flags & QueryFlag.exact) === 0 || !page.sharesTimes(later)) break;
      const account = yield* this.findAccount(book, later);
      if (account === none) continue;
      totals.accounts[places] = account;
      this.itemsAt[places] = at;
      places += 1;
    }
    return places;
  }

  /** Returns how many of the loaded records it has dealt with. The first chunk has at least one. */
  private *writeChunk(count: number, isFirst: boolean): Work<number> {
    const { page, walk } = this;
    const { loaded, disk } = this.parts;
    for (let item = 0, place = 0, places = 0, paidFor = none; item < count; item += 1) {
      const isDone =
        page.count === page.limit || page.isTiredAfter(place < places ? paidFor : none);
      if (isDone && !(isFirst && item === 0)) return item;
      if (!walk.isWanted(item)) continue;
      if (place === places) {
        places = yield* this.totals.load(this.gatherBatch(item, count));
        place = 0;
        paidFor = disk.waits;
      }
      if (!(yield* this.write(place, loaded.memory, loaded.at[item]! + recordHeadWords)))
        return item;
      place += 1;
    }
    return count;
  }

  /** Puts the accounts of the next loaded records into the batch. Returns their number. */
  private gatherBatch(first: number, count: number): number {
    const { page, walk, totals } = this;
    const { loaded, disk } = this.parts;
    const placesMax = Math.min(disk.turn.together, page.limit - page.count);
    let places = 0;
    for (let item = first; item < count && places < placesMax; item += 1) {
      if (!walk.isWanted(item)) continue;
      totals.accounts[places] = loaded.row(head.row, item);
      places += 1;
    }
    return places;
  }

  private readTags(): void {
    const { page } = this;
    const { envelope, extendsEntries } = this.parts;
    const { memory } = envelope;
    this.asksIncoming = false;
    this.depth = 0;
    for (let tag = 0, at = page.tagsAt; extendsEntries && tag < page.tags; tag += 1) {
      const depth = sumsPattern.exec(textAt(memory, at))?.[1];
      if (depth === undefined) this.asksIncoming = true;
      else this.depth = Number(depth);
      at += textWords(memory.words, at);
    }
  }

  /** Returns false if the page has no room for this account of the batch. */
  private *write(place: number, name: Words, nameAt: number): Work<boolean> {
    const { page, totals } = this;
    const { lasts } = totals;
    const lastAt = place * postingWords;
    const account = totals.accounts[place]!;
    const { reply, accounts, room, disk } = this.parts;
    const words = accounts.words(account);
    const at = accounts.at(account);
    const plain = accounts.wide(account, field.plainRow);
    room.spend(4);
    const isPresent = totals.isPresent(place);
    if (!isPresent) room.spend(searchWork);
    if (!totals.hasExisted(place)) return true;
    reply.copyText(name.words, nameAt);
    const to = reply.reserve(accountTotals.words);
    const type = words[at + field.type]!;
    reply.set(to + accountTotals.type, type);
    if (this.asksIncoming) {
      const flag = isPresent ? TotalsFlag.hasIncoming : TotalsFlag.lacksIncoming;
      const from = disk.state.accountAt(plain) + accountBalancesWord + incomingTotal(type);
      reply.set(to + accountTotals.type, type | flag);
      if (isPresent) reply.copy(disk.state.accountWords(plain), from, 4);
    }
    reply.put(
      to + accountTotals.id,
      disk.state.accountWords(plain),
      disk.state.accountAt(plain),
      4,
    );
    reply.put(to + accountTotals.version, lasts, lastAt + posting.time, 2);
    reply.put(to + accountTotals.held, lasts, lastAt + posting.held, 4);
    for (let end: number = End.before; end <= End.through; end += 1) {
      const sumsAt = to + (end === End.before ? accountTotals.before : accountTotals.through);
      if (totals.needsSearch(place, end)) {
        room.spend(searchWork);
        reply.put(sumsAt, yield* totals.through(place, end), 0, sumWords);
      } else if (totals.dayOf(end) > 0) {
        reply.put(sumsAt, lasts, lastAt + posting.debits, sumWords);
      }
    }
    return page.keep();
  }
}
