/**
 * An application with one client and two books. It makes calls without awaiting them, aborts some, and notes what it is
 * told. Its host notes which keys and accounts leave in requests, so that the checker knows when a call was sent.
 */
import { channelOf } from "../../../src/books/book.ts";
import { type Books, type NewEntry, openBooks } from "../../../src/books/index.ts";
import { begin, checkOptions } from "../../../src/client/call.ts";
import * as forms from "../../../src/client/forms.ts";
import type { Queue } from "../../../src/client/queue.ts";
import { assert } from "../../../src/core/assert.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { RequestError } from "../../../src/core/request-error.ts";
import { isOfBooks, isRead } from "../../../src/protocol/operations.ts";
import { Command, frame, pongClientHeader, requestHeader } from "../../../src/wire/header.ts";
import { makeTransfer } from "../../reference/make.ts";
import type { Caller, Calls, Read, Write } from "./calls.ts";
import { checkChannel, checkQueue } from "./invariants.ts";
import { Host } from "./network.ts";
import type { World } from "./world.ts";

export const bookNames = ["a", "b"];
export const laterCurrencies = ["CHF", "EUR", "GBP"];
/** An entry of each book from before the first backup. */
export const openingKey = "opening";

export const accountsOf = (book: string): string[] =>
  Array.from({ length: 6 }, (_, index) => `wallets:${book}${index}`);

export function entryOf(adds: readonly string[]): NewEntry {
  const lines = adds.map((balance) => {
    const [credit, currency] = balance.split(" ");
    return { debit: "bank", credit: credit!, amount: `1 ${currency}` };
  });
  return { lines };
}

/** What a call may fail with. */
const expectedCodes = /^(ERR_(TIMEOUT|ABORTED|UNREACHABLE|CLIENT_EVICTED)|unknown_currency)$/;

/** One `Books`, and the state of its reads. */
interface Desk extends Caller {
  readonly books: Books;
  /** No read of these is open or can still be sent, so a request that names one belongs to the next. */
  readonly unread: string[];
  /** Accounts whose reads have failed. They may be sent until a later read is answered. */
  failed: string[];
}

export class Program {
  readonly host: Host;
  /** Calls that have not ended. */
  open = 0;
  /** An error that no call may get. */
  failure: unknown = null;
  /** Runs when a request leaves that has a list with a used key. */
  onList: (() => void) | null = null;
  readonly queue: Queue;
  private readonly client: object;
  private readonly random: Prng;
  private readonly desks: Desk[] = [];
  /** Those from which the client has taken a reply. */
  private readonly histories = new Set<number>();
  private readonly requests = new Set<string>();
  private readonly writes = new Map<string, Write>();
  private readonly reads = new Map<string, Read>();
  /** Aborts the lists that will ask why their last entry was refused. */
  private ambushes: AbortController[] = [];

  constructor(
    private readonly world: World,
    private readonly calls: Calls,
    private readonly index: number,
  ) {
    const random = world.random(`program ${index}`);
    this.random = random;
    this.host = new Host(random.range(1, 30) * 1000);
    this.host.onSent = (message) => this.onSent(message);
    this.host.onReceived = (message) => this.onReceived(message);
    const options = {
      ...(random.chance(0.5) && { timeoutMs: random.range(1500, 4000) }),
      readsFromFollowers: random.chance(0.25),
    };
    ({ client: this.client, queue: this.queue } = world.connect(this.host, options));
    const { history } = this.queue;
    const onReply = history.onReply.bind(history);
    history.onReply = (...given) => {
      this.histories.add(calls.histories.length);
      onReply(...given);
    };
  }

  async openBooks(): Promise<void> {
    for (const book of bookNames) {
      const books = await openBooks(this.client as never, { book });
      this.desks.push({ client: this.index, book, books, unread: accountsOf(book), failed: [] });
    }
  }

  checkInvariants(): void {
    checkQueue(this.queue);
    const { restores } = this.queue.history;
    const met = Math.max(0, this.histories.size - 1);
    assert(restores <= met, "the client counts only real restores");
    assert(restores === met, "the client notices each restore");
    for (const { books } of this.desks) checkChannel(channelOf(books), this.queue);
  }

