/** What an entry has posted, side by side. The sums of these are the totals that the ledger keeps. */
import { checkReply } from "../../protocol/books/content.ts";
import { bookLimits, dayMax } from "../../protocol/books/format.ts";
import { statementRow } from "../../protocol/books/items.ts";
import type { Entry, Money } from "../../protocol/books/values.ts";
import { textAt, type WordReader } from "../../protocol/books/words.ts";
import { isUnder } from "../input.ts";
import { netAt } from "../reads/totals.ts";
import type { Posting } from "../types.ts";

export type Side = Omit<Posting, "type" | "title">;

/** Of an amount with all decimals of its currency, as in every answer. */
export const unitsOf = (money: Money): bigint =>
  BigInt(money.slice(0, money.indexOf(" ")).replace(".", ""));

/** Only those of this name and below it, in this currency. Holds and their adjustments post nothing. */
export function postingsOf(entry: Entry, under: string, code: string | undefined): Side[] {
  if (entry.hold !== undefined || entry.state === "adjusted") return [];
  const postings: Side[] = [];
  for (const [line, { debit, credit, amount, memo }] of entry.lines.entries()) {
    if (code !== undefined && !amount.endsWith(` ${code}`)) continue;
    const add = (side: Side["side"], account: string, counterAccount: string): void => {
      if (isUnder(account, under))
        postings.push({ line, account, side, amount, counterAccount, ...(memo && { memo }) });
    };
    add("debit", debit, credit);
    add("credit", credit, debit);
  }
  return postings;
}

/** Reads one item of the ledger's list of an account's postings. */
export function readPosting(reader: WordReader): {
  day: number;
  net: bigint;
  key: string;
  memo: string;
} {
  const { memory } = reader;
  const at = reader.skip(statementRow.words);
  const day = memory.words[at + statementRow.day]!;
  const key = textAt(memory, reader.text(bookLimits.keyBytes));
  const memo = textAt(memory, reader.text(bookLimits.memoBytes));
  checkReply(reader.sound && day <= dayMax);
  return { day, net: netAt(memory.words, at + statementRow.change), key, memo };
}
