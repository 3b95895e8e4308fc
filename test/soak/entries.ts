/**
 * Books in a soak: the calls, how a client makes them, and what the reference model answers. A write is one request,
 * whose last entry is its witness (history.ts). The key of an entry is its `id`.
 */

import { momentOf } from "../../src/books/calendar.ts";
import { type Chart, openBooks } from "../../src/books/index.ts";
import { listBooks } from "../../src/books/reads/list-books.ts";
import { CallLimits } from "../../src/books/transport/call-limits.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import type { Prng } from "../../src/core/prng.ts";
import { dayText, momentText } from "../../src/protocol/books/texts.ts";
import {
  type AccountKey,
  accountsOf,
  BookOperation,
  blankEntry,
  dayAt,
  decodeResults,
  type Entry,
  encodeEntry,
  type Item,
  Kind,
  type Line,
  lastDay,
  lineMemosKind,
  nameOf,
  plainAsk,
  type Result,
  rowsMax,
  second,
  spanOf,
  statuses,
  text,
} from "../reference/books/wire.ts";
import { Write } from "../reference/books/writes.ts";
import type { ReferenceLedger } from "../reference/ledger.ts";
import { created } from "../reference/records.ts";
import { pick } from "./draw.ts";
import type { Request, Row } from "./history.ts";

type Numbered = Entry & { readonly id: bigint };
export type BookWrite = { readonly method: "postEntries"; readonly argument: readonly Numbered[] };
export type BookRead =
  | { readonly method: "lookupEntries"; readonly argument: readonly bigint[] }
  | { readonly method: "trialBalance"; readonly argument: { readonly through: number } };

export function isOfBook<Given extends Request>(
  request: Given,
): request is Given & (BookWrite | BookRead) {
  return ["postEntries", "lookupEntries", "trialBalance"].includes(request.method);
}

const chart: Chart = {
  zone: "UTC",
  currencies: { P: 0 },
  accounts: {
    bank: { type: "asset" },
    fees: { type: "income" },
    "wallets:*": { type: "liability", min: "0" },
  },
};
export const bookNames = ["main", "second"] as const;
/** Each book has its own range of ids. */
const idsPerBook = 10n ** 12n;
const bookIndexOf = (id: bigint): number => Number(-id / idsPerBook);
const bookOf = (id: bigint): string => bookNames[bookIndexOf(id)]!;
/** It has `frozenBelow`. */
const seized = "wallets:seized";
const firstDay = dayAt(1_700_000_000n * second);

export class EntryWorkload {
  private recent: Numbered[] = [];
  private count: bigint;

  constructor(
    private readonly random: Prng,
    bookIndex: number,
    /** The checker's model has the latest level, and no client sees when a raise happens. */
    private readonly isBeforeRaise: () => boolean,
  ) {
    this.count = BigInt(bookIndex) * idsPerBook;
  }

  write(): BookWrite {
    const entries = Array.from({ length: this.random.range(1, 8) }, () => {
      const entry = this.draw();
      this.recent = [...this.recent, entry].slice(-30);
      return entry;
    });
    return {
      method: "postEntries",
      argument: [
        ...entries,
        ...(this.random.chance(0.3) ? this.atomicList() : []),
        this.entry([this.line("0 bank", "0 fees")]),
      ],
    };
  }

  read(): BookRead {
    if (this.random.chance(0.7))
      return { method: "trialBalance", argument: { through: this.day() } };
    return { method: "lookupEntries", argument: this.recent.map(({ id }) => id) };
  }

  /** The payment often exceeds the deposit, and then undoes it. */
  private atomicList(): Numbered[] {
    const wallet: AccountKey = `0 wallets:${this.random.below(100)}`;
    const lines = [this.line("0 bank", wallet), this.line(wallet, "0 fees", 80)];
    return lines.map((line, position) => this.entry([line], { position, size: lines.length }));
  }

