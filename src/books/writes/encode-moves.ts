/**
 * Checks the lines and expectations of an entry, and writes them with their accounts (protocol/books/entry.ts).
 *
 * One instance serves many entries, so that its lists are not allocated for each. They hold older entries' elements
 * beyond their counts.
 */
import { SideCode } from "../../protocol/books/extensions.ts";
import { ExpectFlag } from "../../protocol/books/format.ts";
import { writeInteger } from "../../protocol/books/integers.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import type { Expectation, Line, NewLine, Side } from "../../protocol/books/values.ts";
import type { WordWriter } from "../../protocol/books/words.ts";
import { momentOf } from "../calendar.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { checkFields, flagOf, isPlainName, nameOf, none } from "../input.ts";
import { amountOf, writeUnits } from "../money.ts";
import type { Nullable } from "../nullable.ts";
import { type Asked, askedOf, sideCodeOf } from "./encode-extensions.ts";
import { hasMissingWord, unseenIn } from "./names.ts";

export const lineFields = ["debit", "credit", "amount", "upTo", "floor", "side", "exact", "memo"];
export const expectFields = ["account", "min", "max", "version", "currency", "exact", "side"];
const copiedExpectFields = [...expectFields, "hadSide"];

/** In a copy. `hadSide` is the side on which the original was judged. Unlike `side`, it is no part of the content. */
export type CopiedExpectation = Expectation & { hadSide?: Side | undefined };

/** An expectation that is not `exact`, and so is about a branch. */
export interface Guard {
  /** Its position in `expect`. */
  readonly index: number;
  readonly name: string;
  readonly currency: Currency;
  readonly isBound: boolean;
  readonly hasSide: boolean;
  readonly version: bigint;
}

/** A name that breaks a rule of names.ts. */
export interface OddName {
  readonly name: string;
  readonly line: number | undefined;
}

interface Expected {
  readonly place: number;
  readonly flags: number;
  /** Its side, and `branch` unless it is `exact`. */
  readonly marks: number;
  /** A `SideCode`. */
  readonly statedSide: number;
  readonly version: bigint;
  readonly min: bigint;
  readonly max: bigint;
}

export class Moves {
  guards: readonly Guard[] = none;
  oddNames: readonly OddName[] = none;
  accounts = 0;
  lines = 0;
  /** A line or expectation needs an extension. */
  isExtended = false;
  /** No name so far can have a character that names.ts looks for. */
  private hasPlainNames = true;
  private chart!: KnownChart;
  private booked: readonly Line[] | undefined;
  /** By account. */
  private readonly names: string[] = [];
  private readonly currencies: Currency[] = [];
  /** The accounts that lines name. They come first. */
  private named = 0;
  /** By line. */
  private readonly pairs: number[] = [];
  private readonly units: (bigint | number)[] = [];
  private readonly asked: Asked[] = [];
  private expectations: readonly Expected[] = none;

  /** @param booked - Makes it a copy of an entry that has booked these lines. */
  open(chart: KnownChart, booked: readonly Line[] | undefined): this {
    this.chart = chart;
    this.booked = booked;
    this.guards = this.oddNames = this.expectations = none;
    this.accounts = this.named = this.lines = 0;
    this.isExtended = false;
    this.hasPlainNames = true;
    return this;
  }

  get namesOfLines(): string[] {
    return this.names.slice(0, this.named);
  }

  get askedOfLines(): Asked[] {
    return this.asked.slice(0, this.lines);
  }

  get statedSides(): number[] {
    return this.expectations.map(({ statedSide }) => statedSide);
  }

  /** Null unless all accounts have the same, and nothing is expected of them. */
  get plainCurrency(): Currency | null {
    const { currencies } = this;
    if (this.accounts === 0 || this.expectations.length > 0) return null;
    for (let place = 1; place < this.accounts; place += 1)
      if (currencies[place] !== currencies[0]) return null;
    return currencies[0]!;
  }

  addLine(line: Nullable<NewLine>): void {
    const index = this.lines;
    try {
      checkFields("a line", line, lineFields);
      const debitName = this.nameOf("debit", line.debit);
      const creditName = this.nameOf("credit", line.credit);
      const before = index === 0 ? undefined : this.asked[index - 1];
      const asked = askedOf(line, debitName, creditName, before, this.chart);
      const debit = this.placeOf(debitName, asked.currency, index);
      const credit = this.placeOf(creditName, asked.currency, index);
      if (debit === credit)
        throw new Refused("malformed", "debit and credit must be different accounts");
      this.units[index] = asked.flags === 0 ? asked.units : this.bookedUnits(asked.currency);
      this.pairs[index] = debit | (credit << 16);
      this.asked[index] = asked;
      this.isExtended ||= asked.flags !== 0 || asked.memo !== "";
      this.lines += 1;
      this.named = this.accounts;
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      throw new Refused(error.code, error.message, { line: index });
    }
  }

