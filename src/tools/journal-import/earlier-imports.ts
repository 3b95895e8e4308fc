/**
 * Finds the vouchers that the book has already. Most are found by their key. A corrected voucher has a new key, so the
 * others are compared with the imported entries that the file lacks. One that resembles such an entry is refused until
 * that entry is reversed. If it could as well be a payment that recurs, it is booked with a notice, because scripts
 * import such files month by month. `refuseSimilar` refuses those too.
 *
 * Equal vouchers of two journals have one key. So a day on which the file and the book each have something that the other
 * lacks is refused too, if they also share a voucher. So is a file with new vouchers that has only a part of what an
 * earlier file had on one day.
 *
 * Nothing in the book tells an interrupted import from a file that has grown, so it gets no exemption from these rules.
 * If its own entries now make one apply, `bookSimilar` finishes it. That is advised only if its first run has seen all
 * the other entries.
 *
 * Invariant: a voucher counts as booked only if an entry has its date, accounts and amounts. Resemblance only refuses.
 */
import type { Books } from "../../books/types.ts";
import { shown } from "../../formats/tables/table.ts";
import { dayMs } from "../../formats/zones.ts";
import { isObject } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import type { Day, Entry, Line, Moment } from "../../protocol/books/values.ts";
import { type JournalFile, percentDecoded } from "./journal-file.ts";
import { differences, type Facts, factsOf } from "./likeness.ts";
import { Lookalikes } from "./lookalikes.ts";
import { OtherReadings } from "./other-readings.ts";
import type { Journal } from "./read-journal.ts";
import { type Standing, standingOf } from "./standing.ts";
import {
  append,
  batchesOf,
  type EntryMaker,
  isNumber,
  labelOf,
  linesText,
  postingsOf,
  type Voucher,
} from "./voucher.ts";

/** What to do with vouchers that may be copies, or corrections of imported entries. */
export interface SimilarRules {
  /** Books them all. */
  readonly bookSimilar?: boolean | undefined;
  /** Stops for them all, and not only where the evidence is good. */
  readonly refuseSimilar?: boolean | undefined;
}

type Keyed = Pick<Standing, "key" | "date" | "toReverse">;

/** The entries of one date that were recorded together, and so came from one file. */
interface Delivery {
  /** A voucher of this file that one of them stands for. */
  repeated?: Voucher | undefined;
}

/** An imported entry that no voucher of the file has the key of. */
interface Unmatched extends Facts {
  readonly key: string;
  readonly toReverse: string | undefined;
  readonly delivery: Delivery;
  readonly recorded: Moment;
  readonly isReversed: boolean;
  /** Within the file's dates. */
  readonly isInside: boolean;
}

type Fields = readonly (keyof Facts)[];

/** Numbers begin again each year, so further apart than this, the same number proves little. */
const nearDays = 92;
/** A corrected date is looked for this far outside the file's dates. */
const searchDays = 366;
/** Of equal candidates, so many are tried for a voucher. It keeps the work linear. */
const triesMax = 50;
/** The entries of one request are nanoseconds apart, and those of two imports are milliseconds apart or more. */
const togetherNs = 100_000n;

const sameMoney: Fields = ["date", "accounts", "amounts"];
const allButDate: Fields = ["accounts", "amounts", "memo", "label"];
const allButAmounts: Fields = ["date", "accounts", "memo"];
const allButAccounts: Fields = ["date", "figures", "memo"];
const afterTwoChanges: readonly Fields[] = [
  ["date", "accounts"],
  ["date", "figures"],
  ["date", "memo"],
  ["accounts", "memo"],
  ["accounts", "amounts"],
];

function shifted(day: Day, days: number): Day | undefined {
  const result = new Date(Date.parse(day) + days * dayMs).toISOString().slice(0, 10);
  // Beyond the ledger's calendar, the period is open.
  return result < "1500" || result > "2200" ? undefined : result;
}

const nanosecondsOf = (moment: Moment): bigint =>
  BigInt(Date.parse(`${moment.slice(0, 19)}Z`)) * 1_000_000n +
  BigInt(moment.slice(20, -1).padEnd(9, "0"));

