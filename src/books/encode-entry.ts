/**
 * Checks an entry and writes its content (protocol/books/entry.ts).
 *
 * Invariant: entries that mean the same give the same bytes, in every version of this library. Otherwise a retry would
 * be refused as `key_reused`. So accounts are listed in the order of their first use, tags and fields are sorted, and
 * no default is filled in.
 */

import type { Content } from "../protocol/books/content.ts";
import { Action } from "../protocol/books/extensions.ts";
import { bookLimits, EntryFlag, ExpectFlag } from "../protocol/books/format.ts";
import { writeInteger } from "../protocol/books/integers.ts";
import { Refused } from "../protocol/books/refused.ts";
import type { Currency } from "../protocol/books/texts.ts";
import type { Expectation, Line, NewEntry, NewLine } from "../protocol/books/values.ts";
import type { WordWriter } from "../protocol/books/words.ts";
import { dayOf, momentOf } from "./calendar.ts";
import { type Asked, askedOf, EntryExtensions, forceFields } from "./encode-extensions.ts";
import {
  canonicalJson,
  checkFields,
  copyOf,
  elementsOf,
  flagOf,
  integerOf,
  keyOf,
  nameOf,
  tagTexts,
  textOf,
  tooLarge,
} from "./input.ts";
import type { KnownChart } from "./known-chart.ts";
import { contentOf } from "./lane.ts";
import { amountOf } from "./money.ts";
import { unseenIn } from "./names.ts";

const entryFields = [
  "lines",
  "date",
  "memo",
  "tags",
  "data",
  "hold",
  "settles",
  "reverses",
  "expect",
  "action",
  "force",
];
const lineFields = ["debit", "credit", "amount", "upTo", "floor", "memo"];
const expectFields = ["account", "min", "max", "version", "currency", "exact"];

/** An expectation that is not `exact`: see guards.ts. */
export interface Guard {
  /** Its position in `expect`. */
  readonly index: number;
  readonly name: string;
  readonly currency: Currency;
  readonly isBound: boolean;
  readonly version: bigint;
  /** The accounts of the entry's lines in that currency. */
  readonly named: readonly string[];
}

/** A name that breaks the rule of names.ts. */
interface OddName {
  readonly name: string;
  readonly line: number | undefined;
}

export interface EncodedEntry {
  readonly content: Content;
  /** The content names currencies by their positions in this chart. */
  readonly chart: KnownChart;
  readonly guards: readonly Guard[];
  readonly oddNames: readonly OddName[];
  readonly key: string;
  /** The key that it settles or reverses, or "". */
  readonly link: string;
  /** Its `EntryFlag`s. */
  readonly flags: number;
  readonly accounts: number;
  readonly lines: number;
}

const none: readonly never[] = [];

class Moves {
  guards: readonly Guard[] = none;
  oddNames: readonly OddName[] = none;
  readonly accounts: { readonly name: string; readonly currency: Currency }[] = [];
  readonly lines: { readonly pair: number; readonly units: bigint }[] = [];
  readonly asked: Asked[] = [];
  private readonly expectations: {
    place: number;
    flags: number;
    version: bigint;
    min: bigint;
    max: bigint;
  }[] = [];

  /** The accounts that lines name. They come first. */
  private named = 0;

  constructor(
    private readonly chart: KnownChart,
    private readonly booked: readonly Line[] | undefined,
  ) {}

  get namesOfLines(): string[] {
    return this.accounts.slice(0, this.named).map(({ name }) => name);
  }

  addLine(line: NewLine): void {
    try {
      checkFields("a line", line, lineFields);
      const names = [nameOf("debit", line.debit), nameOf("credit", line.credit)] as const;
      const asked = askedOf(line, names, this.asked.at(-1), this.chart);
      const debit = this.placeOf(names[0], asked.currency, this.lines.length);
      const credit = this.placeOf(names[1], asked.currency, this.lines.length);
      if (debit === credit)
        throw new Refused("malformed", "debit and credit must be different accounts");
      const units = asked.flags === 0 ? asked.units : this.bookedUnits(asked.currency);
      this.lines.push({ pair: debit | (credit << 16), units });
      this.asked.push(asked);
      this.named = this.accounts.length;
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      throw new Refused(error.code, error.message, { line: this.lines.length });
    }
  }

