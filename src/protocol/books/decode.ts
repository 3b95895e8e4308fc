/** Turns the records and results of the ledger into the objects that callers get. */

import { type Content, checkReply, readerOf } from "./content.ts";
import { detailsOf, linesAsAsked, sideNames, withMemos } from "./decode-extensions.ts";
import { EntryView, expectWords, type Movements } from "./entry.ts";
import {
  bookLimits,
  EntryFlag,
  ExpectFlag,
  expectLayout,
  growsByDebit,
  jsonDepthMax,
  leftMark,
  linkFlags,
  Outcome,
  posterVerified,
  RecordKind,
  recordHeadWords,
  recordLayout,
} from "./format.ts";
import { unitsAt, wideAt } from "./integers.ts";
import { bookedHead, movedAccount, placeShift } from "./items.ts";
import { expectMarks, listPosition, listSize } from "./marks.ts";
import { accountNameAt, posterAt, settingsAt, statedChartAt } from "./records.ts";
import {
  leftAt,
  ownerKeyAt,
  remainderHead,
  remainderLine,
  remainderLineAt,
  remaindersAt,
  remaindersShift,
  unknownItem,
} from "./remainders.ts";
import type { Currency } from "./texts.ts";
import {
  dayText,
  momentAt,
  momentText,
  moneyAt,
  moneyText,
  smallUnitsAt,
  tagsFrom,
} from "./texts.ts";
import { isUndone } from "./undone.ts";
import type {
  BookRecord,
  Entry,
  EntryState,
  Expectation,
  Left,
  Line,
  Moment,
  NewEntry,
  Posted,
  Recorded,
} from "./values.ts";
import { textAt, textWords, type WordReader, type Words } from "./words.ts";

/** All that decoding a record needs of its chart. */
export interface Currencies {
  numbered(number: number): Currency;
}

const head = recordLayout.word;
/** By `Outcome`. */
const states: readonly EntryState[] = [
  "posted",
  "settled",
  "released",
  "expired",
  "partly_reversed",
  "reversed",
];

/** Decoding never waits, so one view serves all calls. */
const view = new EntryView();

function namesOf(moves: Movements): string[] {
  const names: string[] = [];
  for (let account = 0; account < moves.accounts; account += 1)
    names.push(textAt(moves.memory, moves.nameAt(account)));
  return names;
}

function linesOf(moves: Movements, names: readonly string[], chart: Currencies): Line[] {
  const lines: Line[] = [];
  for (let line = 0; line < moves.lines; line += 1) {
    const currency = chart.numbered(moves.currency(moves.debit(line)));
    const amount = moneyAt(moves.memory.words, moves.amountAt(line), currency);
    lines.push({ debit: names[moves.debit(line)]!, credit: names[moves.credit(line)]!, amount });
  }
  return lines;
}

function expectationOf(index: number, names: readonly string[], chart: Currencies): Expectation {
  const { words } = view.memory;
  const at = view.expectationsAt + index * expectWords;
  const field = expectLayout.word;
  const flags = words[at + field.flags]! & ~expectMarks;
  const place = words[at + field.account]!;
  const currency = chart.numbered(view.moves.currency(place));
  const expectation: Expectation = { account: names[place]! };
  if ((flags & ExpectFlag.min) !== 0)
    expectation.min = moneyText(unitsAt(words, at + field.min), currency);
  if ((flags & ExpectFlag.max) !== 0)
    expectation.max = moneyText(unitsAt(words, at + field.max), currency);
  if ((flags & ExpectFlag.version) !== 0)
    expectation.version = momentText(wideAt(words, at + field.version));
  if (flags === ExpectFlag.version) expectation.currency = currency.code;
  const side = sideNames[view.extensions.sideOf(view.ownLines + index)];
  if (side !== undefined) expectation.side = side;
  return expectation;
}

function isWritable(value: unknown, depth: number): boolean {
  if (depth > jsonDepthMax) return false;
  if (typeof value !== "object" || value === null)
    return typeof value !== "number" || Number.isFinite(value);
  return Object.values(value).every((inner) => isWritable(inner, depth + 1));
}

/** The ledger does not read `data`, so another client may have stored any text. That must not make a list fail. */
function dataOf(text: string): unknown {
  try {
    const data = JSON.parse(text);
    return isWritable(data, 0) ? data : text;
  } catch {
    return text;
  }
}

function tagTextsOf({ memory, tags, tagsAt }: EntryView): string[] {
  const texts: string[] = [];
  for (let at = tagsAt; texts.length < tags; at += textWords(memory.words, at))
    texts.push(textAt(memory, at));
  return texts;
}