function textsOf({ tags = {}, lines, data }: Pick<Entry, "tags" | "lines" | "data">): string {
  // At format level 4, an import stored the memos of lines as data.
  const stored = isObject(data) ? data["lineMemos"] : undefined;
  const memos: unknown[] = Array.isArray(stored) ? stored : lines.map(({ memo }) => memo);
  return [...Object.entries(tags).map(String), ...memos.filter(Boolean)].sort().join("\n");
}

const isImported = ({ key, reverses, lines }: Entry): boolean =>
  key.startsWith("csv-") && reverses === undefined && lines.length > 0;

export class EarlierImports {
  /** Rows that are booked. */
  existing = 0;
  readonly booked = new Set<Voucher>();
  private readonly settled = new Set<Voucher>();
  private readonly unmatched = new Set<Unmatched>();
  private readonly facts = new Map<Voucher, Facts>();
  /** How many vouchers of an export have been taken for an entry, or for its equal lines. */
  private readonly claims = new Map<string, number>();
  /** The date of the last voucher that is booked. */
  private bookedThrough = "";
  /** The vouchers that have the key of an entry, but other texts. */
  private readonly reworded = new Set<Voucher>();
  /** When the first entry with a voucher's key was recorded. */
  private firstBookedNs: bigint | undefined;
  /** When the last of the compared entries outside the file's dates was recorded. */
  private lastOutsideNs = 0n;
  private readonly from: Day;
  private readonly through: Day;

  /** @param journal - It has vouchers, with keys, and gets the problems and notices. */
  constructor(
    private readonly books: Books,
    private readonly file: JournalFile,
    private readonly journal: Journal,
    private readonly maker: EntryMaker,
    private readonly rules: SimilarRules,
  ) {
    this.from = journal.vouchers[0]!.date;
    this.through = journal.vouchers.at(-1)!.date;
  }

  /** The vouchers that are neither booked nor refused. */
  get fresh(): Voucher[] {
    return this.journal.vouchers.filter((voucher) => !this.settled.has(voucher));
  }

  /** The unreversed entries of this source, within the file's dates, that nothing in the file accounts for. */
  private get absent(): Unmatched[] {
    return [...this.unmatched].filter((old) => old.isInside && !old.isReversed);
  }

  /** Returns the keys of the entries that the file lacks. */
  async find(onShare: (share: number) => void): Promise<string[]> {
    if ((await this.books.entries().page({ limit: 1 })).items.length === 0) return [];
    const report = (): void => onShare(this.settled.size / this.journal.vouchers.length);
    await this.matchKeys(report);
    await this.matchExported(report);
    await this.addOutside();
    this.matchEqual();
    const absent = this.absent.map(({ key }) => key);
    if (this.rules.bookSimilar) return absent;
    // The comparisons below use up the unmatched entries.
    const lacking = this.absent;
    await this.refuseOtherReadings();
    const misread = this.journal.problems.length;
    this.refuseCorrections();
    await this.refuseMovedEnds();
    await this.findLookalikes();
    this.refuseMixedDays();
    this.adviseOnInterruption(misread, lacking);
    if (this.rules.refuseSimilar) this.refuseBesideAbsent();
    return absent;
  }

  /**
   * An interrupted run has checked the file only against the entries before its own. `bookSimilar` applies to the whole
   * file, so one later entry changes the advice of all problems from `start` on.
   */
  private adviseOnInterruption(start: number, lacking: readonly Unmatched[]): void {
    const { firstBookedNs } = this;
    const { problems } = this.journal;
    if (firstBookedNs === undefined || start === problems.length) return;
    const hasLater =
      this.lastOutsideNs > firstBookedNs ||
      lacking.some(({ recorded }) => nanosecondsOf(recorded) > firstBookedNs);
    const advice = hasLater
      ? "If you repeat an interrupted import, later imports may have booked some of the missing rows, so delete only those from the file, and then add --book-similar."
      : "If you repeat an interrupted import that had begun to book, add --book-similar.";
    for (let at = start; at < problems.length; at += 1)
      problems[at] = { ...problems[at]!, message: `${problems[at]!.message} ${advice}` };
  }

