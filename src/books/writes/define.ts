/**
 * `define`: merges a part into the newest chart, and merges again if another caller was faster.
 *
 * Invariant: only `null` removes anything. So a program may define its chart at every start, also while a newer version
 * of it runs. A part that changes nothing sends no write.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Chart,
  chartFields,
  isObject,
  type Limit,
  type Limits,
  limitIn,
  type Rule,
} from "../../protocol/books/chart.ts";
import {
  chartJson,
  laterCurrencies,
  notedChartFault,
  revisionFault,
} from "../../protocol/books/chart-notes.ts";
import { checkReply } from "../../protocol/books/content.ts";
import { BookStatus, bookLimits, ItemKind } from "../../protocol/books/format.ts";
import { writeChart } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { Rules } from "../../protocol/books/rules.ts";
import { dayText } from "../../protocol/books/texts.ts";
import { dayOf, Zone } from "../calendar.ts";
import type { Channel } from "../channel.ts";
import { canonicalJson, checkFields, flagOf, refuseFault, textOf, tooLarge } from "../input.ts";
import type { KnownChart } from "../known-chart.ts";
import { namesSource, pagesOf } from "../lists.ts";
import type { ChartChange, ChartPart, Defined, Unlimited } from "../types.ts";
import { sendChange } from "./change.ts";
import { type Currencies, mergedLimit } from "./merge-limits.ts";
import { hasOnlyKnownParts, unseenRefusal } from "./names.ts";

const sides = ["min", "max"] as const;
/** The names that a dry run shows for one pattern. */
const namesShownMax = 100;

/** @param check - Sees each chart that the part is about to be merged into, and may throw. */
export async function define(
  channel: Channel,
  part: ChartPart,
  options: { dryRun?: boolean | undefined } = {},
  check?: (known: KnownChart | null) => void,
): Promise<Defined> {
  checkFields("the options", options, ["dryRun"]);
  const dryRun = flagOf("dryRun", options.dryRun);
  checkFields("a chart", part, [...chartFields, "fiscalYearStart", "revision", "lockedThrough"]);
  const { lockedThrough, ...given }: ChartPart = JSON.parse(
    canonicalJson("a chart", part, bookLimits.chartBytes),
  );
  refuseFault(revisionFault(given.revision));
  const locked = lockedThrough === undefined ? 0 : dayOf("lockedThrough", lockedThrough);
  for (;;) {
    const known = await channel.findChart();
    check?.(known);
    const before = known?.rules.chart;
    if (given.revision !== undefined && given.revision < (before?.revision ?? 0))
      return { changes: [], unlimited: [], newerRevision: before!.revision! };
    if (locked > (known?.lockedThrough ?? 0)) {
      throw new Refused(
        "malformed",
        `a chart locks nothing; leave out lockedThrough, and lock through ${dayText(locked)} separately`,
      );
    }
    if (known === null && given.zone === undefined) {
      throw new Refused(
        "malformed",
        `the ledger has no book "${channel.book}" yet, so zone must be given, such as "Europe/Berlin" or "UTC"`,
      );
    }
    const after = mergedChart(before, given);
    const conflict = known?.rules.conflict(after) ?? null;
    if (conflict !== null) throw new Refused("chart_conflict", conflict);
    const json = textOf("a chart", chartJson(after), bookLimits.chartBytes, false);
    const changes = changesOf(before, after);
    if (changes.length === 0) return { changes, unlimited: [] };
    const rules = new Rules(after);
    const unlimited = newlyUnlimited(known?.rules, rules);
    if (dryRun && known !== null)
      for (const each of unlimited) await addNames(channel, each, rules);
    if (dryRun || (await store(channel, known?.version ?? 0, json))) return { changes, unlimited };
  }
}

/** Returns false if the chart has changed since that version. */
async function store(channel: Channel, version: number, json: string): Promise<boolean> {
  const status = await sendChange(channel, ItemKind.chart, (writer) =>
    writeChart(writer, version, json),
  );
  if (status === BookStatus.outdated) return false;
  if (status === BookStatus.tooLarge)
    throw tooLarge("the charts of all books together", bookLimits.allChartsBytes);
  if (status === BookStatus.tooManyBooks)
    throw new Refused("too_many_books", `a ledger holds at most ${bookLimits.books} books`);
  checkReply(status === BookStatus.ok);
  // Without it, the next entry reads the chart itself. The error would claim that nothing was changed.
  await channel.readChart().catch(() => {});
  return true;
}

const ruleOf = (chart: Chart | undefined, pattern: string): Rule | undefined =>
  chart !== undefined && Object.hasOwn(chart.accounts, pattern)
    ? chart.accounts[pattern]
    : undefined;

