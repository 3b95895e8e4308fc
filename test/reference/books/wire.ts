/** The formats of docs/protocol/books.md as arrays of words. A decoder returns null for whatever is malformed. */
import { isUtf8 } from "node:buffer";

export const BookOperation = { post: 240, change: 241, read: 242 } as const;
export const Kind = {
  entry: 1,
  dryRun: 2,
  paddedEntry: 3,
  entryBy: 4,
  chart: 16,
  lock: 17,
  settings: 18,
  count: 19,
  readBook: 32,
  readEntry: 33,
  readSettings: 34,
  listEntries: 35,
  listNames: 36,
  listRecords: 37,
  listTotals: 38,
  listPostings: 39,
  readSums: 41,
} as const;

/** In the order of their numbers, from 1. */
export const statuses = [
  "ok",
  "exists",
  "outdated",
  "malformed",
  "unknown_book",
  "key_reused",
  "clock_skew",
  "future_date",
  "period_locked",
  "entry_not_found",
  "not_a_hold",
  "hold_ended",
  "hold_expired",
  "not_posted",
  "already_reversed",
  "too_many_reversals",
  "exceeds_original",
  "unknown_account",
  "account_frozen",
  "version_changed",
  "overflow",
  "below_minimum",
  "above_maximum",
  "expectation_failed",
  "too_large",
  "chart_conflict",
  "too_many_books",
  "exceeds_hold",
  "too_many_parts",
  "not_lowered",
  "other_refused",
  "accounts_below",
] as const;
export type Status = (typeof statuses)[number];

export const rowsMax = 8190;
export const lastDay = 2 ** 18 - 1;
export const second = 1_000_000_000n;

export const isOfBooks = (operation: number): boolean => operation >= 240 && operation <= 242;
export const cellsOf = (words: number): number => Math.ceil(words / 32);

/** The day at this time, so many hours ahead of UTC. */
export function dayAt(time: bigint, hours = 0): number {
  const ms = Number(time / 1_000_000n) + 3_600_000 * hours;
  return 1 + Math.floor((ms - Date.UTC(1500, 0, 1)) / 86_400_000);
}

export function wordsOf(bytes: Uint8Array): number[] {
  const padded = new Uint8Array(4 * Math.ceil(bytes.length / 4));
  padded.set(bytes);
  return [...new Uint32Array(padded.buffer)];
}

export function bodyOf(words: readonly number[]): Uint8Array {
  const padded = new Uint32Array(32 * cellsOf(words.length));
  padded.set(words);
  return new Uint8Array(padded.buffer);
}

export function text(value: string): number[] {
  const bytes = Buffer.from(value);
  const words = [bytes.length];
  for (let at = 0; at < bytes.length; at += 4)
    words.push(bytes.readUIntLE(at, Math.min(4, bytes.length - at)));
  return words;
}

export function wide(value: bigint | number): number[] {
  return [
    Number(BigInt.asUintN(32, BigInt(value))),
    Number(BigInt.asUintN(32, BigInt(value) >> 32n)),
  ];
}

export function amounts(...values: bigint[]): number[] {
  const words: number[] = [];
  for (const value of values) words.push(...wide(value), ...wide(value >> 64n));
  return words;
}

function list<T>(items: readonly T[], encode: (item: T) => number[]): number[] {
  return [items.length].concat(...items.map(encode));
}

class Malformed extends Error {}

export function demand(condition: boolean): asserts condition {
  if (!condition) throw new Malformed();
}

export class Reader {
  private at = 0;

  constructor(private readonly words: readonly number[]) {}

  get left(): number {
    return this.words.length - this.at;
  }

  take(count: number): number[] {
    demand(count <= this.left);
    this.at += count;
    return this.words.slice(this.at - count, this.at);
  }

  word(max = 2 ** 32): number {
    const word = this.take(1)[0]!;
    demand(word <= max);
    return word;
  }

