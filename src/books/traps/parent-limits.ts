/**
 * Finds a `min` or `max` that binds nothing: its name has no postings, and the accounts in use are below it. The limit may
 * come from the chart or from `update`, and before or after those accounts.
 *
 * Invariant: a pattern that also applies to the names below, such as `wallets:*`, is meant for each account, and is no trap.
 */
import { isDeepStrictEqual } from "node:util";
import { limitIn, type Rule, type Settings } from "../../protocol/books/chart.ts";
import { bookLimits, ItemKind, QueryFlag } from "../../protocol/books/format.ts";
import { limitFields } from "../../protocol/books/inheritance.ts";
import { fixedPrefixOf, overlap, type Rules } from "../../protocol/books/rules.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { none } from "../input.ts";
import { namesSource } from "../reads/lists.ts";
import { sharedInForce } from "../reads/named-account.ts";
import { type ReadChannel, readSettings } from "../transport/channel.ts";
import type { Doubt } from "./doubts.ts";

type Limits = Pick<Settings, "min" | "max">;

const code = "PACIOLI_LIMIT_ON_PARENT";
/** The rules with a limit that are examined, and those of them whose names `define` reads. */
const [rulesMax, rulesReadMax] = [1024, 16];
/** The names that are read for one rule, the parents among them that get a look, and the currencies of a look. */
const [namesMax, parentsMax, currenciesMax] = [256, 8, 64];
/** Of the newest updates, and of the newest parents that an entry has had examined. */
const rememberedMax = 256;

export const hasLimit = ({ min, max }: { min?: unknown; max?: unknown }): boolean =>
  (min ?? max) != null;

/** The names and patterns whose own limit stops at their names, although the chart allows accounts below those. */
function parentRulesOf(rules: Rules): string[] {
  const { accounts } = rules.chart;
  const limited = Object.keys(accounts).filter(
    (text) =>
      hasLimit(accounts[text]!) && (!text.endsWith("*") || Object.hasOwn(accounts, `${text}:*`)),
  );
  // Only a pattern needs all rules, and a chart has few of those.
  let all: string[][] | undefined;
  return limited.slice(0, rulesMax).filter((text) => {
    if (!text.includes("*")) return rules.hasBelow(text);
    const below = [...text.split(":"), "*"];
    all ??= Object.keys(accounts).map((each) => each.split(":"));
    return all.some((parts) => overlap(parts, below));
  });
}

/** Each matches the beginning of a name that is below one of the patterns. There is one for each depth. */
function matchersOf(patterns: readonly string[]): RegExp[] {
  const byDepth = new Map<number, string[]>();
  for (const pattern of patterns) {
    const source = pattern.replace(/[\\^$.+?()[\]{}|]/g, "\\$&").replaceAll("*", "[^:]+");
    const depth = pattern.split(":").length;
    if (!byDepth.has(depth)) byDepth.set(depth, []);
    byDepth.get(depth)!.push(source);
  }
  return [...byDepth.values()].map((sources) => new RegExp(`^(?:${sources.join("|")})(?=:)`));
}

/** The first names in use at and below a name, from one page. */
async function namesUnder(channel: ReadChannel, text: string, limit: number): Promise<string[]> {
  const source = namesSource(text, [], (name) => name);
  const page = await channel.read({ ...source.query, limit });
  const reader = page.items();
  const read = () => source.read(reader, channel.chart!, page.next.knownAt);
  return Array.from({ length: page.count }, read).filter((name) => name !== null);
}

/** Whether the chart gives the name this limit for its own sake, and not as one of the accounts of its branch. */
function isStatedFor(rules: Rules, name: string, below: string, field: keyof Limits): boolean {
  const rule = rules.of(name)!;
  const text = Object.keys(rules.inForce).find((each) => rules.inForce[each] === rule)!;
  if (rules.chart.accounts[text]![field] == null) return false;
  const isWide = text.endsWith("*");
  if (isWide && !Object.hasOwn(rules.inForce, `${text}:*`)) return false;
  // If each account stays on one side of zero, so does their sum.
  const isPassedOn = isDeepStrictEqual(rule[field], rules.of(below)?.[field]);
  return !(isPassedOn && (isWide || rule[field] === "0"));
}

/**
 * Returns the warning, or null.
 * @param planned - What a dry run would store.
 */
