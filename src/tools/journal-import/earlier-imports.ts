/**
 * Finds the vouchers that the book has already. Most are found by their key. A corrected voucher has a new key, so any
 * imported entry that the file lacks may be an earlier version of a new voucher. One rule covers that: the import stops
 * if such an entry lies within the file's dates, or resembles a new voucher. The user then reverses the entry, or says
 * that the vouchers are new.
 *
 * Invariant: a voucher counts as booked only if an entry has its date, accounts and amounts. Resemblance only refuses.
 */
import type { Books } from "../../books/types.ts";
import { shown } from "../../formats/tables/table.ts";
import { dayMs } from "../../formats/zones.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import type { Day, Entry, Line } from "../../protocol/books/values.ts";
import { type JournalFile, percentDecoded } from "./journal-file.ts";
import { daysBetween, differences, type Facts, factsOf } from "./likeness.ts";
import { Lookalikes, triesMax } from "./lookalikes.ts";
import { OtherReadings } from "./other-readings.ts";
import type { Journal } from "./read-journal.ts";
import { type Standing, standingOf } from "./standing.ts";
import { batchesOf, type EntryMaker, linesText, type Voucher } from "./voucher.ts";

type Keyed = Pick<Standing, "key" | "date" | "toReverse">;

/** An imported entry within the file's dates that no voucher of the file has the key of. */
type Unmatched = Facts & Keyed & { readonly isReversed: boolean };

type Fields = readonly (keyof Facts)[];

/** A corrected date is looked for this far outside the file's dates. */
const searchDays = 366;

const sameMoney: Fields = ["date", "accounts", "amounts"];
/** What a correction may leave the same, the best evidence first. It only chooses the row that a message names. */
const afterCorrection: readonly Fields[] = [
  ["number"],
  [...sameMoney, "memo"],
  sameMoney,
  ["date", "figures", "memo"],
  ["date", "accounts", "memo"],
  ["accounts", "amounts", "memo"],
  ["date", "figures"],
  ["date", "accounts"],
];

function shifted(day: Day, days: number): Day | undefined {
  const result = new Date(Date.parse(day) + days * dayMs).toISOString().slice(0, 10);
  // Beyond the ledger's calendar, the period is open.
  return result < "1500" || result > "2200" ? undefined : result;
}

const textsOf = ({ tags = {}, lines }: Pick<Entry, "tags" | "lines">): string =>
  [...Object.entries(tags).map(String), ...lines.flatMap(({ memo }) => memo ?? [])]
    .sort()
    .join("\n");

const isImported = ({ key, reverses, lines }: Entry): boolean =>
  key.startsWith("csv-") && reverses === undefined && lines.length > 0;

const isStanding = (entry: Standing): boolean => isImported(entry) && entry.state !== "reversed";

const keyedFactsOf = (entry: Standing): Facts & Keyed => ({
  ...factsOf(entry),
  key: entry.key,
  toReverse: entry.toReverse,
});

export class EarlierImports {
  /** Rows that are booked. */
  existing = 0;
  readonly booked = new Set<Voucher>();
  private readonly refused = new Set<Voucher>();
  /** The keys of the entries that a refusal names. */
  private readonly named = new Set<string>();
  private readonly unmatched = new Set<Unmatched>();
  private readonly facts = new Map<Voucher, Facts>();
  /** How many vouchers of an export have been taken for an entry, or for its equal lines. */
  private readonly claims = new Map<string, number>();
  private readonly from: Day;
  private readonly through: Day;

  /** @param journal - It has vouchers, with keys, and gets the problems and notices. */
  constructor(
    private readonly books: Books,
    private readonly file: JournalFile,
    private readonly journal: Journal,
    private readonly maker: EntryMaker,
    private readonly bookSimilar: boolean,
  ) {
    this.from = journal.vouchers[0]!.date;
    this.through = journal.vouchers.at(-1)!.date;
  }

  /** The vouchers that are neither booked nor refused. */
  get fresh(): Voucher[] {
    return this.journal.vouchers.filter((voucher) => this.isFresh(voucher));
  }

  private isFresh(voucher: Voucher): boolean {
    return !this.booked.has(voucher) && !this.refused.has(voucher);
  }