  integer(words: number): bigint {
    return this.take(words).reduceRight((sum, word) => (sum << 32n) + BigInt(word), 0n);
  }

  text(bytesMax: number): string {
    const length = this.word(bytesMax);
    const words = this.take(Math.ceil(length / 4));
    const bytes = Buffer.allocUnsafe(4 * words.length);
    for (const [index, word] of words.entries()) bytes.writeUInt32LE(word, 4 * index);
    demand(isUtf8(bytes) && bytes.every((byte, at) => at < length || byte === 0));
    return bytes.toString("utf8", 0, length);
  }

  list<T>(countMax: number, read: () => T): T[] {
    return Array.from({ length: this.word(countMax) }, read);
  }

  padding(): void {
    demand(this.left < 32 && this.take(this.left).every((word) => word === 0));
  }
}

export function decode<T>(words: readonly number[], read: (reader: Reader) => T): T | null {
  try {
    const reader = new Reader(words);
    const value = read(reader);
    return reader.left === 0 ? value : null;
  } catch (error) {
    if (error instanceof Malformed || error instanceof SyntaxError) return null;
    throw error;
  }
}

export interface Item {
  kind: number;
  content: number[];
}

export interface BookRequest {
  rows: number;
  chartVersion: number;
  today: number;
  book: string;
  poster: string;
  items: Item[];
}

export function encodeBookRequest({
  rows,
  chartVersion,
  today,
  book,
  poster,
  items,
}: BookRequest): Uint8Array {
  const framed = items.map(({ kind, content }) => [kind, content.length].concat(content));
  return bodyOf(
    [rows, items.length, chartVersion, today].concat(text(book), text(poster), ...framed),
  );
}

/** For a server that verifies no posters. */
export function decodeBookRequest(body: Uint8Array): BookRequest | null {
  return decode(wordsOf(body), (reader) => {
    const [rows, length] = [reader.word(rowsMax), reader.word(4096)];
    const head = {
      rows,
      chartVersion: reader.word(),
      today: reader.word(lastDay),
      book: reader.text(64),
      poster: reader.text(256),
    };
    const items = Array.from({ length }, () => ({
      kind: reader.word(),
      content: reader.take(reader.word()),
    }));
    reader.padding();
    demand(rows > 0 && body.length % 128 === 0);
    return { ...head, items };
  });
}

/** The nanoseconds that the items take. */
export function spanOf(items: readonly Item[]): number {
  return items.reduce(
    (sum, { content }) => sum + 1 + content.length + ((content[0] ?? 0) & 12 ? 2000 : 0),
    0,
  );
}

export interface Result {
  readonly status: Status;
  readonly content: number[];
}

export function encodeResults(results: readonly Result[]): Uint8Array {
  return bodyOf(
    list(results, ({ status, content }) =>
      [statuses.indexOf(status) + 1, content.length].concat(content),
    ),
  );
}

export function decodeResults(body: Uint8Array): Result[] | null {
  return decode(wordsOf(body), (reader) => {
    const results = reader.list(4096, () => ({
      status: statuses[reader.word() - 1]!,
      content: reader.take(reader.word()),
    }));
    reader.padding();
    return results;
  });
}

export function isName(name: string): boolean {
  const parts = name.split(":");
  return (
    Buffer.byteLength(name) <= 200 &&
    parts.length <= 10 &&
    [...name].every((character) => character >= " " && !"*\x7f".includes(character)) &&
    parts.every((part) => !part.split(" ").includes(""))
  );
}

/** A currency's position and a name, such as "0 bank". */
export type AccountKey = `${number} ${string}`;
export const currencyOf = (key: AccountKey): number => Number.parseInt(key, 10);
export const nameOf = (key: AccountKey): string => key.slice(key.indexOf(" ") + 1);
export const encodeAccount = (key: AccountKey): number[] => [currencyOf(key), ...text(nameOf(key))];

export interface Line {
  debit: AccountKey;
  credit: AccountKey;
  amount: bigint;
}

