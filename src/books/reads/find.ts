/** Finds entries and accounts by words and amounts. It scans (scan.ts) the list that the other conditions select. */
import type { Entry } from "../../protocol/books/values.ts";
import { malformed, textOf } from "../input.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { AccountSearch, EntrySearch, NamedAccount } from "../types.ts";
import { accountSource, entrySource } from "./lists.ts";
import { type AmountRange, matchedAmount, rangeOf, wordMatcher } from "./matchers.ts";

const textBytesMax = 256;

export async function entrySearch(
  channel: ReadChannel,
  { text = "", amount, ...filter }: EntrySearch,
) {
  const hasWords = wordMatcher(textOf("text", text, textBytesMax));
  const range = amount === undefined ? null : await checkedRange(channel, amount);
  const matches = ({ key, memo, lines, tags = {} }: Entry): boolean =>
    hasWords([memo, ...lines.map((line) => line.memo)], [key, ...Object.values(tags)]) &&
    (range === null || matchedAmount(range, lines) !== null);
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

async function checkedRange(channel: ReadChannel, amount: unknown): Promise<AmountRange> {
  const range = typeof amount === "string" ? rangeOf(amount) : null;
  if (range === null) {
    const forms = '"1250.50" or "1250.50 USD", or a rising range such as "1200..1300"';
    throw malformed("amount", `a string such as ${forms}`, amount);
  }
  const { code } = range;
  // A misspelt currency must not pass for "nothing found".
  if (code !== undefined) await channel.withChart((chart) => chart.currency(code));
  return range;
}
