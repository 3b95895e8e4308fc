/**
 * Says which of a series of vouchers the ledger would refuse, and books none.
 *
 * The ledger judges them in dry runs, but a dry run does not see the entries before it. Only limits depend on those,
 * and they come last among the rules. So they are judged here, on running balances, as in ledger/books/rules.ts:
 * first those of the accounts, then those that their branches share, and then those that `update` has put on their branches.
 *
 * A dry run costs more than booking. So after the first vouchers, the ledger sees only those that are unusually large,
 * or have a date or an account that it has not accepted yet. That misses only a key that an undo has used up.
 */

import { channelOf } from "../../books/book.ts";
import { readSums } from "../../books/reads/shared-sums.ts";
import { signOf, signOfSide } from "../../books/reads/totals.ts";
import { readSettings } from "../../books/transport/channel.ts";
import type { Books } from "../../books/types.ts";
import { currencyOf, unitsOf } from "../../formats/sheets/sheets.ts";
import { sideOf } from "../../protocol/books/account-types.ts";
import { coversBranch } from "../../protocol/books/branch-settings.ts";
import { limitIn } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { lineageOf } from "../../protocol/books/rules.ts";
import { SharedRules } from "../../protocol/books/shared.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day } from "../../protocol/books/values.ts";
import type { FileAccount } from "./posting.ts";
import { type EntryMaker, postingsOf, type Voucher } from "./voucher.ts";

/** So many vouchers are all shown to the ledger. */
const thoroughCount = 4000;

/** Within these, an entry is within `bookLimits`, even with three bytes for each character. */
const usual = { rows: 12, memo: 1300, lineMemo: 100, tag: 100, tags: 16, units: 2n ** 100n };

/** An account or a branch with a limit. */
interface Bounded {
  readonly name: string;
  readonly currency: FileAccount["currency"];
  /** 1 if debits raise it. */
  readonly sign: bigint;
  readonly min: string | null;
  readonly max: string | null;
  available: bigint;
  /** With what holds may still add. */
  highest: bigint;
}

export function refusalOf(error: unknown): Refused {
  if (error instanceof Refused) return error;
  throw error;
}

/** Positive if the units exceed the limit, which may have more decimals than their currency. */
function excess(units: bigint, decimals: number, limit: string): bigint {
  const [whole, fraction = ""] = limit.split(".");
  return (
    units * 10n ** BigInt(bookLimits.decimals - decimals) -
    BigInt(whole + fraction.padEnd(bookLimits.decimals, "0"))
  );
}

function isUsual({ rows, memo, details, last }: Voucher): boolean {
  const { comment, number, journal, tags } = details;
  if (rows > usual.rows || memo.length + comment.length > usual.memo || tags.length > usual.tags)
    return false;
  if (number.length + journal.length > usual.tag || tags.some((tag) => tag.length > usual.tag))
    return false;
  for (let posting = last; posting !== null; posting = posting.before)
    if (posting.memo.length > usual.lineMemo || posting.units > usual.units) return false;
  return rows > 1 || last?.account !== last?.before?.account;
}

export class Rehearsal {
  private readonly accepted = new Set<FileAccount | Day>();
  private readonly bounded = new Map<FileAccount, Bounded>();
  /** By currency, space, name. Null without a limit. */
  private readonly branches = new Map<string, Promise<Bounded | null>>();
  /** The same for limits from `update`. */
  private readonly names = new Map<string, Promise<Bounded | null>>();
  /** The limited branches of each account that has some, the narrowest of each kind first. */
  private readonly sums = new Map<FileAccount, Bounded[]>();
  private shared: Promise<SharedRules> | undefined;
  private judged = 0;

  constructor(
    private readonly books: Books,
    private readonly maker: EntryMaker,
  ) {}

  /** The next vouchers of the series. Null for each that would be booked. */
  async judge(batch: readonly Voucher[]): Promise<(Refused | null)[]> {
    const answers = new Map<Voucher, Refused | "new" | "replayed">();
    const askAll = (vouchers: readonly Voucher[]) =>
      Promise.all(
        vouchers.map(async (voucher) =>
          answers.set(voucher, await this.ask(voucher).catch(refusalOf)),
        ),
      );
    const asked = new Set<FileAccount | Day>();
    const bringsNews = (voucher: Voucher): boolean => {
      const { size } = asked;
      for (const each of this.untried(voucher)) asked.add(each);
      return asked.size > size || !isUsual(voucher);
    };
    await askAll(this.judged < thoroughCount ? batch : batch.filter(bringsNews));
    await askAll(
      batch.filter((voucher) => this.untried(voucher).length > 0 && !answers.has(voucher)),
    );
    this.judged += batch.length;
    return batch.map((voucher) => {
      const answer = answers.get(voucher) ?? "new";
      return answer === "new" ? this.move(voucher) : answer === "replayed" ? null : answer;
    });
  }

  private untried({ date, last }: Voucher): (FileAccount | Day)[] {
    const untried: (FileAccount | Day)[] = this.accepted.has(date) ? [] : [date];
    for (let posting = last; posting !== null; posting = posting.before)
      if (!this.accepted.has(posting.account)) untried.push(posting.account);
    return untried;
  }

