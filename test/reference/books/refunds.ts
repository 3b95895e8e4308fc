/** How refunds add up from level 9 (docs/protocol/books.md §5). The functions change nothing but the work of the room. */
import { type Booked, outcomes, postedBy, type Remainder, type Resolved, sum } from "./book.ts";
import type { Room } from "./room.ts";
import { accountsOfBoth, type Refusal } from "./rules.ts";
import {
  amounts,
  cellsOf,
  currencyOf,
  type Entry,
  type Line,
  lineMemosOf,
  text,
  wide,
} from "./wire.ts";

const least = (a: bigint, b: bigint): bigint => (a < b ? a : b);

export interface Named extends Line {
  readonly memo: string;
}

export function namedLines({ entry, lines }: Pick<Resolved, "entry" | "lines">): Named[] {
  const memos = lineMemosOf(entry);
  return lines.map((line, at) => ({ ...line, memo: memos[at] ?? "" }));
}

export const pairOf = ({ debit, credit }: Line): string => `${debit}\n${credit}`;
export const itemOf = (line: Named): string => `${pairOf(line)}\n${line.memo}`;
export const turned = <T extends Line>(line: T): T => ({
  ...line,
  debit: line.credit,
  credit: line.debit,
});

export class Sums extends Map<string, bigint> {
  of(key: string): bigint {
    return this.get(key) ?? 0n;
  }

  add(key: string, amount: bigint): void {
    this.set(key, this.of(key) + amount);
  }
}

/** Two lines between the same accounts have different memos. */
const areItems = (lines: readonly Named[]): boolean =>
  new Set(lines.map(itemOf)).size > new Set(lines.map(pairOf)).size;

const derivesLines = ({ entry }: Booked): boolean => entry.link !== "" && !entry.hasLines;

/** For an entry without lines that repeats a pair: the entries above it, up to 100 or the first with lines of its own. */
function pathOf(booked: Booked, room?: Room): { path: Booked[]; origin: Booked | undefined } {
  const path: Booked[] = [];
  const repeats = new Set(booked.lines.map(pairOf)).size < booked.lines.length;
  for (let one = booked; repeats && derivesLines(one) && path.length < 100; one = one.target!)
    path.push(one.target!);
  const origin = path.find((one) => !derivesLines(one));
  if (room) room.work -= path.length;
  room?.read(origin);
  return { path, origin };
}

const isExact = (booked: Booked, path: readonly Booked[]): boolean =>
  !booked.entry.reverses && path.every(({ parts }) => parts.length === 0);

/** With the memos of the hold from which it has all its lines. */
export function itemLines(booked: Booked, room?: Room): Named[] {
  if (booked.entry.reverses) return namedLines(booked);
  const { path, origin } = pathOf(booked, room);
  const inherits = origin !== undefined && isExact(booked, path) && areItems(namedLines(origin));
  return namedLines({ entry: (inherits ? origin : booked).entry, lines: booked.lines });
}

const hasItems = (booked: Booked): boolean => areItems(itemLines(booked));
const hasMemos = ({ free }: Entry): boolean => free.some(({ kind }) => kind === 128);

/** For an entry that its link allows otherwise: the refusal of a line that names an item which its target has lost. */
export function lostFault(own: Resolved, room: Room): Refusal | null {
  const { entry, target } = own;
  if (!hasMemos(entry)) return null;
  const { path, origin } = pathOf(target!, room);
  if (entry.copied || path.length === 0) return null;
  const stated = origin && namedLines(origin);
  if (stated && (isExact(target!, path) || !areItems(stated))) return null;
  const line = namedLines({ entry, lines: entry.lines }).findIndex(
    ({ memo }) => memo !== "" && (stated?.some((one) => one.memo === memo) ?? true),
  );
  if (line < 0) return null;
  const { debit, amount } = entry.lines[line]!;
  const about = { account: debit, line, figures: [amount, -1n] };
  return { status: entry.reverses ? "exceeds_original" : "exceeds_hold", about };
}

/** By pair and by item: what an entry has, and what has been taken. */
class Tally {
  readonly lines: Named[];
  readonly has = new Sums();
  readonly taken = new Sums();
  readonly hasItems: boolean;

  constructor(booked: Booked) {
    this.lines = itemLines(booked);
    this.hasItems = areItems(this.lines);
    for (const line of this.lines)
      for (const key of [pairOf(line), itemOf(line)]) this.has.add(key, line.amount);
  }

  count(line: Named): void {
    const { taken } = this;
    const item = itemOf(line);
    taken.add(pairOf(line), line.amount);
    if (this.hasItems && this.has.has(item)) taken.add(item, line.amount);
    if (taken.of(item) < 0n) taken.delete(item);
  }

  /** Counts the line, or returns the figures of its refusal. */
  take(line: Named): { figures: bigint[]; isOfItem: boolean } | null {
    const leftOf = (key: string) => this.has.of(key) - this.taken.of(key);
    const ofPair = leftOf(pairOf(line));
    const isBound = line.memo !== "" && this.has.has(itemOf(line));
    const ofItem = isBound ? leftOf(itemOf(line)) : ofPair;
    const most = ofItem < 0n ? 0n : least(ofItem, ofPair);
    if (!this.has.has(pairOf(line)) || line.amount > most)
      return { figures: [line.amount, most], isOfItem: line.amount > 0n && line.amount <= ofPair };
    this.count(line);
    return null;
  }