  private draw(): Numbered {
    const { random, recent } = this;
    const wallet: AccountKey = `0 wallets:${random.below(random.chance(0.9) ? 4 : 100)}`;
    const payment = [this.line(wallet, "0 bank"), this.line(wallet, "0 fees")];
    const last = recent.at(-1);
    // Holds last only seconds, so most parts share the request of their hold.
    if (last?.hold && random.chance(0.5)) return this.part(last);
    const roll = random.below(100);
    if (roll < 30 || recent.length === 0) return this.entry([this.line("0 bank", wallet, 100)]);
    if (roll < 35) return this.entry(payment);
    if (roll < 42) return this.asked(wallet);
    if (roll < 45) return this.chargeback(random.chance(0.5) ? wallet : `0 ${seized}:card`);
    if (roll < 65) return this.entry(payment, { hold: true, seconds: random.range(1, 5) });
    const old = pick(random, recent);
    if (roll < 75) return random.chance(0.7) ? old : { ...old, memo: "changed" };
    const holds = recent.filter(({ hold }) => hold);
    if (roll < 80 && holds.length > 0) return this.part(pick(random, holds));
    // Only the reversal of a reversal has other results below level 9.
    if (old.reverses && this.isBeforeRaise()) return old;
    const link = { link: old.key, settles: old.hold, reverses: !old.hold };
    if (random.chance(0.5) || old.lines.length === 0)
      return this.entry([], { ...link, hasLines: false });
    return this.entry(
      old.hold ? [] : old.lines.map(({ debit, credit }) => this.line(credit, debit)),
      link,
    );
  }

  /** A payout, or a payment whose rest comes from the bank. */
  private asked(wallet: AccountKey): Numbered {
    const first = this.line(wallet, "0 fees", 100);
    const ask = { ...plainAsk, upTo: "debit", floor: BigInt(this.random.below(10)) } as const;
    if (this.random.chance(0.3)) return this.entry([first], { asks: [{ ...ask, of: "all" }] });
    return this.entry([first, this.line("0 bank", "0 fees")], {
      asks: [
        { ...ask, amount: first.amount },
        { ...plainAsk, of: "rest" },
      ],
    });
  }

  private chargeback(wallet: AccountKey): Numbered {
    return this.entry([this.line(wallet, "0 bank", 100)], {
      forces: [{ name: nameOf(wallet), past: this.random.range(1, 3) }],
      free: [{ kind: lineMemosKind, content: text("chargeback") }],
    });
  }

  private part(hold: Entry): Numbered {
    const { debit, credit } = pick(this.random, hold.lines);
    const action = pick(this.random, ["capture-part", "release-part", "increase"] as const);
    return this.entry([this.line(debit, credit, 15)], { settles: true, link: hold.key, action });
  }

  private day(): number {
    return firstDay + this.random.below(40);
  }

  private line(debit: AccountKey, credit: AccountKey, amountMax = 40): Line {
    return { debit, credit, amount: BigInt(this.random.range(1, amountMax)) };
  }

  private entry(lines: Line[], more: Partial<Entry> = {}): Numbered {
    this.count += 1n;
    // Apart from the ids of plain witnesses.
    const id = -this.count;
    return {
      ...blankEntry,
      id,
      key: `${id}`,
      date: this.day(),
      accounts: accountsOf(lines),
      lines,
      ...more,
    };
  }
}

const itemsOf = (entries: readonly Entry[]): Item[] =>
  entries.map((entry) => ({ kind: Kind.entry, content: encodeEntry(entry) }));

/** The nanoseconds that a write takes, up to its timestamp. */
export const spanOfWrite = ({ argument }: BookWrite): bigint => BigInt(spanOf(itemsOf(argument)));

function rowOf({ status, content }: Result) {
  const timestamp = status === "ok" ? (BigInt(content[1]!) << 32n) + BigInt(content[0]!) : 0n;
  return { timestamp, status: status === "ok" ? created : status, content: content.join() };
}

function execute(
  model: ReferenceLedger,
  book: string,
  operation: number,
  items: Item[],
  time: bigint,
): Row[] {
  const request = {
    rows: rowsMax,
    chartVersion: 1,
    today: lastDay,
    book,
    poster: "",
    items,
  };
  const reply = new Write(model.books, request, time).run(operation);
  return operation === BookOperation.post ? decodeResults(reply)!.map(rowOf) : [];
}

