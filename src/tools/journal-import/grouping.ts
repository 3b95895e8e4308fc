/**
 * Gathers rows into vouchers.
 *
 * - Rows with the same date, journal and number are one voucher, wherever they are in the file.
 * - A row without a date continues the voucher above it.
 * - Rows without a number are one voucher until they balance.
 * - A row with amounts, but without a date and an account, is a total.
 *
 * Invariant: a row with an amount is part of a voucher, a total that has been verified, a problem or a notice.
 */

import { ifReadable } from "../../formats/columns/journal-values.ts";
import { unknownStatusText } from "../../formats/columns/statuses.ts";
import { CellError, shown } from "../../formats/tables/table.ts";
import type { Chart } from "../../protocol/books/chart.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { moneyText } from "../../protocol/books/texts.ts";
import type { Day } from "../../protocol/books/values.ts";
import { fileLimits, type JournalFile, tooLarge, type WrittenRow } from "./journal-file.ts";
import type { FileCurrency } from "./posting.ts";
import { type RowAmounts, sideIn } from "./row-amounts.ts";
import {
  joined,
  type Notice,
  noDetails,
  type Problem,
  postingsOf,
  type Voucher,
} from "./voucher.ts";

export const voucherRowsMax = 2 * bookLimits.lines;

const totalWord = /^'?(?:(?:grand |sub-?)?totals?|summe)(?: for .*)?:?'?$/i;
const balanceWord = /^'?(?:opening|closing(?: \(.*\))?)'?$/i;
/** hledger reports such a posting on another day than its transaction. */
const postingDate = /(?:^|[ ,])date: ?\d|\[\d+[-/.]\d[\d\-/.=]{0,20}\]/;

const missing = (what: string): CellError =>
  new CellError(what, `the ${what} is missing; fill it in, or delete the row if it is a note.`);

type Sums = Pick<FileCurrency, "debits" | "credits">;

export class Grouping {
  readonly vouchers: Voucher[] = [];
  readonly currencies = new Map<string, FileCurrency>();
  readonly problems: Problem[] = [];
  readonly notices: Notice[] = [];
  private readonly numbered = new Map<Day, Map<string, Voucher>>();
  /** The voucher of the row above, what groups its rows, and the sum of its adjacent rows. */
  private current: Voucher | null = null;
  private id = "";
  private open = 0n;
  private isContinued = false;
  /** The file's sums at the last total, and at the last one of several vouchers. */
  private readonly marks = new Map<FileCurrency, Sums>();
  private readonly subtotals = new Map<FileCurrency, Sums>();
  private characters = 0;
  /** What stood in place of a date in the last heading, if no voucher has followed. */
  private unreadDate = "";
  /** The status of the voucher above, if that was left out. */
  private unposted: string | undefined;

  constructor(
    private readonly file: JournalFile,
    private readonly chart: Pick<Chart, "currencies" | "accounts">,
    private readonly dateOf: (text: string) => Day,
    private readonly amounts: RowAmounts,
  ) {}

  add(row: WrittenRow): void {
    try {
      if (this.isUnposted(row)) this.skip(row, `its status is ${shown(this.unposted)}`);
      else if (this.file.isPaired) this.addPair(row);
      else if (row.account === "" || this.isSummary(row)) this.addWithoutAccount(row);
      else this.addPosting(row);
    } catch (error) {
      if (!(error instanceof CellError)) throw error;
      this.problems.push({ line: row.line, code: "malformed", message: error.message });
    }
    if (this.vouchers.length > fileLimits.vouchers || this.characters > fileLimits.characters)
      throw tooLarge(this.file.path);
  }

  /** A row without a date and a status has that of the voucher above. @throws {CellError} */
  private isUnposted({ date, status }: WrittenRow): boolean {
    const { by, statuses, isPaired } = this.file;
    if (by.status === undefined) return false;
    if (date === "" && status === "" && !isPaired) return this.unposted !== undefined;
    const meaning = statuses.of(status, by.status.name);
    if (meaning === undefined) throw new CellError("status", `${unknownStatusText([status])}.`);
    this.unposted = meaning === "posted" ? undefined : status;
    return meaning !== "posted";
  }