/** Adds the optional fields of the entry in the view. */
function addDetails(entry: NewEntry, names: readonly string[], chart: Currencies): void {
  const { memory } = view;
  const { words } = memory;
  if (words[view.memoAt] !== 0) entry.memo = textAt(memory, view.memoAt);
  if (view.tags > 0) entry.tags = tagsFrom(tagTextsOf(view));
  if (words[view.dataAt] !== 0) entry.data = dataOf(textAt(memory, view.dataAt));
  if (view.has(EntryFlag.hold))
    entry.hold = words[view.secondsAt] === 0 ? {} : { seconds: words[view.secondsAt] };
  if (view.has(EntryFlag.settles)) entry.settles = textAt(memory, view.linkAt);
  if (view.has(EntryFlag.reverses)) entry.reverses = textAt(memory, view.linkAt);
  if (view.has(EntryFlag.extended)) Object.assign(entry, detailsOf(view));
  if (view.expectations === 0) return;
  entry.expect = Array.from({ length: view.expectations }, (_, index) =>
    expectationOf(index, names, chart),
  );
}

function entryOf(
  day: number,
  { recorded, by, verified }: Recorded,
  names: readonly string[],
  chart: Currencies,
): Entry {
  const entry: Entry = {
    key: textAt(view.memory, view.keyAt),
    date: dayText(day),
    lines: withMemos(view, linesOf(view.moves, names, chart)),
    state: view.has(EntryFlag.hold) ? "held" : view.onlyAdjusts ? "adjusted" : "posted",
    followers: [],
    recorded,
    by,
    verified,
  };
  if (entry.state === "held") entry.remaining = entry.lines.map((line) => ({ ...line }));
  if (isUndone(view)) entry.state = "undone";
  else addDetails(entry, names, chart);
  if (entry.state === "posted") entry.reversible = entry.lines.map((line) => ({ ...line }));
  return entry;
}

/** Reads the rest of the reader. */
function balancesOf(
  reader: WordReader,
  version: Moment,
  names: readonly string[],
  chart: Currencies,
): Posted["balances"] {
  const { words } = reader.memory;
  const balances: Posted["balances"] = [];
  while (!reader.finished) {
    const at = reader.skip(movedAccount.words);
    const kind = words[at + movedAccount.kind]!;
    const place = kind >>> placeShift;
    checkReply(reader.sound && place < names.length);
    const currency = chart.numbered(view.moves.currency(place));
    balances.push(balanceAt(words, at, names[place]!, currency, version));
  }
  return balances;
}

/** Of the `movedAccount` at words[at]. */
export function balanceAt(
  words: Uint32Array,
  at: number,
  account: string,
  currency: Currency,
  version: Moment,
): Posted["balances"][number] {
  const byDebit = growsByDebit(words[at + movedAccount.kind]! & 0xff);
  const raisesAt = at + (byDebit ? movedAccount.debits : movedAccount.credits);
  const lowersAt = at + (byDebit ? movedAccount.credits : movedAccount.debits);
  const heldAt = at + movedAccount.held;
  let units: bigint | number = smallUnitsAt(words, raisesAt) - smallUnitsAt(words, lowersAt);
  let left: bigint | number = units - smallUnitsAt(words, heldAt);
  if (Number.isNaN(left)) {
    units = unitsAt(words, raisesAt) - unitsAt(words, lowersAt);
    left = units - unitsAt(words, heldAt);
  }
  const posted = moneyText(units, currency);
  const available = left === units ? posted : moneyText(left, currency);
  return { account, posted, held: moneyAt(words, heldAt, currency), available, version };
}

/** The answer to a new entry. It has only what the sender of the content cannot know. */
export function decodeBooked(
  sent: Content,
  result: Content,
  poster: Omit<Recorded, "recorded">,
  chart: Currencies,
): Posted {
  const reader = readerOf(result);
  const at = reader.skip(bookedHead.words);
  const { words } = result.memory;
  view.open(sent.memory, sent.at, sent.end);
  const { lines } = view.moves;
  if (view.derivesLines) view.moves.read(reader);
  checkReply(lines === 0 || view.moves.lines === lines);
  checkReply(reader.sound);
  const recorded = momentAt(words, at + bookedHead.time);
  const names = namesOf(view.moves);
  const posted = entryOf(
    words[at + bookedHead.day]!,
    { recorded, by: poster.by, verified: poster.verified },
    names,
    chart,
  ) as Posted;
  posted.replayed = false;
  posted.balances = balancesOf(reader, recorded, names, chart);
  return posted;
}

/** Passes a record, and returns where it begins. */
export function skipRecord(reader: WordReader): number {
  const at = reader.skip(
    Math.max(recordHeadWords, reader.memory.words[reader.at + head.words] ?? 0),
  );
  checkReply(reader.sound);
  return at;
}

function recordedAt(memory: Words, at: number): Recorded {
  const { words } = memory;
  const poster = posterAt(words, at);
  return {
    recorded: momentAt(words, at + head.time),
    by: textAt(memory, poster),
    verified: (words[poster]! & posterVerified) !== 0,
  };
}