/** Creates the book in the cluster, while no other call runs. Returns the times of its two changes. */
export async function defineBook(client: object, book: string): Promise<bigint[]> {
  const books = await openBooks(client, { book });
  await books.define(chart);
  const defined = await listBooks(senderOf(client)!);
  await books.update(seized, { frozenBelow: true });
  return [defined.latest, (await listBooks(senderOf(client)!)).latest];
}

export function defineInModel(model: ReferenceLedger, book: string, times: bigint[]): void {
  const change = (time: bigint, kind: number, ...texts: string[]): void => {
    const item = { kind, content: [0, ...texts.flatMap(text)] };
    execute(model, book, BookOperation.change, [item], time);
  };
  change(times[0]!, Kind.chart, JSON.stringify(chart));
  change(times[1]!, Kind.settings, seized, JSON.stringify({ frozenBelow: true }));
}

export function postToModel(model: ReferenceLedger, { argument }: BookWrite, time: bigint): Row[] {
  return execute(model, bookOf(argument[0]!.id), BookOperation.post, itemsOf(argument), time);
}

export function readFromModel({ books }: ReferenceLedger, read: BookRead): Row[] {
  const book = books.byName.get("main")!;
  if (read.method === "lookupEntries") {
    return read.argument.flatMap((id) => {
      const entry = books.byName.get(bookOf(id))!.entries.get(`${id}`);
      return entry === undefined ? [] : [{ id, timestamp: entry.time }];
    });
  }
  return [...book.accounts.keys()].sort().flatMap((key) => {
    const [debits, credits] = book.postedThrough(key, books.moment, read.argument.through);
    const row = {
      // A report's moment is a whole microsecond.
      timestamp: ((books.moment + 999n) / 1000n) * 1000n,
      account: nameOf(key),
      debits: `${debits} P`,
      credits: `${credits} P`,
    };
    return debits + credits === 0n ? [] : [row];
  });
}

/** Below `books.post`, which would answer a retry from a later read. */
async function post(client: object, { argument }: BookWrite): Promise<Row[]> {
  const channel = new Channel(senderOf(client)!, bookOf(argument[0]!.id), "");
  await channel.readChart();
  // With a timeout each, the first entry could be withdrawn and the others booked. The history has one outcome for all.
  const limits = new CallLimits(channel, [{ timeoutMs: channel.send.timeoutMs }]);
  limits.begin();
  return Promise.all(
    itemsOf(argument).map(async ({ kind, content }) => {
      const words = Uint32Array.from(content);
      const bytes = new Uint8Array(words.buffer);
      const item = {
        ...{ operation: BookOperation.post, kind, rows: 1, rowsMax: 100, dated: true },
        content: { memory: { words, bytes }, at: 0, end: words.length },
      };
      const { status, memory, at, end } = await channel.write(item, limits);
      return rowOf({ status: statuses[status - 1]!, content: [...memory.words.subarray(at, end)] });
    }),
  ).finally(() => limits.end());
}

export async function sendToBook(client: object, request: BookWrite | BookRead): Promise<Row[]> {
  if (request.method === "postEntries") return post(client, request);
  const books = await Promise.all(bookNames.map((book) => openBooks(client, { book })));
  if (request.method === "trialBalance") {
    const { knownAt, rows } = await books[0]!.report("trial-balance", "P", {
      through: dayText(request.argument.through),
    });
    return rows.map((row) => ({ ...row, timestamp: momentOf("knownAt", knownAt) }));
  }
  // The lookups may take several requests, and must show one state.
  const knownAt = momentText((await listBooks(senderOf(client)!)).latest);
  const found = await Promise.all(
    request.argument.map((id) => books[bookIndexOf(id)]!.entry(`${id}`, { knownAt })),
  );
  return found.flatMap((entry) =>
    entry === undefined
      ? []
      : [{ id: BigInt(entry.key), timestamp: momentOf("recorded", entry.recorded) }],
  );
}