  shown(): Pick<Remainder, "left" | "named" | "unknown"> {
    const { has, taken } = this;
    const lines = this.lines.map((line) => ({ ...line, named: 0n, isUnknown: false }));
    const grouped = <T>(all: T[], keyOf: (line: T) => string): Map<string, T[]> => {
      const groups = new Map<string, T[]>(all.map((line) => [keyOf(line), []]));
      for (const line of all) groups.get(keyOf(line))!.push(line);
      return groups;
    };
    for (const [pair, own] of grouped(lines, pairOf)) {
      let rest = taken.of(pair);
      const lower = (some: typeof own, most: bigint): void => {
        let wanted = most;
        for (const line of some) {
          const part = [wanted, rest, line.amount].reduce(least);
          [line.amount, wanted, rest] = [line.amount - part, wanted - part, rest - part];
        }
      };
      for (const [item, some] of grouped(own, itemOf)) {
        some[0]!.named = taken.of(item);
        if (some[0]!.memo !== "" && taken.of(item) <= has.of(item)) lower(some, taken.of(item));
      }
      const open = own.filter(({ amount }) => amount > 0n);
      const withMemo = () => sum(own.map(({ memo, amount }) => (memo === "" ? 0n : amount)));
      const [unnamed, before] = [rest, withMemo()];
      lower(own, rest);
      const isBare = unnamed <= taken.of(`${pair}\n`) && withMemo() === before;
      if (!isBare && new Set(open.map(itemOf)).size > 1 && taken.of(pair) < has.of(pair))
        for (const line of open) line.isUnknown = true;
    }
    return {
      left: lines.map(({ amount }) => amount),
      named: lines.map(({ named }) => named),
      unknown: lines.map(({ isUnknown }) => isUnknown),
    };
  }
}

export function outcomeOfRest({ owner, left }: Remainder): (typeof outcomes)[number] {
  if (sum(left) === 0n) return "reversed";
  return sum(left) === sum(owner.lines.map(({ amount }) => amount)) ? "none" : "partly_reversed";
}

export const encodeLeft = ({ left, unknown }: Remainder, line: number): number[] =>
  amounts(left[line]! + (unknown[line] ? 2n ** 127n : 0n));

export function encodeRemainder(rest: Remainder, sequence: number): number[] {
  const { owner, named, hasBounced } = rest;
  const words = [
    outcomes.indexOf(outcomeOfRest(rest)),
    0,
    ...wide(owner.row),
    sequence,
    owner.lines.length,
    +hasBounced,
    ...owner.lines.flatMap(({ debit }, line) => [
      ...encodeLeft(rest, line),
      ...amounts(named[line]!),
      currencyOf(debit),
    ]),
    ...text(owner.entry.key),
  ];
  const length = 32 * cellsOf(words.length);
  return Array.from({ length }, (_, at) => words[at] ?? 0).with(1, length);
}

/** The records that one entry reads to tell items apart. */
class Replay {
  private lines = 0;
  private cells = 0;

  constructor(readonly room: Room) {}

  read(booked: Booked): void {
    this.room.read(booked);
    this.lines += booked.lines.length;
    this.cells += cellsOf(booked.words.length);
  }

  get isSpent(): boolean {
    return this.lines > 10_000 || this.cells > 65_536;
  }
}

function tallyOf(owner: Booked, replay: Replay): Tally {
  const tally = new Tally(owner);
  const rest = owner.rests.at(-1);
  if (rest === undefined) {
    const unread = [...owner.followers];
    while (tally.hasItems && unread.length > 0 && !replay.isSpent) replay.read(unread.shift()!);
    if (unread.length > 0) replay.read(unread.at(-1)!);
    for (const line of owner.followers.flatMap(namedLines).map(turned))
      if (unread.length === 0) tally.count(line);
      else tally.taken.add(pairOf(line), line.amount);
    return tally;
  }
  replay.room.work -= cellsOf(encodeRemainder(rest, 0).length);
  for (const [at, line] of tally.lines.entries()) {
    tally.taken.add(pairOf(line), line.amount - rest.left[at]!);
    tally.taken.add(itemOf(line), rest.named[at]!);
  }
  return tally;
}

/** Whether the entry is a reversal that stores remainders. */
export function nets(entry: Entry, target: Booked): boolean {
  if (!entry.reverses || postedBy(target).length === 0) return false;
  if (target.rests.length > 0 || target.remainders !== undefined) return true;
  return (!entry.copied || entry.nets) && (target.entry.reverses || hasItems(target));
}

/** The entries of which it changes what is left. */
export function changedBy({ target, remainders }: Resolved): Booked[] {
  return remainders?.map(({ owner }) => owner) ?? (target ? [target] : []);
}

