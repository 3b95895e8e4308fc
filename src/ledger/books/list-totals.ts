/**
 * Lists the accounts of one currency under a name, in the order in which they were opened. Balances, statements and
 * reports are sums of this list, which the library forms. A caller that needs no single accounts may get the sums of a
 * large branch instead (totals/list-sums.ts).
 */

import { QueryFlag, recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import { accountTotals, sumsTag, TotalsFlag } from "../../protocol/books/items.ts";
import { textAt, textWords, type Words } from "../../protocol/books/words.ts";
import { recordConstants } from "../record-constants.ts";
import { incomingTotal } from "./amounts.ts";
import { bookAccountLayout, writeAccountKey } from "./book-accounts.ts";
import { BranchAccounts } from "./branch-accounts.ts";
import { sumWords } from "./day-tree.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { Domain, keyWords } from "./keys.ts";
import type { Page } from "./page.ts";
import type { BookParts } from "./parts.ts";
import { PastTotals } from "./past-totals.ts";
import { postingLayout } from "./postings.ts";
import { chunkRecords } from "./records.ts";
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
  /** What the query's tags ask for. The depth is 0 if it needs single accounts. */
  private asksIncoming = false;
  private depth = 0;

  constructor(
    private readonly parts: BookParts,
    private readonly page: Page,
  ) {
    this.sums = new ListSums(parts, page);
    this.totals = new PastTotals(parts);
    this.walk = new BranchAccounts(parts);
  }

  /** The account with the query's name and currency, or `none`. */
  *findAccount(book: Book): Work<number> {
    const { index, accounts, envelope } = this.parts;
    const nameKey = index.hash.of(book.number, Domain.name, envelope.memory, this.page.textAt);
    writeAccountKey(this.key, 0, nameKey, this.page.currency);
    yield* accounts.load(this.key, 0, 1);
    return accounts.find(this.key, 0);
  }

  *run(book: Book): Work {
    const { page, walk } = this;
    const { rows } = walk;
    const { loaded, envelope, disk } = this.parts;
    this.readTags();
    if ((page.flags & QueryFlag.exact) !== 0) {
      const account = yield* this.findAccount(book);
      if (account !== none) yield* this.write(account, envelope.memory, page.textAt);
      return;
    }
    const { memory } = envelope;
    walk.open(book, page.currency, memory, page.textAt, memory.words[page.textAt]!, page.row);
    // A branch that does not even fill a short chunk is listed faster than summed.
    const shortRows = Math.max(2, borderStep(page.postings) / postingsPerAccount);
    let maySum = this.depth > 0 && page.row === 0;
    for (let next = page.row, first = true; ; maySum = false) {
      const chunkRows = disk.chunkRows(maySum ? shortRows : chunkRecords);
      const count = yield* walk.load(next, page.cells, chunkRows);
      if (maySum && count === chunkRows && walk.isAccount(0)) {
        const oldest = loaded.row(head.row);
        if (yield* this.sums.run(book, oldest, this.depth, this.asksIncoming)) return;
      }
      for (let item = 0; item < count; item += 1, first = false) {
        if (!first && (page.count === page.limit || page.isTired))
          return page.pause(page.from, rows[item]!);
        if (!walk.isWanted(item)) continue;
        const nameAt = loaded.at[item]! + recordHeadWords;
        const kept = yield* this.write(loaded.row(head.row, item), loaded.memory, nameAt);
        if (!kept) return page.pause(page.from, rows[item]!);
      }
      if (count < chunkRows) return;
      next = rows[count - 1]! + 1;
      if (disk.mustGiveWay) return page.pause(page.from, next);
    }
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

  /** Returns false if the page has no room for the account. */
  private *write(account: number, name: Words, nameAt: number): Work<boolean> {
    const { page, totals } = this;
    const { reply, accounts, room, disk } = this.parts;
    const words = accounts.words(account);
    const at = accounts.at(account);
    const plain = accounts.wide(account, field.plainRow);
    room.spend(4);
    const isPresent = totals.takePresent(account, page.postings);
    if (!isPresent) {
      room.spend(searchWork);
      if (!(yield* totals.takePast(account, page.postings))) return true;
    }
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
    reply.put(to + accountTotals.version, totals.last, posting.time, 2);
    reply.put(to + accountTotals.held, totals.last, posting.held, 4);
    for (let end = 0; end < 2; end += 1) {
      const day = end === 0 ? page.from - 1 : page.through;
      const sumsAt = to + (end === 0 ? accountTotals.before : accountTotals.through);
      if (day <= 0) continue;
      if (day >= words[at + field.lastDay]!) {
        reply.put(sumsAt, totals.last, posting.debits, sumWords);
      } else {
        room.spend(searchWork);
        reply.put(sumsAt, yield* totals.through(account, page.postings, day), 0, sumWords);
      }
    }
    return page.keep();
  }
}