  /** @throws {Refused} for anything but a limit. */
  private async ask(voucher: Voucher): Promise<"new" | "replayed"> {
    const entry = this.maker.entryOf(voucher);
    try {
      // Another import of the same file may be ahead of this one.
      if ((await this.books.post(voucher.key, entry, { dryRun: true })).replayed) return "replayed";
    } catch (error) {
      if (!["below_minimum", "above_maximum"].includes(refusalOf(error).code)) throw error;
    }
    // The ledger has not seen an account whose postings cancel out.
    const names = new Set(entry.lines.flatMap(({ debit, credit }) => [debit, credit]));
    if (names.size > 0) this.accepted.add(voucher.date);
    for (const { account } of postingsOf(voucher)) {
      if (this.accepted.has(account) || !names.has(account.name)) continue;
      this.accepted.add(account);
      const bounded = await this.load(account);
      if (bounded !== null) this.bounded.set(account, bounded);
      await this.loadSums(account);
    }
    return "new";
  }

  private async load(fileAccount: FileAccount): Promise<Bounded | null> {
    const { books } = this;
    const { name, currency } = fileAccount;
    const { code } = currency;
    const account = (await books.account(name))!;
    const min = limitIn(account.min, code);
    const max = limitIn(account.max, code);
    if (min === null && max === null) return null;
    const { posted, available } = await books.balance(name, code, { exact: true });
    const sign = signOf(account.type);
    let highest = unitsOf(posted);
    for await (const hold of max === null ? [] : books.entries({ account: name, state: "held" })) {
      for (const { debit, credit, amount } of hold.remaining!) {
        if ((sign > 0n ? debit : credit) === name && currencyOf(amount) === code)
          highest += unitsOf(amount);
      }
    }
    return { name, currency, sign, min, max, available: unitsOf(available), highest };
  }

  private async loadSums(account: FileAccount): Promise<void> {
    const { name, currency } = account;
    const sums: Bounded[] = [];
    this.shared ??= this.books.chart().then((chart) => new SharedRules(chart!.shared));
    const shared = await this.shared;
    for (const depth of shared.depthsOf(name)) {
      const branch = name.split(":", depth).join(":");
      const id = `${currency.code} ${branch}`;
      if (!this.branches.has(id)) this.branches.set(id, this.loadBranch(shared, branch, currency));
      const sum = await this.branches.get(id)!;
      if (sum !== null) sums.push(sum);
    }
    for (const above of lineageOf(name).reverse()) {
      const id = `${currency.code} ${above}`;
      if (!this.names.has(id)) this.names.set(id, this.loadName(above, currency));
      const sum = await this.names.get(id)!;
      if (sum !== null) sums.push(sum);
    }
    if (sums.length > 0) this.sums.set(account, sums);
  }

  private async loadName(name: string, currency: Bounded["currency"]): Promise<Bounded | null> {
    const channel = channelOf(this.books);
    const { rules } = channel.chart!;
    const rule = rules.of(name);
    if (rule === null || !rules.hasBelow(name)) return null;
    const { settings } = await readSettings(channel, name);
    const limit = (field: "min" | "max") =>
      coversBranch(settings, field) ? limitIn(settings[field], currency.code) : null;
    const [min, max] = [limit("min"), limit("max")];
    if (min === null && max === null) return null;
    const side = sideOf(rule.type);
    const { posted, available, incoming } = await this.books.balance(name, currency.code, { side });
    const figures = {
      available: unitsOf(available),
      highest: unitsOf(posted) + unitsOf(incoming!),
    };
    return { name, currency, sign: signOfSide(side), min, max, ...figures };
  }

  private async loadBranch(
    shared: SharedRules,
    name: string,
    currency: Bounded["currency"],
  ): Promise<Bounded | null> {
    const channel = channelOf(this.books);
    const side = shared.sideOf(name);
    if (side === null) return null;
    const own = (await readSettings(channel, name)).settings.shared ?? {};
    const min = shared.limitOf(name, "min", currency.code, own);
    const max = shared.limitOf(name, "max", currency.code, own);
    if (min === null && max === null) return null;
    const sum = (await readSums(channel, name)).find(
      (each) => each.currency.code === currency.code,
    );
    const { net = 0n, debitsHeld = 0n, creditsHeld = 0n } = sum ?? {};
    const [rising, falling] =
      side === "debit" ? [debitsHeld, creditsHeld] : [creditsHeld, debitsHeld];
    const sign = signOfSide(side);
    const [available, highest] = [sign * net - falling, sign * net + rising];
    return { name, currency, sign, min, max, available, highest };
  }

  private move(voucher: Voucher): Refused | null {
    if (this.bounded.size + this.sums.size === 0) return null;
    const changes = new Map<Bounded, bigint>();
    const add = (bounded: Bounded | undefined, units: bigint): void => {
      if (bounded !== undefined)
        changes.set(bounded, (changes.get(bounded) ?? 0n) + bounded.sign * units);
    };
    const postings = [...postingsOf(voucher)];
    for (const { account, units } of postings) add(this.bounded.get(account), units);
    for (const { account, units } of postings)
      for (const sum of this.sums.get(account) ?? []) add(sum, units);
    for (const [{ name, currency, min, max, available, highest }, change] of changes) {
      const { code, decimals } = currency;
      const after = (units: bigint): string => moneyText(units + change, currency);
      if (change < 0n && min !== null && excess(available + change, decimals, min) < 0n) {
        return new Refused(
          "below_minimum",
          `${name} would have ${after(available)} available, but its minimum is ${min} ${code}`,
        );
      }
      if (change > 0n && max !== null && excess(highest + change, decimals, max) > 0n) {
        return new Refused(
          "above_maximum",
          `${name} would reach ${after(highest)}, but its maximum is ${max} ${code}`,
        );
      }
    }
    for (const [bounded, change] of changes) {
      bounded.available += change;
      bounded.highest += change;
    }
    return null;
  }
}