/** Whatever has the wrong form passes through the merge, so that `chartFault` names it. */
function mergedChart(known: Chart | undefined, part: ChartPart): Chart {
  const { revision, ...chart } = { ...known, ...part } as Chart;
  if (isObject(chart.currencies)) chart.currencies = { ...known?.currencies, ...chart.currencies };
  if (isObject(chart.accounts) && isObject(chart.currencies)) {
    const given = new Map<string, Rule>();
    for (const [written, rule] of Object.entries(part.accounts ?? {})) {
      const pattern = textOf("a name", written, bookLimits.nameBytes);
      if (given.has(pattern))
        throw new Refused("malformed", `the chart has ${pattern} twice, in different spellings`);
      if (rule === null)
        throw new Refused("malformed", `${pattern} cannot be removed; give it the limits it needs`);
      if (!hasOnlyKnownParts(pattern, known?.accounts ?? {})) throw unseenRefusal(pattern);
      given.set(pattern, rule as Rule);
    }
    const isNew = (code: string): boolean => !Object.hasOwn(known?.currencies ?? {}, code);
    const currencies = { decimals: chart.currencies, isNew };
    // A new currency also changes the rules that the part omits.
    const all = Object.keys({ ...known?.accounts, ...Object.fromEntries(given) });
    chart.accounts = Object.fromEntries(
      all.map((name) => [name, mergedRule(ruleOf(known, name), given.get(name), currencies)]),
    );
  }
  refuseFault(notedChartFault(chart));
  new Zone(chart.zone); // The ledger cannot check it.
  const { zone, currencies, accounts, fiscalYearStart } = chart;
  return {
    zone,
    currencies,
    accounts,
    ...(fiscalYearStart !== undefined && { fiscalYearStart }),
    ...(revision !== undefined && { revision }),
  };
}

function mergedRule(
  known: Rule | undefined,
  given: Rule | undefined,
  currencies: Currencies,
): Rule {
  if (given !== undefined && !isObject(given)) return given;
  const rule = { ...known, ...given } as Rule;
  for (const side of sides) {
    const limit = mergedLimit(side, known?.[side] ?? null, given?.[side], currencies);
    if (limit === null) delete rule[side];
    else rule[side] = limit;
  }
  return rule;
}

function changesOf(before: Chart | undefined, after: Chart): ChartChange[] {
  const changes: ChartChange[] = [];
  const compare = (
    subject: Pick<ChartChange, "field" | "of">,
    from: ChartChange["from"] = null,
    to: ChartChange["to"] = null,
  ): void => {
    // A copy, because the old value is part of the cached chart.
    if (!isDeepStrictEqual(from, to))
      changes.push(JSON.parse(JSON.stringify({ ...subject, from, to })));
  };
  compare({ field: "revision" }, before?.revision, after.revision);
  compare({ field: "zone" }, before?.zone, after.zone);
  compare({ field: "fiscalYearStart" }, before?.fiscalYearStart, after.fiscalYearStart);
  for (const [code, decimals] of Object.entries(after.currencies)) {
    if (!Object.hasOwn(before?.currencies ?? {}, code))
      compare({ field: "decimals", of: code }, null, decimals);
  }
  for (const [pattern, rule] of Object.entries(after.accounts)) {
    for (const field of ["type", ...sides] as const)
      compare({ field, of: pattern }, ruleOf(before, pattern)?.[field], rule[field]);
  }
  return changes;
}

/** Whether `narrow` has no limit in some currency in which `wide` has one. */
function lacks(narrow: Limit | undefined, wide: Limit | undefined, rules: Rules): boolean {
  const isOpen = (code: string): boolean =>
    limitIn(wide, code) !== null && limitIn(narrow, code) === null;
  if (!wide || typeof narrow === "string") return false;
  const codes = isObject(wide) ? Object.keys(wide) : rules.currencies;
  return codes.some((code) => code !== laterCurrencies && isOpen(code));
}

/** Only the most exact rule applies to a name, so it does not get the limits of a wider one. */
function unlimitedIn(rules: Rules): Unlimited[] {
  const found: Unlimited[] = [];
  for (const [pattern, rule] of Object.entries(rules.chart.accounts)) {
    for (const wider of rules.overriddenBy(pattern)) {
      for (const field of sides) {
        if (wider.rule.type === rule.type && lacks(rule[field], wider.rule[field], rules))
          found.push({ pattern, field, wider: wider.text });
      }
    }
  }
  return found;
}

function newlyUnlimited(before: Rules | undefined, after: Rules): Unlimited[] {
  const old = new Set(before && unlimitedIn(before).map((each) => JSON.stringify(each)));
  return unlimitedIn(after).filter((each) => !old.has(JSON.stringify(each)));
}

/** Adds the names in use that the pattern applies to, unless they have that limit themselves. */
async function addNames(channel: Channel, unlimited: Unlimited, rules: Rules): Promise<void> {
  const { pattern, field, wider } = unlimited;
  const { accounts } = rules.chart;
  const under = pattern.replace(/(^|:)\*.*/, "");
  const isAffected = (name: string, own: Limits): boolean =>
    rules.of(name) === accounts[pattern] && lacks(own[field], accounts[wider]![field], rules);
  const list = pagesOf(channel, async () =>
    namesSource(under, [], (name, settings) => (isAffected(name, settings) ? name : null)),
  );
  unlimited.names = (await list.page({ limit: namesShownMax })).items;
}