export interface Movements {
  accounts: AccountKey[];
  lines: Line[];
}

export interface Expectation {
  account: AccountKey;
  /** Which of the others count: 1 `min`, 2 `max`, 4 `version`. Marks: 8 `branch`, 16 `debit`, 32 `credit`, 64 `guessed`. */
  flags: number;
  version: bigint;
  min: bigint;
  max: bigint;
}

/** In the order of their numbers, from 0. */
export const actions = [
  "",
  "capture",
  "release",
  "capture-part",
  "release-part",
  "increase",
] as const;

/** What a line asks for. A plain line has `plainAsk`. */
export interface Ask {
  upTo: (typeof sides)[number];
  of: (typeof wishes)[number];
  amount: bigint;
  floor: bigint;
}
const sides = ["", "debit", "credit"] as const;
const wishes = ["amount", "rest", "all"] as const;
export const plainAsk: Ask = { upTo: "", of: "amount", amount: 0n, floor: 0n };
export const isAsked = (ask = plainAsk): boolean => ask.upTo !== "" || ask.of !== "amount";
export const amountMax = 2n ** 112n - 1n;

export interface Force {
  name: string;
  /** 1: its limits. 2: a freeze. */
  past: number;
}

/** The first kind of extension that the ledger does not interpret. */
export const lineMemosKind = 128;
export const lineBranchesKind = 129;
export const sidesKind = 130;

const noMarks = {
  position: 0,
  size: 0,
  onBranches: false,
  unguarded: false,
  onSides: false,
  nets: false,
};

export const blankEntry = {
  hasLines: true,
  hold: false,
  settles: false,
  reverses: false,
  copied: false,
  date: 0,
  seconds: 0,
  key: "",
  memo: "",
  link: "",
  data: "",
  tags: [] as string[],
  accounts: [] as AccountKey[],
  lines: [] as Line[],
  expectations: [] as Expectation[],
  action: "" as (typeof actions)[number],
  /** None, or one for each line. */
  asks: [] as Ask[],
  forces: [] as Force[],
  /** Extensions from `lineMemosKind` on. */
  free: [] as Item[],
  ...noMarks,
};
export type Entry = typeof blankEntry;

/** It leaves the hold that it settles open. */
export const isPart = ({ action }: Entry): boolean => actions.indexOf(action) >= 3;
/** Its lines only say by how much a hold changes. */
export const onlyAdjusts = ({ action }: Entry): boolean => actions.indexOf(action) >= 4;
export const releasesAll = ({ settles, hasLines, lines }: Entry): boolean =>
  settles && hasLines && lines.length === 0;

export const isOfBranch = ({ flags }: Expectation): boolean => (flags & 8) > 0;

/** Whether debits count as positive. Undefined if the expectation leaves that to its name. */
export const statedByGuard = ({ flags }: Expectation): boolean | undefined =>
  [undefined, true, false][(flags >>> 4) % 4];

/** The same for the branch of a line. */
export function statedByLine({ onSides, free }: Entry, line: number): boolean | undefined {
  const code = onSides ? free.find(({ kind }) => kind === sidesKind)?.content[line] : 0;
  return [undefined, true, false][code ?? 0];
}

/** Whether the line's `upTo` means only its account. */
export const isExactLine = ({ free }: Entry, line: number): boolean =>
  free.find(({ kind }) => kind === sidesKind)?.content[line] === 3;

export const marksSides = (entry: Entry): boolean =>
  entry.onSides || entry.expectations.some(({ flags }) => flags >= 16);

/** As it is stored and compared. */
export function unmarked(entry: Entry): Entry {
  const expectations = entry.expectations.map((one) => ({ ...one, flags: one.flags % 8 }));
  return { ...entry, ...noMarks, expectations };
}

/** The upper half of an entry's flags, and of its records' `postings`. */
export const listWord = ({ position, size }: Entry): number => 2 ** 16 * (position + 256 * size);