  /** Of the next line, which leaves its amount to the ledger unless it is a copy. */
  private bookedUnits(currency: Currency): bigint {
    if (this.booked === undefined) return 0n;
    const booked = amountOf(
      "the booked amount",
      this.booked[this.lines.length]?.amount,
      this.chart,
    );
    if (booked.units >= 0n && booked.currency === currency) return booked.units;
    throw new Refused("malformed", "the booked amount does not fit the line");
  }

  addExpectation(expectation: Expectation): void {
    checkFields("an expectation", expectation, expectFields);
    const { chart } = this;
    const name = nameOf("the account of an expectation", expectation.account);
    const min = expectation.min === undefined ? null : amountOf("min", expectation.min, chart);
    const max = expectation.max === undefined ? null : amountOf("max", expectation.max, chart);
    const version =
      expectation.version === undefined ? null : momentOf("version", expectation.version);
    const flags =
      (min === null ? 0 : ExpectFlag.min) |
      (max === null ? 0 : ExpectFlag.max) |
      (version === null ? 0 : ExpectFlag.version);
    if (flags === 0)
      throw new Refused("malformed", `the expectation on ${name} needs min, max or version`);
    const stated = [min, max].flatMap((bound) => bound?.currency ?? []);
    if (expectation.currency !== undefined) stated.push(chart.currency(expectation.currency));
    const ofLines = this.accounts.slice(0, this.named);
    const used = this.accounts.filter((account) => account.name === name);
    // Not the chart's only currency: once it has a second, the retry of a booked entry would be refused.
    const meant =
      stated.length > 0 ? stated : (used.length > 0 ? used : ofLines).map((each) => each.currency);
    if (new Set(meant).size !== 1) {
      throw new Refused(
        "malformed",
        `the expectation on ${name} must be in one currency; say which with \`currency\``,
      );
    }
    const currency = meant[0]!;
    const place = this.placeOf(name, currency);
    if (!flagOf("exact", expectation.exact)) {
      const named = ofLines.filter((each) => each.currency === currency).map((each) => each.name);
      const index = this.expectations.length;
      const isBound = flags !== ExpectFlag.version;
      this.guards = [
        ...this.guards,
        { index, name, currency, isBound, version: version ?? 0n, named },
      ];
    }
    this.expectations.push({
      place,
      flags,
      version: version ?? 0n,
      min: min?.units ?? 0n,
      max: max?.units ?? 0n,
    });
  }

  /** A search is faster than a map for the usual few accounts, and takes milliseconds at the limit. */
  private placeOf(name: string, currency: Currency, line?: number): number {
    const { accounts } = this;
    for (let place = 0; place < accounts.length; place += 1) {
      if (accounts[place]!.name === name && accounts[place]!.currency === currency) return place;
    }
    if (unseenIn(name) !== undefined) this.oddNames = [...this.oddNames, { name, line }];
    return accounts.push({ name, currency }) - 1;
  }

  write(writer: WordWriter): void {
    writer.word(this.accounts.length);
    for (const { name, currency } of this.accounts) {
      writer.word(currency.number);
      writer.text(name);
    }
    writer.word(this.lines.length);
    for (const { pair, units } of this.lines) {
      writer.word(pair);
      writeInteger(writer, units, 4);
    }
    writer.word(this.expectations.length);
    for (const { place, flags, version, min, max } of this.expectations) {
      writer.word(place);
      writer.word(flags);
      writeInteger(writer, version, 2);
      writeInteger(writer, min, 4);
      writeInteger(writer, max, 4);
    }
  }
}