/** The lists in `reversible` that the ledger has worked out. For any other, only the last reversal knows: see `leftBy`. */
export const finalLines = new WeakSet<readonly Line[]>();
/** The reversals that have remainders (remainders.ts), with the keys of the entries that they have changed. */
export const nettingEntries = new WeakMap<Entry, readonly string[]>();
/** The entries that have settled a hold without lines of their own, and have several. They may have its items. */
export const settlingAll = new WeakSet<Entry>();
/** The lines in `reversible` of which only the sum between their accounts is sure. */
export const unsureLines = new WeakSet<Line>();

/** Reads an entry's record and its followers. */
export function readEntry(reader: WordReader, chart: Currencies): Entry {
  const { memory } = reader;
  const at = skipRecord(reader);
  checkReply(view.openRecord(memory, at));
  const entry = entryOf(
    memory.words[at + head.day]!,
    recordedAt(memory, at),
    namesOf(view.moves),
    chart,
  );
  if (memory.words[at + head.detail]! >>> remaindersShift > 0) {
    const keys = remaindersAt(memory.words, at, view.moves.end).map((from) =>
      ownerKeyAt(memory, from),
    );
    nettingEntries.set(entry, keys);
  }
  if (view.has(EntryFlag.settles) && !view.has(EntryFlag.hasLines) && view.moves.lines > 1)
    settlingAll.add(entry);
  for (let outcome = reader.word(leftMark); outcome !== 0; outcome = reader.word(leftMark)) {
    if (outcome === leftMark) {
      const { lines, remaining, reversible } = entry;
      readLeft(reader, remaining ?? reversible ?? [], chart);
      if (reversible === undefined) continue;
      finalLines.add(reversible);
      if (reversible.every(({ amount }, line) => amount === lines[line]!.amount))
        entry.state = "posted";
      continue;
    }
    const key = textAt(memory, reader.text(bookLimits.keyBytes));
    if (key !== "") entry.followers.push(key);
    if (outcome === Outcome.adjusted) continue;
    entry.state = states[outcome]!;
    delete entry.remaining;
    if (outcome === Outcome.reversed) delete entry.reversible;
  }
  checkReply(reader.sound);
  return entry;
}

/** All that sums need of an entry. */
export interface BareEntry {
  readonly key: string;
  readonly day: number;
  /** Their texts. */
  readonly tags: readonly string[];
  /** The key of the entry that it settles or reverses. */
  readonly follows: string | undefined;
  readonly isReversal: boolean;
  readonly followers: readonly string[];
  /** One for each account of its lines in the currency. Holds and their adjustments post nothing. */
  readonly posted: readonly AccountMove[];
}

export interface AccountMove {
  readonly account: string;
  debits: bigint;
  credits: bigint;
}

/** Reads what `readEntry` does. It is several times as fast, because it writes no amount or time as text. */
export function readBareEntry(reader: WordReader, currency: number): BareEntry {
  const { memory } = reader;
  const at = skipRecord(reader);
  checkReply(view.openRecord(memory, at));
  const followers: string[] = [];
  for (let outcome = reader.word(leftMark); outcome !== 0; outcome = reader.word(leftMark)) {
    if (outcome === leftMark) reader.skip(4 * view.moves.lines);
    else followers.push(textAt(memory, reader.text(bookLimits.keyBytes)));
  }
  checkReply(reader.sound);
  // An expiry has no key.
  if (followers.at(-1) === "") followers.pop();
  return {
    key: textAt(memory, view.keyAt),
    day: memory.words[at + head.day]!,
    tags: tagTextsOf(view),
    follows: view.has(linkFlags) ? textAt(memory, view.linkAt) : undefined,
    isReversal: view.has(EntryFlag.reverses),
    followers,
    posted: view.has(EntryFlag.hold) || view.onlyAdjusts ? [] : postedBy(view.moves, currency),
  };
}

function postedBy(moves: Movements, currency: number): AccountMove[] {
  const { memory } = moves;
  const posted: AccountMove[] = [];
  const byPlace: AccountMove[] = new Array(moves.accounts);
  const add = (place: number): AccountMove => {
    byPlace[place] = { account: textAt(memory, moves.nameAt(place)), debits: 0n, credits: 0n };
    posted.push(byPlace[place]);
    return byPlace[place];
  };
  for (let line = 0; line < moves.lines; line += 1) {
    if (moves.currency(moves.debit(line)) !== currency) continue;
    const units = unitsAt(memory.words, moves.amountAt(line));
    (byPlace[moves.debit(line)] ?? add(moves.debit(line))).debits += units;
    (byPlace[moves.credit(line)] ?? add(moves.credit(line))).credits += units;
  }
  return posted;
}