  private async *imported(
    from: Day | undefined,
    through: Day | undefined,
    order?: "newest",
  ): AsyncIterable<Standing> {
    const tags = { import: this.maker.source };
    for await (const entry of this.books.entries({ from, through, order, tags })) {
      if (entry.date < this.from || entry.date > this.through) {
        const recordedNs = nanosecondsOf(entry.recorded);
        if (recordedNs > this.lastOutsideNs) this.lastOutsideNs = recordedNs;
      }
      yield standingOf(this.books, entry);
    }
  }

  private addUnmatched(entry: Standing, isInside: boolean, delivery: Delivery = {}): void {
    const { key, state, toReverse, recorded } = entry;
    if (!isImported(entry)) return;
    const isReversed = state === "reversed";
    this.unmatched.add({
      ...factsOf(entry),
      key,
      toReverse,
      delivery,
      recorded,
      isInside,
      isReversed,
    });
  }

  /** Both lists go by date, so only one day's keys are indexed at a time. */
  private async matchKeys(report: () => void): Promise<void> {
    const { vouchers } = this.journal;
    const ofDay = new Map<string, Voucher>();
    let day = "";
    let at = 0;
    let delivery: Delivery = {};
    let previousNs = 0n;
    for await (const entry of this.imported(this.from, shifted(this.through, 0))) {
      const recordedNs = nanosecondsOf(entry.recorded);
      if (entry.date !== day || recordedNs - previousNs > togetherNs) delivery = {};
      previousNs = recordedNs;
      if (entry.date !== day) {
        day = entry.date;
        ofDay.clear();
        for (; at < vouchers.length && vouchers[at]!.date <= day; at += 1)
          ofDay.set(vouchers[at]!.key, vouchers[at]!);
        report();
      }
      const voucher = ofDay.get(entry.key);
      delivery.repeated ??= voucher;
      if (voucher !== undefined) {
        if (this.firstBookedNs === undefined || recordedNs < this.firstBookedNs)
          this.firstBookedNs = recordedNs;
        this.compareTexts(voucher, entry);
        continue;
      }
      // The second of two equal vouchers came from a file that had the first too, whenever that was booked.
      const first = ofDay.get(entry.key.replace(/\d+$/, "1"));
      this.addUnmatched(entry, true, first === undefined ? delivery : { repeated: first });
    }
  }

  private compareTexts(voucher: Voucher, entry: Entry): void {
    const { key, state, memo = "" } = entry;
    this.accept(voucher, key, state);
    const written = this.maker.entryOf(voucher);
    if (memo === written.memo && textsOf(entry) === textsOf(written)) return;
    this.reworded.add(voucher);
    const what = memo === written.memo ? "other tags or memos of lines" : `the memo ${shown(memo)}`;
    const message = `it was imported as ${key} with ${what}; the entry stays as it is.`;
    this.journal.notices.push({ line: voucher.line, code: "text_changed", message });
  }

  private accept(voucher: Voucher, key: string, state: Entry["state"]): void {
    this.settled.add(voucher);
    this.booked.add(voucher);
    this.existing += voucher.rows;
    if (voucher.date > this.bookedThrough) this.bookedThrough = voucher.date;
    if (state === "posted") return;
    const message = `its entry ${key} has been ${state.replace("_", " ")}, and is not booked again; if it was right after all, take back the reversal with 'pacioli books reverse'.`;
    this.journal.notices.push({ line: voucher.line, code: "reversed", message });
  }

  private refuse(
    voucher: Voucher,
    message: string,
    code: "changed" | "memo_changed" = "changed",
  ): void {
    this.settled.add(voucher);
    this.journal.problems.push({ line: voucher.line, code, message });
  }