function flagsOf({ lines, hold, settles, reverses }: NewEntry, action: number): number {
  if (reverses !== undefined && (settles !== undefined || hold !== undefined)) {
    throw new Refused("malformed", "an entry that reverses cannot also settle or hold");
  }
  const hasLines =
    action === Action.none
      ? lines !== undefined || (settles === undefined && reverses === undefined)
      : action === Action.release || Boolean(lines?.length);
  if (hasLines && !lines?.length && (hold !== undefined || reverses !== undefined)) {
    throw new Refused("malformed", "the lines of a hold or a reversal must not be empty");
  }
  return (
    (hasLines ? EntryFlag.hasLines : 0) |
    (hold === undefined ? 0 : EntryFlag.hold) |
    (settles === undefined ? 0 : EntryFlag.settles) |
    (reverses === undefined ? 0 : EntryFlag.reverses)
  );
}

/** @param booked - Makes it a copy of an entry that has booked these lines. */
export function encodeEntry(
  givenKey: string,
  entry: NewEntry,
  chart: KnownChart,
  booked?: readonly Line[],
): EncodedEntry {
  const key = keyOf("the key", givenKey);
  checkFields("an entry", entry, entryFields);
  const moves = new Moves(chart, booked);
  for (const line of elementsOf("lines", entry.lines, bookLimits.lines)) moves.addLine(line);
  for (const each of elementsOf("expect", entry.expect, bookLimits.expectations))
    moves.addExpectation(each);
  const extensions = new EntryExtensions(entry, moves.asked, () => moves.namesOfLines);
  const flags =
    flagsOf(entry, extensions.action) |
    extensions.flags |
    (booked === undefined ? 0 : EntryFlag.copied);
  const { hold, settles, reverses } = entry;
  if (hold !== undefined) checkFields("hold", hold, ["seconds"]);
  const seconds =
    hold?.seconds === undefined ? 0 : integerOf("hold.seconds", hold.seconds, 2 ** 32 - 1);
  const date = entry.date === undefined ? 0 : dayOf("date", entry.date);
  const memo =
    entry.memo === undefined ? "" : textOf("memo", entry.memo, bookLimits.memoBytes, false);
  const data =
    entry.data === undefined ? "" : canonicalJson("data", entry.data, bookLimits.dataBytes);
  const tags = tagTexts(entry.tags);
  let link = settles === undefined ? "" : keyOf("settles", settles);
  if (reverses !== undefined) link = keyOf("reverses", reverses);
  // Forgotten lines would book nothing, and use up the key.
  if (entry.lines === undefined && link === "" && Object.keys(entry).length > 0) {
    throw new Refused("malformed", "the entry has no lines; write `lines: []` to book nothing");
  }
  const content = contentOf(bookLimits.entryBytes, (writer) => {
    writer.word(flags);
    writer.word(date);
    writer.word(seconds);
    writer.text(key);
    writer.text(memo);
    writer.text(link);
    writer.text(data);
    writer.word(tags.length);
    for (const tag of tags) writer.text(tag);
    moves.write(writer);
    extensions.write(writer);
  });
  if (content === null) throw tooLarge("an entry", bookLimits.entryBytes);
  const { guards, oddNames, accounts, lines } = moves;
  return {
    content,
    chart,
    guards,
    oddNames,
    key,
    link,
    flags,
    accounts: accounts.length,
    lines: lines.length,
  };
}

/** The entry as it is now, for a call that must wait before it can encode. */
export function copyOfEntry(entry: NewEntry): NewEntry {
  checkFields("an entry", entry, entryFields);
  const copy = copyOf(entry, entryFields);
  const { lines, expect, force, hold, data } = copy;
  if (lines !== undefined)
    copy.lines = elementsOf("lines", lines, bookLimits.lines).map((line) =>
      copyOf(line, lineFields),
    );
  if (expect !== undefined) {
    const list = elementsOf("expect", expect, bookLimits.expectations);
    copy.expect = list.map((each) => copyOf(each, expectFields));
  }
  if (force !== undefined) {
    copy.force = elementsOf("force", force, bookLimits.forces).map((each) => {
      checkFields("an element of force", each, forceFields);
      return { account: each.account, past: [...elementsOf("past", each.past, 2)] };
    });
  }
  if (hold !== undefined) copy.hold = copyOf(hold, ["seconds"]);
  if (data !== undefined) copy.data = JSON.parse(canonicalJson("data", data, bookLimits.dataBytes));
  return copy;
}
