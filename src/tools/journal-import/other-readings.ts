/**
 * Finds the entries that an earlier import made of the same rows, with other options or in a version that misread them.
 * An entry does not store how its row was written. So a *twin* is an entry that a new voucher's own text could also mean:
 * with the same memo, number and accounts, on another day that its date could be, or with its decimal mark or its sides
 * elsewhere.
 *
 * A payment that recurs has twins by chance, as the rents of 02/01 and 01/02 are. `copiesAmong` tells the two apart.
 */
import { createHash } from "node:crypto";
import { unitsOf } from "../../formats/sheets/sheets.ts";
import type { Day } from "../../protocol/books/values.ts";
import { differences, type Facts, factsOf } from "./likeness.ts";
import type { Standing } from "./standing.ts";
import { append, type EntryMaker, type ImportedEntry, labelOf, type Voucher } from "./voucher.ts";

/** What the text of a file leaves open. */
export interface Doubts {
  /** Each day of the file, with another that its text could mean. `10-17` is that day of any year. */
  otherDays(): Iterable<[read: Day, other: string]>;
  /** The powers of ten by which another reading changes the voucher's amounts: -3 for `1,200` that was read as 1200. */
  shiftsOf(voucher: Voucher): number[];
  /** Words give its sides. */
  readonly hasOpenSides: boolean;
}

/** The imported entries that no voucher of the file accounts for. */
export interface Unclaimed {
  /** The dates of the first and the last imported entry. */
  readonly from: Day;
  readonly through: Day;
  between(from: Day, through: Day): AsyncIterable<Standing>;
}

export interface Twin {
  readonly voucher: Voucher;
  readonly key: string;
  readonly date: Day;
  readonly toReverse: string | undefined;
  /** See `differences`. */
  readonly difference: string;
  readonly isReversed: boolean;
  readonly id: number;
  /** Chance hardly explains it: it has another decimal mark, or lies whole months ahead of its voucher. */
  readonly isSure: boolean;
}

/** What every reading of a row has in common. It is a number, because a million may be in memory. */
function idOf({ memo = "", tags = {}, lines }: ImportedEntry): number {
  const sums = new Map<string, bigint>();
  for (const { debit, credit, amount } of lines)
    for (const name of [debit, credit]) sums.set(name, (sums.get(name) ?? 0n) + unitsOf(amount));
  const digits = [...sums].map((sum) => String(sum).replace(/0+$/, "")).sort();
  const text = [memo, labelOf(tags), ...digits].join("\n");
  return createHash("sha256").update(text).digest().readUIntLE(0, 6);
}

const sizeOf = ({ figures }: Facts): number => Math.max(...figures.split(",").map(Number));

const monthOf = (day: Day): string => day.slice(0, 7);

function lastDayOf(month: string): Day {
  const [year, number] = month.split("-").map(Number);
  return new Date(Date.UTC(year!, number!, 0)).toISOString().slice(0, 10);
}

export class OtherReadings {
  private readonly byDay = new Map<Day, Voucher[]>();
  /** For each day that has been asked for, its vouchers that have no unreversed twin yet. */
  private readonly indexes = new Map<Day, Map<number, Voucher[]>>();

  /** @param fresh - The vouchers that are not booked. */
  constructor(
    private readonly fresh: readonly Voucher[],
    private readonly doubts: Doubts,
    private readonly maker: EntryMaker,
    private readonly book: Unclaimed,
  ) {
    for (const voucher of fresh) append(this.byDay, voucher.date, voucher);
  }

  /**
   * The entries to reverse before the file is booked. A voucher has at most one.
   * @param isStrict - Twins that chance would explain count too.
   */
  async find(isStrict: boolean): Promise<Twin[]> {
    const meant = this.daysMeant();
    const months = new Map<string, Day[]>();
    for (const day of [...meant.keys()].sort()) append(months, monthOf(day), day);
    const twins: Twin[] = [];
    for (const days of months.values()) {
      for await (const entry of this.book.between(days[0]!, days.at(-1)!)) {
        const twin = this.twinOf(entry, meant.get(entry.date) ?? []);
        if (twin !== undefined) twins.push(twin);
      }
    }
    return (isStrict ? twins : await this.copiesAmong(twins)).filter(
      ({ isReversed }) => !isReversed,
    );
  }