  /** An export of ours names the keys of its entries, whether they were imported or posted. */
  private async matchExported(report: () => void): Promise<void> {
    const named = this.fresh.filter(
      ({ details: { ownKey } }) =>
        ownKey !== "" && Buffer.byteLength(ownKey) <= bookLimits.keyBytes,
    );
    const found = new Set<string>();
    for (const batch of batchesOf(named)) {
      const keys = [...new Set(batch.map(({ details }) => details.ownKey))];
      const entries = new Map(
        await Promise.all(
          keys.map(async (key) => {
            const entry = await this.books.entry(key);
            return [key, entry && (await standingOf(this.books, entry))] as const;
          }),
        ),
      );
      for (const voucher of batch) {
        const entry = entries.get(voucher.details.ownKey);
        if (entry === undefined) continue;
        found.add(entry.key);
        this.compareExported(voucher, entry);
      }
      report();
    }
    for (const old of this.unmatched) if (found.has(old.key)) this.unmatched.delete(old);
    if (found.size === 0 || this.file.by.key === undefined || this.rules.bookSimilar) return;
    // A spreadsheet may have turned the key 007 into 7.
    for (const voucher of named.filter((each) => !this.settled.has(each))) {
      this.refuse(
        voucher,
        `the file is an export of this book, which has no entry ${shown(voucher.details.ownKey)}; restore the key, or add --book-similar if the entry is new.`,
      );
    }
  }

  private compareExported(voucher: Voucher, entry: Standing): void {
    const written = this.maker.entryOf(voucher);
    const nameOf = this.file.by.key === undefined ? percentDecoded : String;
    const lines = written.lines.map((line) => ({
      ...line,
      debit: nameOf(line.debit),
      credit: nameOf(line.credit),
    }));
    const [row] = lines;
    const posted = entry.hold === undefined && entry.state !== "adjusted" ? entry.lines : [];
    // A row with two accounts is only one of its entry's lines.
    const isRow = ({ debit, credit, amount }: Line): boolean =>
      this.file.isPaired &&
      debit === row!.debit &&
      credit === row!.credit &&
      amount === row!.amount;
    const equalLines = posted.filter(isRow).length;
    const booked = factsOf({ ...entry, lines: equalLines > 0 ? lines : posted });
    const what = differences(booked, factsOf({ ...written, lines }), [
      "date",
      "accounts",
      "amounts",
    ]);
    if (what === "") this.claim(voucher, entry, posted.findIndex(isRow), equalLines || 1);
    else if (entry.state !== "reversed" && !this.rules.bookSimilar)
      this.refuse(
        voucher,
        `the book has it as ${entry.key} with ${what}; ${correctionAdvice(entry)}`,
      );
  }

  /** A row that was copied to write down a second payment still has the key of the first. */
  private claim(voucher: Voucher, { key, state }: Entry, line: number, available: number): void {
    const id = [line, key].join();
    const count = (this.claims.get(id) ?? 0) + 1;
    this.claims.set(id, count);
    if (count <= available) this.accept(voucher, key, state);
    else if (!this.rules.bookSimilar)
      this.refuse(
        voucher,
        `the file has it more often than the entry ${shown(key)} does; delete the copy, or add --book-similar if it is new.`,
      );
  }

  /** A corrected date may have moved a voucher from another file into this one. */
  private async addOutside(): Promise<void> {
    let labels: Set<string> | undefined;
    const numbered = this.fresh.filter(({ details }) => isNumber(details.number));
    const periods = [
      [shifted(this.from, -searchDays), shifted(this.from, -1)],
      [shifted(this.through, 1), shifted(this.through, searchDays)],
    ];
    for (const [from, through] of periods) {
      if (numbered.length === 0 || (from ?? through) === undefined) continue;
      for await (const entry of this.imported(from, through)) {
        labels ??= new Set(
          numbered.map(({ details }) =>
            labelOf({ journal: details.journal, voucher: details.number }),
          ),
        );
        if (labels.has(labelOf(entry.tags!))) this.addUnmatched(entry, false);
      }
    }
  }

  private factsOf(voucher: Voucher): Facts {
    const facts = this.facts.get(voucher) ?? factsOf(this.maker.entryOf(voucher));
    this.facts.set(voucher, facts);
    return facts;
  }

  /** Offers each fresh voucher the unmatched entries with the same fields, until `take` uses one up. */
  private match(
    fields: Fields,
    take: (voucher: Voucher, written: Facts, old: Unmatched) => boolean,
  ): void {
    if (this.unmatched.size === 0) return;
    const idOf = (facts: Facts): string => fields.map((field) => facts[field]).join("\n");
    const index = new Map<string, Unmatched[]>();
    for (const old of this.unmatched) {
      if (fields.includes("number") ? old.number === "" : !old.isInside) continue;
      const id = idOf(old);
      if (index.has(id)) index.get(id)!.push(old);
      else index.set(id, [old]);
    }
    for (const voucher of index.size === 0 ? [] : this.fresh) {
      const written = this.factsOf(voucher);
      const equal = index.get(idOf(written)) ?? [];
      const old = equal.slice(-triesMax).findLast((each) => take(voucher, written, each));
      if (old === undefined) continue;
      equal.splice(equal.lastIndexOf(old), 1);
      this.unmatched.delete(old);
    }
  }