  /** Returns the keys of unreversed entries of this source, within the file's dates, that the file lacks. */
  async find(onShare: (share: number) => void): Promise<string[]> {
    if ((await this.books.entries().page({ limit: 1 })).items.length === 0) return [];
    const report = (): void => onShare(this.booked.size / this.journal.vouchers.length);
    await this.matchKeys(report);
    await this.matchExported(report);
    this.matchEqual();
    for (const old of this.unmatched) if (old.isReversed) this.unmatched.delete(old);
    const absent = [...this.unmatched].map(({ key }) => key);
    if (this.bookSimilar || this.fresh.length === 0) return absent;
    await this.refuseOtherReadings();
    for (const fields of afterCorrection)
      this.match(fields, (voucher, written, old) => this.refuseAsVersion(voucher, written, old));
    await this.refuseMoved();
    this.refuseBesideAbsent();
    return absent;
  }

  private async *imported(
    from: Day | undefined,
    through: Day | undefined,
    order?: "newest",
  ): AsyncIterable<Standing> {
    const tags = { import: this.maker.source };
    for await (const entry of this.books.entries({ from, through, order, tags }))
      yield standingOf(this.books, entry);
  }

  /** Both lists go by date, so only one day's keys are indexed at a time. */
  private async matchKeys(report: () => void): Promise<void> {
    const { vouchers } = this.journal;
    const ofDay = new Map<string, Voucher>();
    let day = "";
    let at = 0;
    for await (const entry of this.imported(this.from, shifted(this.through, 0))) {
      if (entry.date !== day) {
        day = entry.date;
        ofDay.clear();
        for (; at < vouchers.length && vouchers[at]!.date <= day; at += 1)
          ofDay.set(vouchers[at]!.key, vouchers[at]!);
        report();
      }
      const voucher = ofDay.get(entry.key);
      if (voucher !== undefined) this.compareTexts(voucher, entry);
      else if (isImported(entry))
        this.unmatched.add({ ...keyedFactsOf(entry), isReversed: entry.state === "reversed" });
    }
  }

  private compareTexts(voucher: Voucher, entry: Entry): void {
    const { key, state, memo = "" } = entry;
    this.accept(voucher, key, state);
    const written = this.maker.entryOf(voucher);
    if (memo === written.memo && textsOf(entry) === textsOf(written)) return;
    const what = memo === written.memo ? "other tags or memos of lines" : `the memo ${shown(memo)}`;
    const message = `it was imported as ${key} with ${what}; the entry stays as it is.`;
    this.journal.notices.push({ line: voucher.line, code: "text_changed", message });
  }

  private accept(voucher: Voucher, key: string, state: Entry["state"]): void {
    this.booked.add(voucher);
    this.existing += voucher.rows;
    if (state === "posted") return;
    const message = `its entry ${key} has been ${state.replace("_", " ")}, and is not booked again; if it was right after all, take back the reversal with 'pacioli books reverse'.`;
    this.journal.notices.push({ line: voucher.line, code: "reversed", message });
  }

  private refuse(
    voucher: Voucher,
    message: string,
    code: "changed" | "memo_changed" = "changed",
  ): void {
    this.refused.add(voucher);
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
    if (found.size === 0 || this.file.by.key === undefined || this.bookSimilar) return;
    // A spreadsheet may have turned the key 007 into 7.
    for (const voucher of named.filter((each) => this.isFresh(each))) {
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
    else if (entry.state !== "reversed" && !this.bookSimilar)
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
    else if (!this.bookSimilar)
      this.refuse(
        voucher,
        `the file has it more often than the entry ${shown(key)} does; delete the copy, or add --book-similar if it is new.`,
      );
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
      if (fields.includes("number") && old.number === "") continue;
      const id = idOf(old);
      if (index.has(id)) index.get(id)!.push(old);
      else index.set(id, [old]);
    }
    for (const voucher of index.size === 0 ? [] : this.fresh) {
      const written = this.facts.get(voucher) ?? factsOf(this.maker.entryOf(voucher));
      this.facts.set(voucher, written);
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
      return true;
    };
    this.match([...sameMoney, "memo", "label"], take);
    this.match([...sameMoney, "memo"], take);
    this.match(sameMoney, take);
  }

