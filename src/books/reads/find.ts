/** Finds entries and accounts by words and amounts. It scans (scan.ts) the list that the other conditions select. */
import type { Entry } from "../../protocol/books/values.ts";
import { malformed, textOf } from "../input.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { AccountSearch, EntrySearch, NamedAccount } from "../types.ts";
import { accountSource, entrySource } from "./lists.ts";
import { amountMatcher, wordMatcher } from "./matchers.ts";

const textBytesMax = 256;

export async function entrySearch(
  channel: ReadChannel,
  { text = "", amount, ...filter }: EntrySearch,
) {
  const hasWords = wordMatcher(textOf("text", text, textBytesMax));
  const hasAmount = amount === undefined ? () => true : await checkedAmount(channel, amount);
  const matches = ({ key, memo, lines, tags = {} }: Entry): boolean =>
    hasWords([memo, ...lines.map((line) => line.memo)], [key, ...Object.values(tags)]) &&
    hasAmount(lines);
  const source = await entrySource(channel, filter);
  return {
    source,
    terms: [text, amount ?? ""],
    select: (entries: Entry[]) => entries.map((entry) => (matches(entry) ? entry : null)),
    finish: source.finish,
  };
}

export async function accountSearch(channel: ReadChannel, { text = "", ...filter }: AccountSearch) {
  const hasWords = wordMatcher(textOf("text", text, textBytesMax));
  return {
    source: await accountSource(channel, filter),
    terms: [text],
    select: (accounts: NamedAccount[]) =>
      accounts.map((one) => (hasWords([one.name, one.title]) ? one : null)),
  };
}

const amountPattern = /^[-+]?(\d{1,40})(?:\.(\d{1,40}))?(?: ([A-Za-z][\w.-]{0,23}))?$/;

async function checkedAmount(channel: ReadChannel, amount: unknown) {
  const [, whole, fraction = "", code] =
    (typeof amount === "string" && amountPattern.exec(amount)) || [];
  if (whole === undefined)
    throw malformed("amount", 'a string such as "1250.50" or "1250.50 USD"', amount);
  // A misspelt currency must not pass for "nothing found".
  if (code !== undefined) await channel.withChart((chart) => chart.currency(code));
  return amountMatcher(whole, fraction, code);
}