const marksOf = (entry: Entry): number =>
  listWord(entry) +
  128 * +entry.onBranches +
  256 * +entry.unguarded +
  512 * +entry.onSides +
  1024 * +entry.nets;

export const isMarked = (entry: Entry): boolean =>
  marksOf(entry) > 0 || entry.expectations.some(({ flags }) => flags >= 8);

/** For each line, the branch that limits it, if any. */
export function lineBranchesOf(entry: Entry): (AccountKey | undefined)[] {
  const { onBranches, free, lines, asks } = entry;
  if (!onBranches) return [];
  const depths = free.find(({ kind }) => kind === lineBranchesKind)?.content ?? [];
  demand(depths.length === lines.length && depths.some((depth) => depth > 0));
  return depths.map((depth, line) => {
    if (depth === 0) return undefined;
    const { upTo } = asks[line] ?? plainAsk;
    demand(upTo !== "");
    const parts = lines[line]![upTo].split(":");
    demand(depth < parts.length);
    return parts.slice(0, depth).join(":") as AccountKey;
  });
}

export function accountsOf(lines: readonly Line[]): AccountKey[] {
  const accounts = new Set<AccountKey>();
  for (const { debit, credit } of lines) accounts.add(debit).add(credit);
  return [...accounts];
}

export function encodeMovements({ accounts, lines }: Movements): number[] {
  return list(accounts, encodeAccount).concat(
    list(lines, ({ debit, credit, amount }) => [
      accounts.indexOf(debit) + 65_536 * accounts.indexOf(credit),
      ...amounts(amount),
    ]),
  );
}

export function encodeExtensions({ action, asks, forces, free }: Entry): number[] {
  const known = [
    action === "" ? [] : [actions.indexOf(action)],
    asks.flatMap(({ upTo, of, amount, floor }) => [
      sides.indexOf(upTo) + 4 * wishes.indexOf(of),
      ...amounts(amount, floor),
    ]),
    forces.flatMap(({ name, past }) => [past, ...text(name)]),
  ].flatMap((content, at) => (content.length === 0 ? [] : { kind: at + 1, content }));
  return [...known, ...free].flatMap(({ kind, content }) => [kind, content.length].concat(content));
}

function readAsks(reader: Reader, lines: readonly Line[]): Ask[] {
  const asks: Ask[] = [];
  for (const [at, { debit }] of lines.entries()) {
    const flags = reader.word();
    const [upTo, of] = [sides[flags % 4], wishes[flags >>> 2]];
    const [amount, floor] = [reader.integer(4), BigInt.asIntN(128, reader.integer(4))];
    demand(upTo !== undefined && of !== undefined);
    demand(amount <= (upTo !== "" && of === "amount" ? amountMax : 0n));
    demand(upTo === "" ? floor === 0n && of !== "all" : floor === BigInt.asIntN(113, floor));
    if (of === "rest") {
      const before = asks[at - 1] ?? plainAsk;
      demand(before.upTo !== "" && before.of !== "all");
      demand(currencyOf(debit) === currencyOf(lines[at - 1]!.debit));
    }
    asks.push({ upTo, of, amount, floor });
  }
  demand(asks.some(isAsked));
  return asks;
}

/** Adds them to the entry. */
function readExtensions(outer: Reader, entry: Entry): void {
  for (let before = 0; outer.left > 0;) {
    const [kind, content] = [outer.word(), outer.take(outer.word())];
    const reader = new Reader(content);
    demand(kind > before && (kind >= lineMemosKind || content.length > 0));
    before = kind;
    if (kind >= lineMemosKind) entry.free.push({ kind, content: reader.take(reader.left) });
    if (kind === 1) entry.action = actions[reader.word(5)]!;
    if (kind === 2) entry.asks = readAsks(reader, entry.lines);
    while (kind === 3 && reader.left > 0)
      entry.forces.push({ past: reader.word(3), name: reader.text(200) });
    demand(reader.left === 0 && (kind !== 1 || entry.action !== ""));
  }
  const { action, asks, forces } = entry;
  demand(forces.length <= 48 && forces.every(({ past, name }) => past > 0 && isName(name)));
  demand(asks.length === 0 || !(entry.reverses || isPart(entry)));
  if (action === "") return;
  demand(entry.settles && !entry.hold && releasesAll(entry) === (action === "release"));
  demand(entry.lines.length > 0 || !isPart(entry));
}