function readLeft(reader: WordReader, lines: readonly Line[], chart: Currencies): void {
  const { moves } = view;
  const at = reader.skip(4 * moves.lines);
  checkReply(reader.sound);
  for (const [index, line] of lines.entries()) {
    const currency = chart.numbered(moves.currency(moves.debit(index)));
    line.amount = moneyText(leftAt(reader.memory.words, at + 4 * index), currency);
    if ((reader.memory.words[at + 4 * index + 3]! & unknownItem) === 0) continue;
    delete line.memo;
    unsureLines.add(line);
  }
}

/** Reads the record of a reversal, and returns what it has left of each of its target's lines. */
export function leftBy(reader: WordReader, lines: number): bigint[] {
  const record = skipRecord(reader);
  const at = reader.at - 4 * lines;
  checkReply(at >= record + recordHeadWords);
  return Array.from({ length: lines }, (_, line) => unitsAt(reader.memory.words, at + 4 * line));
}

export function readPosted(reader: WordReader, chart: Currencies): Omit<Posted, "replayed"> {
  // No copy, which `nettingEntries` would not know.
  const entry = readEntry(reader, chart);
  return Object.assign(entry, { balances: lastBalances(reader, entry.recorded, chart) });
}

/** Of the entry that was decoded last, from a reader of nothing but its accounts. */
export function lastBalances(
  reader: WordReader,
  recorded: Moment,
  chart: Currencies,
): Posted["balances"] {
  return balancesOf(reader, recorded, namesOf(view.moves), chart);
}

/** The entry in the view, without defaults. @param lines - Those of its movements. */
function asPosted(lines: Line[], names: readonly string[], chart: Currencies): NewEntry {
  const entry: NewEntry = view.has(EntryFlag.hasLines)
    ? { lines: linesAsAsked(view, lines, chart) }
    : {};
  if (view.date !== 0) entry.date = dayText(view.date);
  if (!isUndone(view)) addDetails(entry, names, chart);
  return entry;
}

/** As the `entry` of its record. */
export function entryAsPosted({ memory, at, end }: Content, chart: Currencies): NewEntry {
  view.open(memory, at, end);
  const names = namesOf(view.moves);
  return asPosted(withMemos(view, linesOf(view.moves, names, chart)), names, chart);
}

/** With its place in a list, which a copy of the record would not have. */
export function placedRecordAt(memory: Words, at: number, chart: Currencies): BookRecord {
  const record = recordAt(memory, at, chart);
  const mark = memory.words[at + head.postings]!;
  if (listSize(mark) > 0) record.list = { position: listPosition(mark), size: listSize(mark) };
  return record;
}

export function recordAt(memory: Words, at: number, chart: Currencies): BookRecord {
  const { words } = memory;
  const kind = words[at + head.kind];
  const recorded = recordedAt(memory, at);
  const date = dayText(words[at + head.day]!);
  if (kind === RecordKind.chart)
    return { type: "chart", ...recorded, chart: statedChartAt(memory, at) };
  if (kind === RecordKind.lock) return { type: "lock", ...recorded, through: date };
  if (kind === RecordKind.settings)
    return {
      type: "settings",
      ...recorded,
      account: accountNameAt(memory, at),
      settings: settingsAt(memory, at),
    };
  if (kind === RecordKind.account) {
    const currency = chart.numbered(words[at + head.detail]!).code;
    return { type: "account", ...recorded, account: accountNameAt(memory, at), currency };
  }
  checkReply(view.openRecord(memory, at));
  if (kind === RecordKind.expiry)
    return { type: "expiry", ...recorded, key: textAt(memory, view.linkAt) };
  const names = namesOf(view.moves);
  const own = withMemos(view, linesOf(view.moves, names, chart));
  const entry = asPosted(own, names, chart);
  // A reader that knows no actions must not take these for posted money.
  const lines = view.onlyAdjusts ? [] : own;
  const key = textAt(memory, view.keyAt);
  if (isUndone(view)) return { type: "entry", ...recorded, key, entry, date, lines, undone: true };
  const left = remaindersAt(words, at, view.moves.end).map((from) => leftIn(memory, from, chart));
  return { type: "entry", ...recorded, key, entry, date, lines, ...(left.length > 0 && { left }) };
}

/** Of the remainder at memory.words[at]. */
function leftIn(memory: Words, at: number, chart: Currencies): Left {
  const { words } = memory;
  const length = words[at + remainderHead.lines]!;
  checkReply(length <= bookLimits.lines && remainderLineAt(at, length) < words.length);
  const amounts = Array.from({ length }, (_, line) => {
    const from = remainderLineAt(at, line);
    const currency = chart.numbered(words[from + remainderLine.currency]!);
    return moneyText(leftAt(words, from + remainderLine.left), currency);
  });
  return { key: ownerKeyAt(memory, at), amounts };
}