  private addPair(row: WrittenRow): void {
    if (row.amount === "" && row.key !== "") {
      this.skip(row, "it posts nothing");
    } else if (
      row.debit === "" &&
      row.credit === "" &&
      !/^\d/.test(row.date) &&
      !ifReadable(() => this.dateOf(row.date))
    ) {
      this.checkTotal(row);
    } else {
      if (row.debit === "" || row.credit === "")
        throw missing(row.debit === "" ? "debit account" : "credit account");
      if (row.date === "" || row.amount === "") throw missing(row.date === "" ? "date" : "amount");
      const date = this.dateOf(row.date);
      const { units, code } = this.amounts.read(row, row.amount, "amount");
      if (units < 0n) {
        throw new CellError(
          "amount",
          `${shown(row.amount)} is negative; remove the sign, and exchange debit and credit if the money went the other way.`,
        );
      }
      // A side is that of the first account, as in DATEV's files.
      const isExchanged = this.file.by.side !== undefined && sideIn(row) === "credit";
      const [debit, credit] = isExchanged ? [row.credit, row.debit] : [row.debit, row.credit];
      const voucher = this.begin(row, date);
      voucher.rows = 1;
      this.post(voucher, row, debit, code, units, this.kept(row.lineMemo));
      this.post(voucher, row, credit, code, -units, "");
    }
  }

  private isSummary({ date, account }: WrittenRow): boolean {
    if (date !== "" || Object.hasOwn(this.chart.accounts, account)) return false;
    return totalWord.test(account) || balanceWord.test(account);
  }

  private addWithoutAccount(row: WrittenRow): void {
    const hasAmount = /[1-9]/.test(row.debit + row.credit + row.amount);
    if (balanceWord.test(row.account)) {
      if (hasAmount) this.skip(row, "it is a balance");
    } else if (
      /^\d[^,]{5,11}$/.test(row.date) ||
      (row.date !== "" && ifReadable(() => this.dateOf(row.date)))
    ) {
      if (hasAmount) throw missing("account");
      // Some programs give a voucher a heading of its own.
      this.voucherOf(row);
    } else if (hasAmount) {
      this.checkTotal(row);
    } else if (/\d/.test(row.date)) {
      // If this is a heading with an unreadable date, its rows must not join the voucher above.
      this.current = null;
      this.unreadDate = row.date;
    }
  }

  private addPosting(row: WrittenRow): void {
    // Its date may be in a row that has a problem already.
    if (row.date === "" && this.current === null && this.problems.length > 0) return;
    const voucher = this.voucherOf(row);
    const sides = this.amounts.sidesOf(row);
    voucher.rows += 1;
    if (sides === null) return;
    const name = row.group === "" ? row.account : hledgerAccount(row);
    const memo = this.kept(this.mergeTexts(voucher, row));
    if (sides.debit !== 0n) this.post(voucher, row, name, sides.code, sides.debit, memo);
    if (sides.credit !== 0n) this.post(voucher, row, name, sides.code, -sides.credit, memo);
  }

  private voucherOf(row: WrittenRow): Voucher {
    const { current } = this;
    const id = row.group || row.key || (row.voucher && `${row.journal}\n${row.voucher}`);
    if (row.date === "") {
      const isSame = id === "" || id === this.id || id === `\n${current?.details.number}`;
      // The fault of that date names the option that reads it.
      if (this.unreadDate !== "") this.dateOf(this.unreadDate);
      if (current === null || !isSame) throw missing("date");
      this.isContinued = true;
      return current;
    }
    const date = this.dateOf(row.date);
    this.unreadDate = "";
    // Where only first rows have a date, a number such as "ACH" may be that of several vouchers.
    if (current?.date === date && !this.isContinued) {
      if (id === "" ? this.continues(current, row) : id === this.id) return current;
    }
    const known = id === "" || this.isContinued ? undefined : this.numbered.get(date)?.get(id);
    const voucher = known ?? this.begin(row, date);
    if (id !== "" && known === undefined) {
      if (!this.numbered.has(date)) this.numbered.set(date, new Map());
      this.numbered.get(date)!.set(detached(id), voucher);
    }
    this.current = voucher;
    this.id = id;
    this.open = 0n;
    this.isContinued = false;
    return voucher;
  }

  /** For a row with the voucher's date and no number. */
  private continues(voucher: Voucher, row: WrittenRow): boolean {
    const isOtherMemo = row.memo !== "" && row.memo !== voucher.memo;
    // If rows have memos of their own, `memo` is the voucher's.
    if (row.account === "" || (isOtherMemo && this.file.by["line-memo"])) return false;
    if (this.open !== 0n) return true;
    return !isOtherMemo && (voucher.last === null || this.amounts.sidesOf(row) === null);
  }

  private begin(row: WrittenRow, date: Day): Voucher {
    const hasDetails = row.voucher || row.journal || row.key || row.comment || row.tags.length > 0;
    const number = this.kept(row.voucher);
    const details = !hasDetails
      ? noDetails
      : {
          number,
          journal: this.kept(row.journal),
          ownKey: row.key === number ? number : this.kept(row.key),
          comment: this.kept(row.comment),
          tags: row.tags.length === 0 ? row.tags : row.tags.map((value) => this.kept(value)),
        };
    const voucher = {
      line: row.line,
      date,
      details,
      memo: this.kept(row.memo),
      rows: 0,
      last: null,
      key: "",
    };
    this.vouchers.push(voucher);
    return voucher;
  }