  /**
   * Chance makes a few twins among many other vouchers and entries. A misread file makes most of the new vouchers, or if
   * it has grown since, several entries that are most of those in their months. Reversed twins count, so that reversing
   * some hides no others.
   */
  private async copiesAmong(all: Twin[]): Promise<Twin[]> {
    // Any payment that recurs may give a file of one day all its twins.
    if (all.length >= this.fresh.length && this.byDay.size > 1) return all;
    const keys = new Set(all.map(({ key }) => key));
    const recurring = new Set<string>();
    let neighbors = 0;
    for (const month of new Set(all.map(({ date }) => monthOf(date)))) {
      for await (const entry of this.book.between(`${month}-01`, lastDayOf(month))) {
        if (keys.has(entry.key) || entry.state === "reversed") continue;
        neighbors += 1;
        // Its day and month cannot be exchanged, so it proves that an equal payment recurs within the month.
        if (entry.date > `${month}-12`) recurring.add(month + idOf(entry));
      }
    }
    const twins = all.filter(
      ({ date, voucher, id }) => date === voucher.date || !recurring.has(monthOf(date) + id),
    );
    const isMost = twins.length > Math.min(this.fresh.length / 2, Math.max(1, neighbors));
    return isMost || twins.some(({ isSure }) => isSure) ? twins : [];
  }

  /** For each day on which a twin may be, the days of its vouchers. */
  private daysMeant(): Map<Day, Day[]> {
    const { doubts, book } = this;
    const meant = new Map<Day, Day[]>();
    const add = (day: Day, read: Day): void => {
      if (day >= book.from && day <= book.through && !meant.get(day)?.includes(read))
        append(meant, day, read);
    };
    for (const [day, vouchers] of this.byDay)
      if (doubts.hasOpenSides || vouchers.some((each) => doubts.shiftsOf(each).length > 0))
        add(day, day);
    const [first, last] = [Number.parseInt(book.from, 10), Number.parseInt(book.through, 10)];
    for (const [read, other] of doubts.otherDays()) {
      if (!this.byDay.has(read)) continue;
      const days =
        other.length > 5
          ? [other]
          : Array.from({ length: last - first + 1 }, (_, at) => `${first + at}-${other}`);
      for (const day of days) if (day !== read && day <= lastDayOf(monthOf(day))) add(day, read);
    }
    return meant;
  }

  private twinOf(entry: Standing, days: readonly Day[]): Twin | undefined {
    if (days.length === 0) return undefined;
    const { key, date, toReverse } = entry;
    const [id, isReversed] = [idOf(entry), entry.state === "reversed"];
    for (const day of days) {
      const equal = this.indexOf(day).get(id) ?? [];
      const voucher = equal.at(-1);
      if (voucher === undefined) continue;
      const [old, written] = [factsOf(entry), factsOf(this.maker.entryOf(voucher))];
      if (!this.mayMean(voucher, written, old)) continue;
      if (!isReversed) equal.pop();
      const isSure =
        old.figures !== written.figures || (date > day && date.slice(8) === day.slice(8));
      const difference = differences(old, written);
      return { voucher, key, date, toReverse, difference, isReversed, id, isSure };
    }
    return undefined;
  }

  private mayMean(voucher: Voucher, written: Facts, old: Facts): boolean {
    const shift = Math.round(Math.log10(sizeOf(old) / sizeOf(written)));
    if (old.figures !== written.figures && !this.doubts.shiftsOf(voucher).includes(shift))
      return false;
    return old.accounts === written.accounts || this.doubts.hasOpenSides;
  }

  private indexOf(day: Day): Map<number, Voucher[]> {
    let index = this.indexes.get(day);
    if (index === undefined) {
      index = new Map();
      for (const voucher of this.byDay.get(day)!.toReversed())
        append(index, idOf(this.maker.entryOf(voucher)), voucher);
      this.indexes.set(day, index);
    }
    return index;
  }
}