/** The memos of the first lines, as far as they are well formed. */
export function lineMemosOf({ free }: Entry): string[] {
  const memos: string[] = [];
  decode(free.find(({ kind }) => kind === lineMemosKind)?.content ?? [], (reader) => {
    while (reader.left > 0) memos.push(reader.text(4096));
  });
  return memos;
}

export function encodeEntry(entry: Entry): number[] {
  const { hasLines, hold, settles, reverses, copied, accounts } = entry;
  const extensions = encodeExtensions(entry);
  const flags = [
    hasLines,
    hold,
    settles,
    reverses,
    copied,
    extensions.length > 0,
    entry.forces.length > 0,
  ];
  return [
    flags.reduce((word, flag, bit) => word + (+flag << bit), marksOf(entry)),
    entry.date,
    entry.seconds,
  ].concat(
    ...[entry.key, entry.memo, entry.link, entry.data].map(text),
    list(entry.tags, text),
    encodeMovements(entry),
    list(entry.expectations, ({ account, flags, version, min, max }) => [
      accounts.indexOf(account),
      flags,
      ...wide(version),
      ...amounts(min, max),
    ]),
    extensions,
  );
}

export const isPadded = (kind: number): boolean =>
  kind === Kind.paddedEntry || kind === Kind.entryBy;

/** The poster that an item of the kind `entryBy` has in its padding. */
export function decodePoster({ content }: Item): string | null {
  return decode(content.slice(1, content[0]! >>> 8), (reader) => {
    const poster = reader.text(256);
    while (reader.left > 0) reader.word();
    return poster;
  });
}

/** The size of the list that begins with this item, or 1 if none does. The items themselves may be malformed. */
export function listSizeAt(items: readonly Item[], first: number): number {
  const markOf = (at: number): number => {
    const { kind, content } = items[at] ?? { kind: 0, content: [] };
    return kind === Kind.dryRun ? 0 : (content[isPadded(kind) ? content[0]! >>> 8 : 0] ?? 0) >>> 16;
  };
  const size = markOf(first) >>> 8;
  const marks = Array.from({ length: size }, (_, position) => markOf(first + position));
  const isWhole = marks.every((mark, position) => mark === position + 256 * size);
  return size >= 2 && size <= 250 && isWhole ? size : 1;
}