  /** The same voucher has another key in another layout, or if an earlier import has skipped one of its columns. */
  private matchEqual(): void {
    const take = (voucher: Voucher, written: Facts, old: Unmatched): boolean => {
      const hasMemo =
        [written.memo, voucher.memo].includes(old.memo) ||
        (old.memo === "" && this.file.hasNewMemo);
      if (!hasMemo || (old.label !== "" && old.label !== written.label)) return false;
      this.accept(voucher, old.key, old.isReversed ? "reversed" : "posted");
      old.delivery.repeated ??= voucher;
      return true;
    };
    this.match([...sameMoney, "memo", "label"], take);
    this.match([...sameMoney, "memo"], take);
    this.match(sameMoney, take);
  }

  /** It comes before the looser comparisons, which could name another entry than the one that was misread. */
  private async refuseOtherReadings(): Promise<void> {
    const { fresh } = this;
    if (fresh.length === 0) return;
    const tags = { import: this.maker.source };
    const [first] = (await this.books.entries({ tags }).page({ limit: 1 })).items;
    const [last] = (await this.books.entries({ tags, order: "newest" }).page({ limit: 1 })).items;
    if (first === undefined || last === undefined) return;
    const unmatched = new Map([...this.unmatched].map((old) => [old.key, old]));
    const twins = await new OtherReadings(fresh, this.journal.doubts, this.maker, {
      from: first.date,
      through: last.date,
      between: (from, through) => this.unclaimed(from, through, unmatched),
    }).find(this.rules.refuseSimilar ?? false);
    for (const twin of twins) {
      this.refuse(
        twin.voucher,
        `it may have been imported as ${twin.key} with ${twin.difference}, by another reading of the file; check that entry against its receipt or bank statement, and only if no such payment took place, run '${reverseCommand(twin)}' first. Otherwise repeat the earlier options, or if they are two vouchers, add --book-similar.`,
      );
      if (unmatched.has(twin.key)) this.unmatched.delete(unmatched.get(twin.key)!);
    }
  }

  private async *unclaimed(
    from: Day,
    through: Day,
    unmatched: ReadonlyMap<string, Unmatched>,
  ): AsyncIterable<Standing> {
    for await (const entry of this.imported(from, through)) {
      const isOutside = entry.date < this.from || entry.date > this.through;
      if (isOutside ? isImported(entry) : unmatched.has(entry.key)) yield entry;
    }
  }

  private refuseCorrections(): void {
    for (const old of this.unmatched) if (old.isReversed) this.unmatched.delete(old);
    const refuseIf = (
      fields: Fields,
      isSimilar: (written: Facts, old: Unmatched) => boolean,
    ): void =>
      this.match(fields, (voucher, written, old) => {
        if (!isSimilar(written, old)) return false;
        const onlyText = sameMoney.every((field) => old[field] === written[field]);
        this.refuse(
          voucher,
          resemblance(old, written),
          onlyText && old.memo !== written.memo ? "memo_changed" : "changed",
        );
        return true;
      });
    refuseIf(["number"], (written, old) => {
      const same = (["accounts", "amounts", "memo"] as const).filter(
        (field) => old[field] === written[field],
      );
      const isNear = Math.abs(Date.parse(old.date) - Date.parse(written.date)) <= nearDays * dayMs;
      // An invoice and its payment may share a number and an amount.
      return (
        old.isInside || same.length === 3 || (isNear && same.some((field) => field !== "amounts"))
      );
    });
    // A file that repeats an earlier one should have all its entries. Any other may just cover the same days.
    const isRepeat = this.existing > 0;
    const mayBeSame = ({ label, word }: Facts, old: Facts): boolean =>
      (word !== "" && word === old.word) || label === old.label || label === "" || old.label === "";
    // All vouchers may have been renumbered.
    refuseIf([...sameMoney, "memo"], () => true);
    refuseIf(sameMoney, (written, old) => isRepeat || mayBeSame(written, old));
    const tests: Fields[] = [["date", "accounts", "figures"], allButAmounts, allButAccounts];
    if (isRepeat || !this.file.isPaired) tests.push(["accounts", "amounts", "memo"]);
    if (isRepeat && !this.file.isPaired) tests.push(...afterTwoChanges);
    for (const fields of tests) refuseIf(fields, mayBeSame);
    // A correction may get a new number or reference. This comes last, so that a closer entry is named first.
    for (const fields of [allButAmounts, allButAccounts])
      refuseIf(fields, ({ party }, old) => party === old.party || party === "" || old.party === "");
  }