export function reverseNet(entry: Entry, target: Booked, room: Room): Resolved | Refusal {
  const replay = new Replay(room);
  let tally = tallyOf(target, replay);
  const { left } = tally.shown();
  const isUsed = target.followers.length > 0;
  if (isUsed && sum(left) === 0n) return { status: "already_reversed" };
  if (target.followers.length >= (entry.hasLines ? 1000 : 1100))
    return { status: "too_many_reversals" };
  const all = target.lines.map((line, at) => ({ ...turned(line), amount: left[at]! }));
  const lines = entry.hasLines ? entry.lines : all.filter(({ amount }) => amount > 0n);
  const short = shortFault({ entry, target, lines }, room);
  if (short !== null) return short;
  // An entry is changed if the one two steps below it nets.
  const owners = [target];
  while (owners.at(-1)!.entry.reverses && (owners.length === 1 || owners.at(-2)!.remainders))
    owners.push(owners.at(-1)!.target!);
  const remainders: Remainder[] = [];
  let changes = namedLines({ entry, lines });
  let size = 0;
  for (const [depth, owner] of owners.entries()) {
    if (depth > 0) {
      replay.read(owner);
      itemLines(owner, room);
      tally = tallyOf(owner, replay);
    }
    size += owner.lines.length;
    if (depth >= 100 || size > 4000) return { status: "too_many_reversals" };
    const before = tally.shown().left;
    const isJudged = ({ amount }: Line) => depth % 2 === 0 && amount >= 0n;
    for (const line of changes) if (!isJudged(line)) tally.count(turned(line));
    for (const [at, line] of changes.entries()) {
      const fault = isJudged(line) ? tally.take(turned(line)) : null;
      if (fault === null) continue;
      const about = { account: line.debit, line: depth === 0 ? at : -1, figures: fault.figures };
      return { status: "exceeds_original", about, isOfItem: fault.isOfItem };
    }
    const shown = tally.shown();
    const hasBounced = owner.rests.at(-1)?.hasBounced === true || (depth > 0 && tally.hasItems);
    remainders.push({ owner, hasBounced, ...shown });
    changes = tally.lines
      .map((line, at) => ({ ...line, amount: shown.left[at]! - before[at]! }))
      .filter(({ amount }) => amount !== 0n);
  }
  const after = [...remainders[0]!.left];
  return {
    entry,
    target,
    accounts: accountsOfBoth(entry, target),
    lines,
    outcome: sum(after) > 0n ? "partly_reversed" : "reversed",
    released: [],
    left: after,
    remainders,
  };
}

/** For an entry that its link allows otherwise: the refusal of a part that exceeds an item of its hold. */
export function partFault(part: Resolved, room: Room): Refusal | null {
  const { entry, target, outcome } = part;
  if (outcome !== "adjusted" || entry.action === "increase") return null;
  if (entry.copied && !entry.nets) return null;
  const lost = lostFault(part, room);
  if (lost !== null || !hasMemos(entry) || !hasItems(target!)) return lost;
  const tally = new Tally(target!);
  const replay = new Replay(room);
  for (const earlier of target!.parts) {
    replay.read(earlier);
    if (replay.isSpent) return entry.copied ? null : { status: "too_many_parts" };
    for (const line of namedLines(earlier)) {
      const isNamed = line.memo !== "" && tally.has.has(itemOf(line));
      const items = tally.lines.filter((one) => pairOf(one) === pairOf(line)).map(itemOf);
      if (earlier.entry.action !== "increase") tally.count(line);
      else
        for (const key of new Set([pairOf(line), ...(isNamed ? [itemOf(line)] : items)]))
          tally.has.add(key, line.amount);
    }
  }
  for (const [line, one] of namedLines(part).entries()) {
    const fault = tally.take(one);
    if (fault === null) continue;
    const about = { account: one.debit, line, figures: fault.figures };
    return { status: "exceeds_hold", about, isOfItem: true };
  }
  return null;
}

/** For an entry that its link allows otherwise: the refusal of a whole reversal that an old bounce would leave short. */
export function shortFault(
  { entry, target, lines }: Pick<Resolved, "entry" | "target" | "lines">,
  room: Room,
): Refusal | null {
  if (!entry.reverses || entry.hasLines || entry.copied) return null;
  const found = target!.followers.map((one) => ({ one, isBounce: false }));
  const replay = new Replay(room);
  for (const [at, { one, isBounce }] of found.entries()) {
    if (at === 2000 || replay.isSpent) break;
    room.work -= 1;
    if (one.remainders) continue;
    found.push(...one.followers.map((next) => ({ one: next, isBounce: !isBounce })));
    if (!isBounce) continue;
    replay.read(one);
    const { left } = tallyOf(one, replay).shown();
    const first = left.findIndex((amount) => amount > 0n);
    if (first < 0) continue;
    const back = turned(one.lines[first]!);
    const taken = sum(lines.map((line) => (pairOf(line) === pairOf(back) ? line.amount : 0n)));
    const about = { account: back.debit, line: -1, figures: [taken + left[first]!, taken] };
    return { status: "exceeds_original", about, isShort: true };
  }
  return null;
}