  private onSent(message: Uint8Array): void {
    if (message[frame.at.command] !== Command.request) return;
    const text = Buffer.from(message).toString("latin1");
    const checksum = text.slice(0, 16);
    if (this.requests.has(checksum)) return;
    this.requests.add(checksum);
    const sentAt = this.calls.now();
    const operation = message[requestHeader.at.operation]!;
    if (isRead(operation)) {
      if (isOfBooks(operation) && !text.includes("wallets:"))
        this.calls.ownReads.push({ client: this.index, at: sentAt });
      for (const [account] of text.matchAll(/wallets:[a-z]\d/g)) {
        const read = this.reads.get(account);
        if (read !== undefined) read.sentAt = Math.min(read.sentAt, sentAt);
      }
      if (!text.includes(openingKey)) return;
      for (const ambush of this.ambushes.splice(0)) this.world.after(0, () => ambush.abort());
    } else {
      const session = new Uint32Array(message.buffer)[requestHeader.word.client]!;
      for (const [key] of text.matchAll(/key-\d{5}/g))
        this.writes.get(key)!.requests.push({ sentAt, session });
      if (text.includes(openingKey)) this.onList?.();
    }
  }

  private onReceived(message: Uint8Array): void {
    const { calls, index: client } = this;
    const command = message[frame.at.command];
    if (command === Command.eviction) calls.evictions.push({ client, at: calls.now() });
    if (command !== Command.pongClient || message[pongClientHeader.at.disksFull] === 0) return;
    calls.fullDisks.push({ client, from: calls.now(), to: Number.POSITIVE_INFINITY });
  }