/** It does not look for accounts that are listed twice. */
export function decodeEntry({ kind, content }: Item, currencies: number): Entry | null {
  if (isPadded(kind)) {
    const rest = content.slice(content[0]! >>> 8);
    return rest[0]! & 12 & ~content[0]!
      ? null
      : decodeEntry({ kind: Kind.entry, content: rest }, currencies);
  }
  return decode(content, (reader) => {
    demand((kind === Kind.entry || kind === Kind.dryRun) && 4 * content.length <= 131_072);
    const first = reader.word();
    const flags = first % 128;
    demand(first % 65_536 < 2048);
    const head = {
      position: (first >>> 16) % 256,
      size: first >>> 24,
      onBranches: (first & 128) > 0,
      unguarded: (first & 256) > 0,
      onSides: (first & 512) > 0,
      nets: (first & 1024) > 0,
      hasLines: (flags & 1) > 0,
      hold: (flags & 2) > 0,
      settles: (flags & 4) > 0,
      reverses: (flags & 8) > 0,
      copied: (flags & 16) > 0,
      date: reader.word(lastDay),
      seconds: reader.word(),
      key: reader.text(256),
      memo: reader.text(4096),
      link: reader.text(256),
      data: reader.text(16_384),
      tags: reader.list(32, () => reader.text(513)),
    };
    const accounts = reader.list<AccountKey>(
      2048,
      () => `${reader.word(currencies - 1)} ${reader.text(200)}`,
    );
    const lines = reader.list(1000, () => {
      const pair = reader.word();
      const [debit, credit, amount] = [
        accounts[pair % 65_536],
        accounts[pair >>> 16],
        reader.integer(4),
      ];
      demand(debit !== undefined && credit !== undefined && pair % 65_536 !== pair >>> 16);
      demand(currencyOf(debit) === currencyOf(credit) && amount <= amountMax);
      return { debit, credit, amount };
    });
    const expectations = reader.list(48, () => ({
      account: accounts[reader.word(accounts.length - 1)]!,
      flags: reader.word(127),
      version: reader.integer(2),
      min: BigInt.asIntN(128, reader.integer(4)),
      max: BigInt.asIntN(128, reader.integer(4)),
    }));
    demand((lines.length > 0 ? [1, 3, 5, 7, 9] : [1, 4, 5, 6, 8]).includes(flags % 16));
    demand((head.settles || head.reverses) === (head.link !== ""));
    demand(
      head.key !== "" && (head.hold || head.seconds === 0) && accounts.map(nameOf).every(isName),
    );
    const entry: Entry = {
      ...blankEntry,
      ...head,
      accounts,
      lines,
      expectations,
      forces: [],
      free: [],
    };
    demand(reader.left > 0 === (flags & 32) > 0);
    readExtensions(reader, entry);
    demand(entry.forces.length > 0 === flags >= 64);
    const guards = expectations.filter(isOfBranch).length;
    demand(!entry.unguarded || (entry.copied && guards === 0 && !marksSides(entry)));
    demand(expectations.every(({ flags }) => [0, 1, 2, 5, 6].includes(flags >>> 4)));
    demand(entry.onBranches || !entry.onSides);
    demand(!entry.nets || (entry.copied && (entry.reverses || isPart(entry))));
    demand(guards + lineBranchesOf(entry).filter(Boolean).length <= 48);
    return entry;
  });
}

export const blankQuery = {
  knownAt: 0n,
  row: 0,
  from: 0,
  through: lastDay,
  limit: 10_000,
  currency: 0,
  /** 1: only open holds, or with `shared`. 2: without the names below, or with `changedThrough` also overdue holds. */
  flags: 0,
  changedThrough: 0,
  name: "",
  tags: [] as string[],
};
export type Query = typeof blankQuery;

export function encodeQuery({
  knownAt,
  row,
  from,
  through,
  limit,
  currency,
  flags,
  changedThrough,
  name,
  tags,
}: Query): number[] {
  return [
    ...wide(knownAt),
    ...wide(row),
    from,
    through,
    limit,
    currency,
    flags,
    changedThrough,
  ].concat(text(name), list(tags, text));
}

export function decodeQuery({ kind, content }: Item): Query | null {
  return decode(content, (reader) => {
    const head = {
      knownAt: reader.integer(2),
      row: Number(reader.integer(2)),
      from: reader.word(lastDay),
      through: reader.word(lastDay),
      limit: reader.word(),
      currency: reader.word(999),
      flags: reader.word(7),
    };
    const changedThrough = reader.word(kind === Kind.listEntries && head.flags & 1 ? lastDay : 0);
    demand((kind >= Kind.readBook && kind <= Kind.listPostings) || kind === Kind.readSums);
    demand(head.limit > 0 && head.row < 2 ** 48);
    return {
      ...head,
      changedThrough,
      name: reader.text(256),
      tags: reader.list(32, () => reader.text(513)),
    };
  });
}

export function decodePage(content: readonly number[]) {
  return decode(content, (reader) => ({
    next: { knownAt: reader.integer(2), row: Number(reader.integer(2)), from: reader.word() },
    more: reader.word(1) === 1,
    count: reader.word(),
    chartVersion: reader.word(),
    items: reader.take(reader.left),
  }));
}
