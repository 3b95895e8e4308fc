/**
 * Reads a journal's file into balanced vouchers, by date and then in the file's order. It does not ask the ledger.
 *
 * Most files are read once. Only if a date or an amount needs later rows to settle its meaning is there a second pass.
 */

import { dateReader, otherDaysOf, WrittenDates } from "../../formats/columns/file-dates.ts";
import { AmountReader, ifReadable, type ValueRules } from "../../formats/columns/journal-values.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day } from "../../protocol/books/values.ts";
import { CurrencyDoubts } from "./currency-doubts.ts";
import { Grouping, voucherRowsMax } from "./grouping.ts";
import type { JournalFile } from "./journal-file.ts";
import type { Doubts } from "./other-readings.ts";
import { pairUp } from "./pairing.ts";
import type { FileCurrency, Posting } from "./posting.ts";
import { RowAmounts } from "./row-amounts.ts";
import { type Notice, type Problem, placeOf, postingsOf, type Voucher } from "./voucher.ts";

export interface Journal {
  /** Without totals and notes. */
  readonly rows: number;
  readonly vouchers: readonly Voucher[];
  readonly currencies: readonly FileCurrency[];
  readonly problems: Problem[];
  readonly notices: Notice[];
  readonly doubts: Doubts;
  readonly currencyDoubts: CurrencyDoubts;
}

export interface ReadRules extends ValueRules {
  readonly skipUnknownColumns?: boolean | undefined;
}

async function group(
  file: JournalFile,
  chart: Chart,
  rules: ReadRules,
  onShare: (share: number) => void,
): Promise<{ grouping: Grouping } & Pick<Journal, "doubts" | "currencyDoubts">> {
  file.words.refuseUnknownCurrencies(chart.currencies);
  const amounts = new AmountReader(chart, { ...rules, positive: "debit" });
  const observe = amounts.observe.bind(amounts);
  const start = (dateOf: (text: string) => Day): [Grouping, CurrencyDoubts] => {
    const found = new CurrencyDoubts(file, amounts, chart, rules.currency);
    return [new Grouping(file, chart, dateOf, new RowAmounts(file, amounts, found)), found];
  };
  const dates = new WrittenDates();
  let [grouping, currencyDoubts] = start(dateReader([], chart, rules));
  await file.read((row) => {
    if (row.date !== "" && (row.account !== "" || row.debit !== "" || file.isDate(row.date)))
      dates.add(row.date);
    file.eachAmount(row, observe);
    if (grouping.problems.length === 0) grouping.add(row);
  }, onShare);
  file.refuseSpareColumns(rules.skipUnknownColumns ?? false);
  const dateOf = dateReader(dates.inOrder, chart, rules);
  const datesAgree = [...dates.distinct].every(
    (date) => !file.isDate(date) || ifReadable(() => dateOf(date)),
  );
  if (grouping.problems.length > 0 || !datesAgree || amounts.isInconsistent) {
    [grouping, currencyDoubts] = start(dateOf);
    await file.read((row) => grouping.add(row), onShare);
  }
  const doubts: Doubts = {
    otherDays: () => otherDaysOf(dates.distinct, dateOf, chart, rules),
    shiftsOf: (voucher) =>
      postingsOf(voucher).flatMap(
        ({ units, account }) =>
          amounts.shiftOf(units) ??
          // A word takes the dot of `Rs.500` with it, before the amount is read.
          file.words.shiftOf(Number(units) / 10 ** account.currency.decimals) ??
          [],
      ),
    hasOpenSides: !file.words.isEmpty || file.by.side !== undefined,
  };
  return { grouping, doubts, currencyDoubts };
}

function imbalanceOf(postings: readonly Posting[]): string | null {
  const { currency } = postings[0]!.account;
  const isPlain = postings.every(({ account }) => account.currency === currency);
  if (isPlain && postings.reduce((sum, { units }) => sum + units, 0n) === 0n) return null;
  const sums = new Map<FileCurrency, bigint>();
  for (const { account, units } of postings)
    sums.set(account.currency, (sums.get(account.currency) ?? 0n) + units);
  const open = [...sums]
    .filter(([, units]) => units !== 0n)
    .map(([each, units]) => moneyText(units, each));
  if (open.length === 0) return null;
  const advice =
    open.length === 1
      ? "correct it, or export it with all its accounts"
      : "each currency must balance, so add rows for a conversion account, as 'hledger print --infer-equity' does";
  return `its debits less its credits are ${open.join(" and ")}; ${advice}`;
}

function checkVoucher(voucher: Voucher, { problems, notices }: Grouping): void {
  const { line } = voucher;
  const postings = postingsOf(voucher);
  if (postings.length === 0) return;
  const imbalance = imbalanceOf(postings);
  if (imbalance !== null) {
    problems.push({
      line,
      code: "unbalanced",
      message: `${placeOf(voucher, postings)} does not balance: ${imbalance}.`,
    });
    return;
  }
  const isDistinct = ({ account }: Posting, at: number): boolean =>
    postings.findIndex((other) => other.account === account) === at;
  if (postings.length <= bookLimits.lines && postings.every(isDistinct)) return;
  const paired = postings.length > voucherRowsMax ? null : pairUp(postings);
  if (paired === null || paired.pairs.length > bookLimits.lines) {
    const message = `${placeOf(voucher, postings)} needs more than the ${bookLimits.lines} lines of an entry; divide it into vouchers that balance.`;
    problems.push({ line, code: "too_large", message });
    return;
  }
  for (const { debit, units } of paired.netted) {
    const { name, currency } = debit.account;
    const message = `the voucher moves ${moneyText(units, currency)} from ${name} to the same account; that changes no balance, and is left out.`;
    notices.push({ line, code: "netted", message });
  }
}

/** @throws {UserError} if the file as a whole cannot be read. */
export async function readJournal(
  file: JournalFile,
  chart: Chart,
  rules: ReadRules,
  onShare: (share: number) => void,
): Promise<Journal> {
  const { grouping, doubts, currencyDoubts } = await group(file, chart, rules, onShare);
  const { problems, notices } = grouping;
  const vouchers = grouping.vouchers.filter(({ rows }) => rows > 0);
  const rows = vouchers.reduce((sum, voucher) => sum + voucher.rows, problems.length);
  // Without its unreadable rows, a voucher would seem not to balance.
  if (!file.isPaired && problems.every(({ code }) => code === "wrong_total"))
    for (const voucher of vouchers) checkVoucher(voucher, grouping);
  vouchers.sort((a, b) => (a.date === b.date ? 0 : a.date < b.date ? -1 : 1));
  const currencies = [...grouping.currencies.values()];
  return { rows, vouchers, currencies, problems, notices, doubts, currencyDoubts };
}