export async function limitOnParent(
  channel: ReadChannel,
  name: string,
  planned: { rules?: Rules; settings?: Limits } = {},
): Promise<string | null> {
  if (!(planned.rules ?? channel.chart!.rules).hasBelow(name)) return null;
  const below = (await namesUnder(channel, name, 4)).find((each) => each !== name);
  if (below === undefined) return null;
  const own = { ...(await readSettings(channel, name)).settings, ...planned.settings };
  const { currencies, rules: stored } = channel.chart!;
  const { rules = stored } = planned;
  const rule: Rule | null = rules.of(name);
  if (rule === null) return null;
  // Beside a shared limit, the name's own is meant for the account alone.
  const shared = sharedInForce(name, own.shared, rules);
  const fields = limitFields.filter(
    (field) =>
      shared?.[field] == null && (own[field] != null || isStatedFor(rules, name, below, field)),
  );
  const limited = currencies.filter(({ code }) =>
    fields.some((field) => limitIn(own[field] ?? rule[field], code) !== null),
  );
  if (limited.length === 0 || limited.length > currenciesMax) return null;
  const query = { kind: ItemKind.listTotals, text: name, flags: QueryFlag.exact };
  const pages = limited.map(({ number }) => channel.read({ ...query, currency: number }));
  if ((await Promise.all(pages)).some(({ count }) => count > 0)) return null;
  const declare =
    shared === null
      ? "declare the branch in the chart's `shared`, and move the limit there"
      : "move the limit to the chart's `shared`";
  return `the ${fields.join(" and ")} of ${name} ${fields.length > 1 ? "bind" : "binds"} nothing, because that name has no postings, and its limits do not cover accounts below it such as ${below}; to limit their sum, ${declare} or to \`shared\` in update`;
}

/** For the accounts that exist already. Returns the first warning, or null. @param rules - They may be a dry run's. */
export async function limitOnParentIn(channel: ReadChannel, rules: Rules): Promise<string | null> {
  const ofRule = async (pattern: string): Promise<(string | null)[]> => {
    const [matcher] = matchersOf([pattern]);
    const prefix = fixedPrefixOf(pattern);
    const names = await namesUnder(channel, prefix, prefix === pattern ? 4 : namesMax);
    const parents = [...new Set(names.flatMap((name) => matcher!.exec(name)?.[0] ?? []))];
    return Promise.all(
      parents.slice(0, parentsMax).map((name) => limitOnParent(channel, name, { rules })),
    );
  };
  const found = await Promise.all(parentRulesOf(rules).slice(0, rulesReadMax).map(ofRule));
  return found.flat().find((text) => text !== null) ?? null;
}

function remember(names: Set<string>, name: string): void {
  names.delete(name);
  if (names.add(name).size > rememberedMax) names.delete(names.values().next().value!);
}

/** What one open book knows about names with a limit, so that an entry below one raises a doubt without any read. */
export class LimitedParents {
  private chart: KnownChart | null = null;
  private matchers: readonly RegExp[] = none;
  private readonly updated = new Set<string>();
  /** This has a 1 at the length of each name in `updated`, so most entries need no new string. */
  private lengths: Uint8Array | null = null;
  private readonly cleared = new Set<string>();

  doubtOfLimit(name: string): Doubt {
    remember(this.updated, name);
    this.cleared.delete(name);
    this.lengths ??= new Uint8Array(bookLimits.nameBytes + 1);
    this.lengths[name.length] = 1;
    return { code, subject: name, look: (channel) => limitOnParent(channel, name) };
  }

  doubtsOfChart(chart: KnownChart): readonly Doubt[] {
    this.learn(chart);
    if (this.matchers.length === 0) return none;
    return [
      { code, subject: "", look: (channel) => limitOnParentIn(channel, channel.chart!.rules) },
    ];
  }

  /** Every entry passes here, so the usual one allocates nothing. */
  doubtsAbove(names: readonly string[], chart: KnownChart): readonly Doubt[] {
    if (chart !== this.chart) this.learn(chart);
    const { matchers, lengths } = this;
    let doubts: readonly Doubt[] = none;
    if (matchers.length === 0 && lengths === null) return doubts;
    for (const name of names) {
      for (const matcher of matchers) doubts = this.withParent(doubts, matcher.exec(name)?.[0]);
      if (lengths === null) continue;
      for (let end = name.indexOf(":"); end >= 0; end = name.indexOf(":", end + 1)) {
        if (lengths[end] === 1 && this.updated.has(name.slice(0, end)))
          doubts = this.withParent(doubts, name.slice(0, end));
      }
    }
    return doubts;
  }

  private withParent(doubts: readonly Doubt[], name: string | undefined): readonly Doubt[] {
    if (name === undefined || this.cleared.has(name) || doubts.length === parentsMax) return doubts;
    const look = async (channel: ReadChannel): Promise<string | null> => {
      const found = await limitOnParent(channel, name);
      remember(this.cleared, name);
      return found;
    };
    return [...doubts, { code, subject: name, look }];
  }

  private learn(chart: KnownChart): void {
    const isSame = chart.version === this.chart?.version && chart.epoch === this.chart.epoch;
    this.chart = chart;
    if (isSame) return;
    this.matchers = matchersOf(parentRulesOf(chart.rules));
    this.cleared.clear();
  }
}