  /** Most entries have the same account in each line, and it needs one check. */
  private nameOf(what: string, given: string): string {
    const isKnown = this.lines > 0 && (given === this.names[0] || given === this.names[1]);
    if (isKnown || isPlainName(given)) return given;
    this.hasPlainNames = false;
    return nameOf(what, given);
  }

  /** Of the next line, which leaves its amount to the ledger unless it is a copy. */
  private bookedUnits(currency: Currency): bigint {
    if (this.booked === undefined) return 0n;
    const booked = amountOf("the booked amount", this.booked[this.lines]?.amount, this.chart);
    if (booked.units >= 0n && booked.currency === currency) return booked.units;
    throw new Refused("malformed", "the booked amount does not fit the line");
  }

  addExpectation(expectation: Nullable<CopiedExpectation>): void {
    checkFields("an expectation", expectation, this.booked ? copiedExpectFields : expectFields);
    const { chart } = this;
    const name = this.nameOf("the account of an expectation", expectation.account);
    const min = expectation.min == null ? null : amountOf("min", expectation.min, chart);
    const max = expectation.max == null ? null : amountOf("max", expectation.max, chart);
    const version = expectation.version == null ? null : momentOf("version", expectation.version);
    const flags =
      (min === null ? 0 : ExpectFlag.min) |
      (max === null ? 0 : ExpectFlag.max) |
      (version === null ? 0 : ExpectFlag.version);
    if (flags === 0)
      throw new Refused("malformed", `the expectation on ${name} needs min, max or version`);
    const stated = expectation.currency == null ? undefined : chart.currency(expectation.currency);
    const currency = min?.currency ?? max?.currency ?? stated ?? this.currencyFor(name);
    if (
      !currency ||
      (max?.currency ?? currency) !== currency ||
      (stated ?? currency) !== currency
    ) {
      throw new Refused(
        "malformed",
        `the expectation on ${name} must be in one currency; say which with \`currency\``,
      );
    }
    const place = this.placeOf(name, currency);
    const isExact = flagOf("exact", expectation.exact);
    const statedSide = sideCodeOf(expectation.side);
    const judgedSide = statedSide || sideCodeOf(expectation.hadSide);
    const hasSide = judgedSide !== SideCode.none;
    this.isExtended ||= statedSide !== SideCode.none;
    if (!isExact) {
      const index = this.expectations.length;
      const isBound = flags !== ExpectFlag.version;
      const guard = { index, name, currency, isBound, hasSide, version: version ?? 0n };
      this.guards = [...this.guards, guard];
    }
    const guessed = judgedSide === statedSide ? 0 : ExpectFlag.guessed;
    const marks = (isExact ? 0 : ExpectFlag.branch) | (judgedSide * ExpectFlag.debit) | guessed;
    const bounds = { min: min?.units ?? 0n, max: max?.units ?? 0n };
    const expected = { place, flags, marks, statedSide, version: version ?? 0n, ...bounds };
    this.expectations = [...this.expectations, expected];
  }

  /**
   * For an expectation that states none: that of the name's accounts, or else of the lines. Null unless there is just one.
   * It is never the chart's only currency: once that has a second, the retry of a booked entry would be refused.
   */
  private currencyFor(name: string): Currency | null {
    const used = this.currencies.slice(0, this.accounts).filter((_, at) => this.names[at] === name);
    const meant = used.length > 0 ? used : this.currencies.slice(0, this.named);
    return new Set(meant).size === 1 ? meant[0]! : null;
  }

  /** A search is faster than a map for the usual few accounts, and takes milliseconds at the limit. */
  private placeOf(name: string, currency: Currency, line?: number): number {
    const { accounts, names, currencies } = this;
    for (let place = 0; place < accounts; place += 1)
      if (names[place] === name && currencies[place] === currency) return place;
    if (hasMissingWord(name) || (!this.hasPlainNames && unseenIn(name) !== undefined))
      this.oddNames = [...this.oddNames, { name, line }];
    names[accounts] = name;
    currencies[accounts] = currency;
    this.accounts += 1;
    return accounts;
  }

  /** @param isJudged - The ledger will judge the expectations, so each gets its marks. */
  write(writer: WordWriter, isJudged: boolean): void {
    writer.word(this.accounts);
    for (let place = 0; place < this.accounts; place += 1) {
      writer.word(this.currencies[place]!.number);
      writer.text(this.names[place]!);
    }
    writer.word(this.lines);
    for (let line = 0; line < this.lines; line += 1) {
      writer.word(this.pairs[line]!);
      writeUnits(writer, this.units[line]!);
    }
    writer.word(this.expectations.length);
    for (const { place, flags, marks, version, min, max } of this.expectations) {
      writer.word(place);
      writer.word(isJudged ? flags | marks : flags);
      writeInteger(writer, version, 2);
      writeInteger(writer, min, 4);
      writeInteger(writer, max, 4);
    }
  }
}