  /**
   * On such a day, a new voucher may replace the lacking entry, or a booked one may be another journal's equal sale.
   * If all new vouchers have other dates, the lacking entry counts only if it came with a repeated one. Otherwise a
   * late row of another file would stop every longer version of this one.
   */
  private refuseMixedDays(): void {
    const lacking = new Map<Day, Unmatched[]>();
    for (const old of this.absent) append(lacking, old.date, old);
    if (lacking.size === 0) return;
    const byDay = new Map<Day, Voucher[]>();
    for (const voucher of this.journal.vouchers)
      if (lacking.has(voucher.date)) append(byDay, voucher.date, voucher);
    const hasNew = this.settled.size < this.journal.vouchers.length;
    for (const [day, vouchers] of byDay) {
      const booked = vouchers.find((each) => this.booked.has(each));
      if (booked === undefined) continue;
      const olds = lacking.get(day)!;
      const more = olds.length > 1 ? ` (and ${olds.length - 1} more, which --json lists)` : "";
      const stop = (line: number, facts: string, old: Unmatched): void => {
        const message = `on ${day}, the file ${facts}; if it is a separate journal that was never imported, add --source=NAME, if it corrects or deletes that entry, run '${reverseCommand(old)}' first, or if it continues the same journal, add --book-similar.`;
        this.journal.problems.push({ line, code: "mixed_day", message });
      };
      const lines = vouchers
        .filter((each) => !this.settled.has(each) || this.reworded.has(each))
        .map(({ line }) => line);
      const parted = olds.find(({ delivery }) => delivery.repeated !== undefined);
      if (lines.length > 0) {
        const facts = `repeats an imported entry in line ${booked.line}, lacks ${olds[0]!.key}${more}, and has something new or changed in ${linesText(lines)}`;
        stop(lines[0]!, facts, olds[0]!);
      } else if (hasNew && parted !== undefined) {
        const { line } = parted.delivery.repeated!;
        const facts = `repeats an imported entry in line ${line}, but lacks ${parted.key}${more}, although one earlier file had both`;
        stop(line, facts, parted);
      }
    }
  }

  /** A correction may have changed everything, so any new voucher could replace an entry that the file lacks. */
  private refuseBesideAbsent(): void {
    const [old, ...others] = this.absent;
    const lines = this.fresh.map(({ line }) => line).sort((a, b) => a - b);
    if (old === undefined || lines.length === 0) return;
    const more = others.length > 0 ? `, and ${others.length} more of its dates` : "";
    const message = `the file lacks the imported entry ${old.key} of ${old.date}${more}, so what is new in ${linesText(lines)} may be a correction; if you changed or deleted the rows of that entry, run '${reverseCommand(old)}' first. If the file only adds vouchers, add --book-similar.`;
    this.journal.problems.push({ line: lines[0]!, code: "changed", message });
  }

  /**
   * A mistyped date often makes a voucher the first or last of its file. The corrected file then has fewer days, and
   * the entry is the nearest one outside them, however far away.
   */
  private async refuseMovedEnds(): Promise<void> {
    if (this.existing === 0 || this.settled.size === this.journal.vouchers.length) return;
    const before = shifted(this.from, -1);
    const after = shifted(this.through, 1);
    if (before !== undefined) await this.refuseMoved(this.imported(undefined, before, "newest"));
    if (after !== undefined) await this.refuseMoved(this.imported(after, undefined));
  }

