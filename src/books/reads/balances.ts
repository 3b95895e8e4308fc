/**
 * Finds accounts by their balance. No index knows balances, so it is a scan (scan.ts): of the totals of a branch, or of
 * the names that have some tags. Each item is what `balance` with `exact` gives at the scan's moment.
 */
import { sideOf } from "../../protocol/books/account-types.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import type { Query } from "../../protocol/books/items.ts";
import type { Currency } from "../../protocol/books/texts.ts";
import { malformed, tagTexts } from "../input.ts";
import { amountOf } from "../money.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { BalanceFilter } from "../types.ts";
import { askedTags } from "./asked-tags.ts";
import { BalanceReader, Totals } from "./balance.ts";
import { namesSource, type Source } from "./lists.ts";
import { checkMatch } from "./match.ts";
import { NameTags } from "./name-tags.ts";
import { selectionOf, selectName } from "./selection.ts";
import { readTotals } from "./totals.ts";

/** A list of names has no totals. */
interface Candidate {
  readonly name: string;
  readonly totals?: Totals;
}

function boundOf(what: string, money: unknown, currency: Currency): bigint | undefined {
  if (money === undefined) return undefined;
  const same = (code: string): Currency => {
    if (code !== currency.code) throw malformed(what, `an amount in ${currency.code}`, money);
    return currency;
  };
  return amountOf(what, money, { currency: same }).units;
}

export async function balanceSearch(channel: ReadChannel, code: string, filter: BalanceFilter) {
  const { match, through, knownAt } = filter;
  const selection = match === undefined ? selectName("", false) : selectionOf("match", match);
  const tags = tagTexts(filter.tags);
  const inherited = askedTags("accountTags", filter.accountTags);
  const currency = await channel.withChart((chart) => chart.currency(code));
  const [min, max] = [boundOf("min", filter.min, currency), boundOf("max", filter.max, currency)];
  const wants = (units: bigint): boolean => units >= (min ?? units) && units <= (max ?? units);
  const reader = new BalanceReader(channel, currency, { through, knownAt });
  await checkMatch(channel, selection);
  const { prefix } = selection;
  const source: Source<Candidate> =
    tags.length > 0
      ? namesSource(prefix, tags, (name) => (selection.has(name) ? { name } : null))
      : {
          query: { kind: ItemKind.listTotals, text: prefix, ...reader.query },
          read: (items) =>
            readTotals(items, (name, type, words, at) =>
              selection.has(name) ? { name, totals: new Totals().add(type, words, at) } : null,
            ),
        };
  const select = async ({ name, totals }: Candidate, moment: bigint) => {
    const own = selectName(name, true);
    const listed = totals
      ? { selection: own, totals, knownAt: moment }
      : await reader.list(own, moment);
    if (listed.totals.firstType === undefined) return null;
    const balance = await reader.balanceOf(listed, sideOf(listed.totals.firstType), wants);
    return balance && { account: name, ...balance };
  };
  let nameTags: NameTags | undefined;
  const selectAll = async (candidates: Candidate[], moment: bigint) => {
    const read = (query: Query) => channel.read({ ...query, knownAt: moment });
    nameTags ??= inherited && new NameTags({ read }, inherited);
    const names = candidates.map(({ name }) => name);
    const passes = await nameTags?.knowing(
      () => names,
      () => names.map((name) => nameTags!.dimensionOf(name) !== undefined),
    );
    return Promise.all(
      candidates.map((one, at) => (passes?.[at] === false ? null : select(one, moment))),
    );
  };
  const terms = [code, match, min, max, through, reader.period.knownAt];
  if (inherited) terms.push(JSON.stringify(inherited));
  return {
    source: { ...source, query: { ...source.query, knownAt: reader.period.knownAt } },
    terms: terms.map((term) => `${term ?? ""}`),
    select: selectAll,
  };
}
