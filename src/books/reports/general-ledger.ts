/** The general ledger: the list of entries, with only what they posted, and with the type and title of each account. */
import type { Entry } from "../../protocol/books/values.ts";
import { correctStates } from "../reads/entries.ts";
import { entrySource, type Source } from "../reads/lists.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { GeneralLedgerEntry, GeneralLedgerFilter } from "../types.ts";
import { postingsOf } from "./postings.ts";
import type { KeptTitles } from "./titles.ts";

export async function generalLedgerSource(
  channel: ReadChannel,
  filter: GeneralLedgerFilter,
  titles: KeptTitles,
): Promise<Source<GeneralLedgerEntry>> {
  const { currency, ...ofEntries } = filter;
  if (currency !== undefined) await channel.withChart((chart) => chart.currency(currency));
  const { query, read } = await entrySource(channel, ofEntries);
  const partlyReversed = new Map<GeneralLedgerEntry, Entry>();
  return {
    query,
    variant: `general ledger ${currency ?? ""}`,
    read(reader, chart, moment) {
      const entry = read(reader, chart, moment);
      if (entry === null) return null;
      const postings = postingsOf(entry, query.text!, currency).map((side) =>
        Object.assign(side, { type: chart.rules.of(side.account)!.type }),
      );
      if (postings.length === 0) return null;
      const { lines: _lines, reversible: _reversible, ...head } = entry;
      const item = Object.assign(head, { postings });
      if (entry.state === "partly_reversed") partlyReversed.set(item, entry);
      return item;
    },
    async finish(entries, knownAt) {
      const postings = entries.flatMap((entry) => entry.postings);
      await Promise.all([
        correctStates(channel, [...partlyReversed.values()]),
        titles.addTo(channel, postings, knownAt),
      ]);
      for (const [item, { state }] of partlyReversed) item.state = state;
      partlyReversed.clear();
    },
  };
}