  private async refuseMoved(nearestFirst: AsyncIterable<Standing>): Promise<void> {
    for await (const entry of nearestFirst) {
      if (!isImported(entry) || entry.state === "reversed") continue;
      const old = { ...factsOf(entry), key: entry.key, toReverse: entry.toReverse };
      const twins = this.journal.vouchers.filter((voucher) => this.differsOnlyInDate(voucher, old));
      const fresh = twins.filter((voucher) => !this.settled.has(voucher));
      // A recurring payment goes on after the booked ones, in an overlapping file or after an interruption.
      const recurs = (old.date < this.from ? twins : fresh).length > 1;
      const moved = fresh.find(({ date }) => !recurs || date < this.bookedThrough);
      if (moved !== undefined) this.refuse(moved, resemblance(old, { ...old, date: moved.date }));
      return;
    }
  }

  /**
   * Without a number, a voucher with a corrected date looks like a payment that recurs. A file that repeats an earlier
   * one has better evidence. It is refused unless the payment recurs within it, or is added after the booked vouchers
   * while other entries lie between its lookalike and the file. The rest is booked, with a notice that names the entry.
   */
  private async findLookalikes(): Promise<void> {
    const unnumbered = this.journal.vouchers.filter(({ details }) => !isNumber(details.number));
    const isFresh = (voucher: Voucher): boolean => !this.settled.has(voucher);
    if (!unnumbered.some(isFresh)) return;
    const isRepeat = this.existing > 0;
    const lookalikes = new Lookalikes(unnumbered, isFresh, isRepeat);
    const periods = [
      [shifted(this.from, -searchDays), shifted(this.from, -1), "newest"],
      [shifted(this.through, 1), shifted(this.through, searchDays), undefined],
    ] as const;
    for (const [from, through, order] of periods) {
      if ((from ?? through) === undefined) continue;
      let passed = 0;
      for await (const entry of this.imported(from, through, order)) {
        if (!isImported(entry) || entry.state === "reversed") continue;
        passed += 1;
        const found = lookalikes.take(entry);
        if (found === undefined) continue;
        const { voucher, recurs } = found;
        const old = { ...factsOf(entry), key: entry.key, toReverse: entry.toReverse };
        const written = factsOf(this.maker.entryOf(voucher));
        const isAdded = voucher.date >= this.bookedThrough && entry.date < this.from;
        if (isRepeat && !recurs && (!isAdded || passed === 1)) {
          this.refuse(voucher, resemblance(old, written));
          continue;
        }
        if (this.rules.refuseSimilar) {
          // It is most likely a payment that recurs, so it stays fresh, and the check of limits counts it.
          const message = resemblance(old, written);
          this.journal.problems.push({ line: voucher.line, code: "changed", message });
          continue;
        }
        const message = `it resembles ${entry.key}, which has ${differences(old, written)}; if it corrects that entry, take the entry back with '${reverseCommand(entry)}'.`;
        this.journal.notices.push({ line: voucher.line, code: "similar", message });
      }
    }
  }

  private differsOnlyInDate(voucher: Voucher, old: Facts): boolean {
    // These two tests spare most vouchers the cost of an entry.
    if (!old.memo.startsWith(voucher.memo)) return false;
    if (!postingsOf(voucher).some(({ account }) => old.accounts.startsWith(account.name)))
      return false;
    const written = factsOf(this.maker.entryOf(voucher));
    return allButDate.every((field) => old[field] === written[field]);
  }
}

const resemblance = (old: Facts & Keyed, written: Facts): string =>
  `it may have been imported as ${old.key} with ${differences(old, written)}; if so, ${correctionAdvice(old, "If the file is a separate journal that was never imported, add --source=NAME. If")}`;

/** A key that a shell would interpret is left out of the command. */
const reverseCommand = ({ key, date, toReverse = key }: Keyed): string =>
  `pacioli books reverse ${/^\w[\w:.-]*$/.test(toReverse) ? toReverse : "KEY"} --date=${date}`;

const correctionAdvice = (old: Keyed, otherwise = "If"): string =>
  `restore it, or to book the correction run '${reverseCommand(old)}' first. ${otherwise} they are two vouchers of one journal, add --book-similar.`;