  /** Makes calls in bursts, until `isOver`. */
  async work(isOver: () => boolean): Promise<void> {
    const { random, world } = this;
    while (!isOver()) {
      const favourite = this.pick(this.desks);
      for (let left = random.range(1, 6); left > 0 && this.open < 20; left -= 1) {
        this.call(random.chance(0.7) ? favourite : this.pick(this.desks));
        if (random.chance(0.7)) await world.sleep(random.chance(0.5) ? 0 : random.below(15));
      }
      await world.sleep(random.below(random.chance(0.2) ? 600 : 100));
      if (random.chance(0.5)) await world.until(() => this.open === 0);
    }
    await world.until(() => this.open === 0);
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)]!;
  }

  private call(desk: Desk): void {
    const roll = this.random.below(100);
    if (roll < 40) this.read(desk);
    else if (roll < 72) this.post(desk);
    else if (roll < 88) this.postMany(desk);
    else if (roll < 93) this.lock(desk);
    else this.callPlainly();
  }

  private limits(stop = new AbortController()): { signal?: AbortSignal; timeoutMs?: number } {
    const { random } = this;
    const roll = random.below(100);
    if (roll < 8) return { timeoutMs: random.below(random.chance(0.5) ? 60 : 1000) };
    if (roll < 16) this.world.after(random.below(60_000), () => stop.abort());
    return roll < 16 || this.ambushes.includes(stop) ? { signal: stop.signal } : {};
  }

  private track<T>(call: Promise<T>, noted: readonly (Read | Write)[], use: (result: T) => void) {
    this.open += 1;
    const end = (outcome: Read["outcome"]): void => {
      this.open -= 1;
      const endedAt = this.calls.now();
      for (const one of noted) Object.assign(one, { endedAt, outcome });
    };
    const succeed = (result: T): void => {
      end("ok");
      use(result);
    };
    const fail = (error: { code?: string }): void => {
      if (!expectedCodes.test(`${error.code}`)) this.failure ??= error;
      end(error instanceof RequestError ? error.outcome : "none");
    };
    return call.then(succeed, fail);
  }

  /** The chart may lack it. */
  private drawCurrency(): string {
    return this.random.chance(0.9) ? "USD" : this.pick(laterCurrencies);
  }

  private read(desk: Desk): void {
    const { unread, books } = desk;
    const [account] = unread.splice(this.random.below(Math.max(1, unread.length)), 1);
    if (account === undefined) return;
    const currency = this.drawCurrency();
    const balance = `${account} ${currency}`;
    const read: Read = {
      ...this.called(desk),
      balance,
      units: 0,
      sentAt: Number.POSITIVE_INFINITY,
    };
    this.calls.reads.push(read);
    this.reads.set(account, read);
    const failed = desk.failed.splice(0);
    const use = ({ posted }: { posted: string }): void => {
      if (!posted.endsWith(currency)) this.failure ??= new Error(`${balance} is ${posted}`);
      read.units = Number.parseInt(posted, 10);
    };
    void this.track(books.balance(account, currency, this.limits()), [read], use).then(() =>
      (read.outcome === "ok" ? unread : desk.failed).push(account, ...failed),
    );
  }

  private called(caller: Caller) {
    const calledAt = this.calls.now();
    return { caller, calledAt, endedAt: Number.POSITIVE_INFINITY, outcome: "unknown" as const };
  }

  /** The entries of one call. */
  private newWrites(desk: Desk, count: number, isAtomic = false): Write[] {
    const called = this.called(desk);
    const keyAt = (index: number): string => `key-${`${index}`.padStart(5, "0")}`;
    const first = this.calls.writes.length;
    const list = isAtomic ? keyAt(first) : undefined;
    return Array.from({ length: count }, (_, index) => {
      const currency = this.drawCurrency();
      const accounts = accountsOf(desk.book).filter((_, at) => at === 0 || this.random.chance(0.6));
      const adds = accounts.map((account) => `${account} ${currency}`);
      const write = { ...called, key: keyAt(first + index), adds, list, status: "", requests: [] };
      this.calls.writes.push(write);
      this.writes.set(write.key, write);
      return write;
    });
  }

  private post(desk: Desk): void {
    const write = this.newWrites(desk, 1)[0]!;
    const call = desk.books.post(write.key, entryOf(write.adds), this.limits());
    void this.track(call, [write], ({ replayed }) => {
      write.status = replayed ? "replayed" : "booked";
      for (const full of this.calls.fullDisks)
        if (full.client === this.index && full.from < write.calledAt)
          full.to = Math.min(full.to, write.endedAt);
    });
  }

  private postMany(desk: Desk): void {
    const { random } = this;
    const atomic = random.chance(0.25);
    const writes = this.newWrites(desk, random.range(1, 4), atomic);
    const list = writes.map(({ key, adds }) => ({ key, entry: entryOf(adds) }));
    const stop = new AbortController();
    if (!atomic && random.chance(0.7)) {
      // An empty entry may repeat an undone one. So its refusal takes a read, after the other entries are booked.
      list.push({ key: openingKey, entry: entryOf([]) });
      if (random.chance(0.7)) this.ambushes.push(stop);
    }
    const call = desk.books.postMany(list, { ...this.limits(stop), atomic });
    void this.track(call, writes, (results) => {
      for (const [index, write] of writes.entries()) write.status = results[index]!.status;
    });
  }

  private lock(desk: Desk): void {
    const key = new Date(86_400_000 * this.calls.writes.length).toISOString().slice(0, 10);
    const write = {
      ...this.called(desk),
      key,
      adds: [],
      list: undefined,
      status: "",
      requests: [],
    };
    this.calls.writes.push(write);
    const call = desk.books.lock({ through: key, reopen: true }, this.limits());
    void this.track(call, [write], () => {});
  }

  /** These only compete for the queue. The simulator checks their own order. */
  private callPlainly(): void {
    const call = new Promise((resolve, reject) => {
      const request: forms.Request<unknown> = this.random.chance(0.5)
        ? forms.requestOf(forms.lookupAccounts, [1n])
        : forms.requestOf(forms.createTransfers, [makeTransfer(1n, 1n, 2n, 1n)]);
      begin(this.queue, request, checkOptions(this.limits(), 5000), resolve, reject);
    });
    void this.track(call, [], () => {});
  }
}