  /** It comes before the looser comparisons, which could name another entry than the one that was misread. */
  private async refuseOtherReadings(): Promise<void> {
    const tags = { import: this.maker.source };
    const [first] = (await this.books.entries({ tags }).page({ limit: 1 })).items;
    const [last] = (await this.books.entries({ tags, order: "newest" }).page({ limit: 1 })).items;
    if (first === undefined || last === undefined) return;
    const unmatched = new Map([...this.unmatched].map((old) => [old.key, old]));
    const twins = await new OtherReadings(this.fresh, this.journal.doubts, this.maker, {
      from: first.date,
      through: last.date,
      between: (from, through) => this.unclaimed(from, through, unmatched),
    }).find();
    for (const twin of twins) {
      this.refuse(
        twin.voucher,
        `it may have been imported as ${twin.key} with ${twin.difference}, by another reading of the file; check that entry against its receipt or bank statement, and only if no such payment took place, run '${reverseCommand(twin)}' first. Otherwise repeat the earlier options, or if they are two vouchers, add --book-similar.`,
      );
      this.named.add(twin.key);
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
      if (isOutside ? isStanding(entry) : unmatched.has(entry.key)) yield entry;
    }
  }

  private refuseAsVersion(voucher: Voucher, written: Facts, old: Facts & Keyed): true {
    const onlyText = sameMoney.every((field) => old[field] === written[field]);
    const code = onlyText && old.memo !== written.memo ? "memo_changed" : "changed";
    this.refuse(voucher, resemblance(old, written), code);
    return true;
  }

  /** A corrected date may have moved a voucher from another file into this one. */
  private async refuseMoved(): Promise<void> {
    const { fresh } = this;
    if (fresh.length === 0) return;
    const isRepeat = this.existing > 0;
    const lookalikes = new Lookalikes(this.journal.vouchers, new Set(fresh), this.maker, isRepeat);
    for (const [edge, step] of [
      [this.from, -1],
      [this.through, 1],
    ] as const) {
      const start = shifted(edge, step);
      if (start === undefined) continue;
      const entries =
        step < 0 ? this.imported(undefined, start, "newest") : this.imported(start, undefined);
      // A mistyped year makes a voucher the first or last of its file. So the nearest entry counts however far away.
      let mayBeFar = isRepeat;
      for await (const entry of entries) {
        if (!mayBeFar && daysBetween(edge, entry.date) > searchDays) break;
        if (!isStanding(entry)) continue;
        mayBeFar = false;
        const voucher = this.named.has(entry.key) ? undefined : lookalikes.take(entry);
        if (voucher === undefined) continue;
        // It is most likely a payment that recurs, so it stays fresh, and the check of limits counts it.
        const message = resemblance(keyedFactsOf(entry), factsOf(this.maker.entryOf(voucher)));
        this.journal.problems.push({ line: voucher.line, code: "changed", message });
      }
    }
  }

  /** A correction may have changed everything, so any new voucher could replace an entry that the file lacks. */
  private refuseBesideAbsent(): void {
    const [old] = this.unmatched;
    const lines = this.fresh.map(({ line }) => line).sort((a, b) => a - b);
    if (old === undefined || lines.length === 0) return;
    const more =
      this.unmatched.size > 1 ? `, and ${this.unmatched.size - 1} more of its dates` : "";
    const message = `the file lacks the imported entry ${old.key} of ${old.date}${more}, so what is new in ${linesText(lines)} may be a correction; if you changed or deleted the rows of that entry, run '${reverseCommand(old)}' first. If the file only adds vouchers, add --book-similar.`;
    this.journal.problems.push({ line: lines[0]!, code: "changed", message });
  }
}

const resemblance = (old: Facts & Keyed, written: Facts): string =>
  `it may have been imported as ${old.key} with ${differences(old, written)}; if so, ${correctionAdvice(old)}`;

/** A key that a shell would interpret is left out of the command. */
const reverseCommand = ({ key, date, toReverse = key }: Keyed): string =>
  `pacioli books reverse ${/^\w[\w:.-]*$/.test(toReverse) ? toReverse : "KEY"} --date=${date}`;

const correctionAdvice = (old: Keyed): string =>
  `restore it, or to book the correction run '${reverseCommand(old)}' first. If they are two vouchers, add --book-similar.`;