  /** A voucher has the first value of each column. Returns what else the row says. */
  private mergeTexts(voucher: Voucher, row: WrittenRow): string {
    const { details } = voucher;
    voucher.memo ||= this.kept(row.memo);
    let memo = row.memo === voucher.memo ? "" : row.memo;
    if (row.lineMemo !== voucher.memo) memo = joined(memo, row.lineMemo);
    if (row.comment !== details.comment) memo = joined(memo, row.comment);
    for (let at = 0; at < row.tags.length; at += 1) {
      const value = row.tags[at]!;
      if (value === "" || value === details.tags[at]) continue;
      if (details.tags[at] === "") details.tags = details.tags.with(at, this.kept(value));
      else memo = joined(memo, `${this.file.tagNames[at]}: ${value}`);
    }
    return memo;
  }

  private post(
    voucher: Voucher,
    row: WrittenRow,
    name: string,
    code: string,
    units: bigint,
    memo: string,
  ): void {
    const currency = this.currencyOf(code);
    let account = currency.accounts.get(name);
    if (account === undefined) {
      account = {
        name: this.kept(name),
        currency,
        title: this.kept(row.title),
        type: this.kept(row.accountType),
      };
      currency.accounts.set(account.name, account);
    }
    if (units > 0n) currency.debits += units;
    else currency.credits -= units;
    this.open += units;
    voucher.last = { line: row.line, account, units, memo, before: voucher.last };
  }

  private currencyOf(code: string): FileCurrency {
    let currency = this.currencies.get(code);
    if (currency === undefined) {
      currency = {
        code,
        decimals: this.chart.currencies[code]!,
        accounts: new Map(),
        debits: 0n,
        credits: 0n,
      };
      this.currencies.set(code, currency);
    }
    return currency;
  }

  /** A total is that of the voucher above, of the rows since the last subtotal, or of all rows. */
  private checkTotal(row: WrittenRow): void {
    const { current } = this;
    this.current = null;
    const total = this.amounts.sidesOf(row);
    if (total === null || this.problems.length > 0) return;
    const currency = this.currencyOf(total.code);
    const fits = (debits: bigint, credits: bigint): boolean => {
      if (this.file.isPaired) return total.debit === debits;
      if (row.debit === "" && row.credit === "") return total.debit === debits - credits;
      return total.debit === debits && total.credit === credits;
    };
    const own = { debits: 0n, credits: 0n };
    for (const { units } of current && current.rows <= voucherRowsMax ? postingsOf(current) : []) {
      if (units > 0n) own.debits += units;
      else own.credits -= units;
    }
    const { debits, credits } = currency;
    const before = this.subtotals.get(currency) ?? { debits: 0n, credits: 0n };
    const marked = this.marks.get(currency) ?? before;
    const isOwn = fits(own.debits, own.credits);
    this.marks.set(currency, { debits, credits });
    if (!isOwn) this.subtotals.set(currency, { debits, credits });
    const fitsSince = (start: Sums): boolean =>
      fits(debits - start.debits, credits - start.credits);
    if (isOwn || fitsSince(marked) || fitsSince(before) || fits(debits, credits)) return;
    const sum = moneyText(debits === marked.debits ? debits : debits - marked.debits, currency);
    this.problems.push({
      line: row.line,
      code: "wrong_total",
      message: `the row has no account, and is not the total of the rows above it, whose debits are ${sum}; look for missing rows, fill in the account, or delete the row.`,
    });
  }

  private skip({ line }: WrittenRow, reason: string): void {
    this.notices.push({
      line,
      code: "skipped",
      message: `the row is left out, because ${reason}.`,
    });
  }

  private kept(text: string): string {
    this.characters += text.length;
    return detached(text);
  }
}

/** In V8, a slice of 13 characters or more keeps its whole chunk of the file in memory. */
const detached = (text: string): string =>
  text.length < 13 ? text : [text[0], text.slice(1)].join("");

/** Brackets mark a virtual posting that balances, and parentheses one that need not. @throws {CellError} */
function hledgerAccount({ account, lineMemo }: WrittenRow): string {
  if (lineMemo !== "" && postingDate.test(lineMemo)) {
    throw new CellError(
      "date",
      "the posting has a date of its own, but an entry has one date; divide the transaction, or use its date with --columns=skip=posting-comment.",
    );
  }
  if (account[0] === "(" && account.endsWith(")"))
    throw new CellError(
      "account",
      `${shown(account)} is a virtual posting; export with 'hledger print --real'.`,
    );
  return account[0] === "[" && account.endsWith("]") ? account.slice(1, -1) : account;
}
