/**
 * `define`: merges a part into the newest chart, and merges again if another caller was faster.
 *
 * Invariant: only a higher revision changes or removes a limit. So a program may define its chart at every start, also while a
 * newer version of it runs. A part that changes nothing sends no write.
 */

import { isDeepStrictEqual } from "node:util";
import { levelLatest } from "../../core/format-level.ts";
import {
  type Chart,
  chartFields,
  isObject,
  isZoneAbbreviation,
  type Rule,
} from "../../protocol/books/chart.ts";
import { chartJson, notedChartFault, revisionFault } from "../../protocol/books/chart-notes.ts";
import { checkReply } from "../../protocol/books/content.ts";
import { BookStatus, bookLimits, ItemKind } from "../../protocol/books/format.ts";
import {
  AmountCount,
  limitFields,
  rulesInForce,
  withoutNulls,
} from "../../protocol/books/inheritance.ts";
import { writeChart } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { Rules } from "../../protocol/books/rules.ts";
import { SharedRules } from "../../protocol/books/shared.ts";
import { dayText } from "../../protocol/books/texts.ts";
import { dayOf, Zone } from "../calendar.ts";
import {
  canonicalJson,
  checkFields,
  checkOptions,
  flagOf,
  malformed,
  refuseFault,
  textOf,
  tooLarge,
} from "../input.ts";
import { trimLimits } from "../money.ts";
import type { WriteChannel } from "../transport/channel.ts";
import type { ChartChange, ChartPart, Defined, NullableChart } from "../types.ts";
import { sendChange } from "../writes/change.ts";
import { checkPattern, hasMissingWord, missingRefusal } from "../writes/names.ts";
import { checkLimits } from "./check-limits.ts";
import {
  checkCoversAccounts,
  countOlderAccounts,
  declaring,
  interrupted,
  mergedShared,
} from "./define-shared.ts";
import { addNames, droppedLimits } from "./dropped-limits.ts";
import type { KnownChart } from "./known-chart.ts";
import { branchesThatNeedSide } from "./lost-sides.ts";
import { type Currencies, mergedLimit } from "./merge-limits.ts";
import { checkSharedSides, patternsThatLoseLimits } from "./shared-changes.ts";
import { checkOwnLimits, settingsThatMissBelow } from "./stored-settings.ts";
import { checkGroupSides } from "./turned-groups.ts";

export interface DefineHooks {
  /** Sees each chart that the part is about to be merged into, and may throw. */
  check?(known: KnownChart | null): void;
  /** Called after each step of a count that is not yet complete. */
  counted?(): void;
}

const partFields = [...chartFields, "inherit", "fiscalYearStart", "revision", "lockedThrough"];

/** What one call has done towards new patterns in `shared`. */
interface Progress {
  /** The version of the chart with which it has declared them. */
  declaredVersion: number | null;
  hasCounted: boolean;
}

export async function define(
  channel: WriteChannel,
  part: NullableChart,
  options: { dryRun?: boolean | undefined } = {},
  hooks: DefineHooks = {},
): Promise<Defined> {
  const progress: Progress = { declaredVersion: null, hasCounted: false };
  try {
    return await merge(channel, part, options, hooks, progress);
  } catch (error) {
    throw progress.declaredVersion !== null || progress.hasCounted ? interrupted(error) : error;
  }
}

async function merge(
  channel: WriteChannel,
  part: NullableChart,
  options: { dryRun?: boolean | undefined },
  { check, counted }: DefineHooks,
  progress: Progress,
): Promise<Defined> {
  checkOptions("the options", options, ["dryRun"]);
  const dryRun = flagOf("dryRun", options.dryRun);
  checkFields("a chart", part, partFields);
  const fields = Object.entries(JSON.parse(canonicalJson("a chart", part, bookLimits.chartBytes)));
  const { lockedThrough, ...given }: ChartPart = Object.fromEntries(
    fields.filter(([, value]) => value !== null),
  );
  refuseFault(revisionFault(given.revision));
  const locked = lockedThrough === undefined ? 0 : dayOf("lockedThrough", lockedThrough);
  for (;;) {
    const known = await channel.findChart();
    if (known === null && hasMissingWord(channel.book)) throw missingRefusal("book", channel.book);
    // The call's own declaration is no change that its caller has missed.
    if (known?.version !== progress.declaredVersion) check?.(known);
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
    if (before?.inherit && given.inherit === false) {
      throw new Refused(
        "chart_conflict",
        "inherit cannot be turned off; to remove the limit of a pattern, give it null",
      );
    }
    const after = mergedChart(before, given);
    const conflict = known?.rules.conflict(after) ?? null;
    if (conflict !== null) throw new Refused("chart_conflict", conflict);
    const json = jsonOf(after);
    const rules = new Rules(after, rulesInForce(after));
    const gained = (known?.rules.shared ?? new SharedRules()).gainedBy(after.shared);
    for (const pattern of gained) checkCoversAccounts(pattern, rules);
    if (channel.strictness !== "copying") checkSharedSides(known?.rules, rules);
    const changes = changesOf(known?.rules, rules);
    const stated = { ...given, accounts: spelt(given.accounts), shared: spelt(given.shared) };
    checkLimits(known?.rules, rules, stated);
    const unlimited = droppedLimits(known?.rules, rules, stated, dryRun);
    if (known !== null && changes.length > 0) await checkGroupSides(channel, known.rules, rules);
    const added = known === null ? undefined : rules.currencies[known.currencies.length];
    if (added !== undefined && channel.strictness !== "copying")
      await checkOwnLimits(channel, added);
    if (dryRun && known !== null) await addNames(channel, unlimited, rules);
    const sharedRemoved = known === null ? [] : patternsThatLoseLimits(known.rules, rules);
    // A rule may state what it has inherited so far, which only matters when the wider limit changes.
    const restates =
      (after.inherit && !isDeepStrictEqual(before?.accounts, after.accounts)) ||
      !isDeepStrictEqual(before?.shared, after.shared);
    const writes = !dryRun && (changes.length > 0 || restates);
    if (writes && before !== undefined && gained.length > 0) {
      const declared = declaring(before, after, gained);
      if (declared !== null) {
        if (await store(channel, known, jsonOf(declared)))
          progress.declaredVersion = known!.version + 1;
        continue;
      }
      await countOlderAccounts(channel, () => {
        progress.hasCounted = true;
        counted?.();
      });
    }
    if (writes && !(await store(channel, known, json))) continue;
    const needSide = dryRun && known !== null ? branchesThatNeedSide(known.rules, rules) : [];
    const missBelow = dryRun && known !== null ? await settingsThatMissBelow(channel) : [];
    return {
      changes,
      unlimited,
      ...(needSide.length > 0 && { needSide }),
      ...(missBelow.length > 0 && { missBelow }),
      ...(sharedRemoved.length > 0 && { sharedRemoved }),
    };
  }
}

/** With each pattern as the chart stores it. */
const spelt = <T>(rules: Record<string, T> = {}): Record<string, T> =>
  Object.fromEntries(Object.entries(rules).map(([text, rule]) => [text.normalize(), rule]));

const jsonOf = (chart: Chart): string =>
  textOf("a chart", chartJson(chart), bookLimits.chartBytes, false);

/** Returns false if the chart may have changed since it was read. */
async function store(
  channel: WriteChannel,
  known: KnownChart | null,
  json: string,
): Promise<boolean> {
  const status = await sendChange(
    channel,
    ItemKind.chart,
    (writer) => writeChart(writer, known?.version ?? 0, json),
    known?.epoch,
  );
  if (status === BookStatus.outdated) return false;
  const { booksMax, chartsBytesMax } = levelLatest;
  if (status === BookStatus.tooLarge)
    throw tooLarge("the charts of all books together", chartsBytesMax);
  if (status === BookStatus.tooManyBooks)
    throw new Refused(
      "too_many_books",
      `this ledger holds at most ${booksMax} books; keep further tenants as branches of one book, or in another ledger`,
    );
  checkReply(status === BookStatus.ok);
  // Without it, the next entry reads the chart itself. The error would claim that nothing was changed.
  await channel.readChart().catch(() => {});
  return true;
}

const ruleOf = (rules: Chart["accounts"] | undefined, pattern: string): Rule | undefined =>
  rules !== undefined && Object.hasOwn(rules, pattern) ? rules[pattern] : undefined;

/** Whatever has the wrong form passes through the merge, so that `chartFault` names it. */
function mergedChart(known: Chart | undefined, part: ChartPart): Chart {
  // A stored chart without `inherit` has not kept its nulls, so inheriting would end intended overdrafts.
  const { revision, ...chart } = { ...(known ?? { inherit: true }), ...part } as Chart;
  if (isObject(chart.currencies)) chart.currencies = { ...known?.currencies, ...chart.currencies };
  if (isObject(chart.accounts) && isObject(chart.currencies)) {
    const given = new Map<string, Rule>();
    for (const [written, rule] of Object.entries(part.accounts ?? {})) {
      const pattern = textOf("a name", written, bookLimits.nameBytes);
      if (given.has(pattern))
        throw new Refused("malformed", `the chart has ${pattern} twice, in different spellings`);
      if (rule === null)
        throw new Refused("malformed", `${pattern} cannot be removed; give it the limits it needs`);
      checkPattern(pattern, known);
      trimLimits(rule, chart.currencies);
      given.set(pattern, rule as Rule);
    }
    const codes = Object.keys(chart.currencies);
    const added = codes.filter((code) => !Object.hasOwn(known?.currencies ?? {}, code));
    const currencies = { decimals: chart.currencies, all: codes, added };
    const amounts = new AmountCount();
    // A new currency also changes the rules that the part omits.
    const all = Object.keys({ ...known?.accounts, ...Object.fromEntries(given) });
    chart.accounts = Object.fromEntries(
      all.map((name) => {
        const rule = mergedRule(ruleOf(known?.accounts, name), given.get(name), currencies);
        if (isObject(rule)) for (const field of limitFields) amounts.add(rule[field]);
        return [name, chart.inherit || !isObject(rule) ? rule : withoutNulls(rule)];
      }),
    );
  }
  const shared = mergedShared(
    known,
    part.shared,
    isObject(chart.currencies) ? chart.currencies : {},
  );
  refuseFault(notedChartFault({ ...chart, shared }));
  if (chart.zone !== known?.zone && isZoneAbbreviation(chart.zone))
    throw malformed(
      "zone",
      '"UTC" or the IANA name of a place, such as "Europe/London"',
      chart.zone,
    );
  new Zone(chart.zone); // The ledger cannot check it.
  const { zone, currencies, accounts, inherit, fiscalYearStart } = chart;
  return {
    zone,
    currencies,
    accounts,
    ...(shared && { shared }),
    ...(inherit && { inherit }),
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
  const type = given?.type ?? known?.type;
  const { exact, ...rule } = { ...known, ...given, type } as Rule & { exact?: unknown };
  // It only confirms the call, and is not stored.
  flagOf("exact", exact ?? undefined);
  for (const field of limitFields) {
    const limit = mergedLimit(field, known?.[field], given?.[field], currencies);
    if (limit !== undefined) rule[field] = limit;
  }
  return rule;
}

function changesOf(known: Rules | undefined, { chart: after, inForce }: Rules): ChartChange[] {
  const before = known?.chart;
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
  compare({ field: "inherit" }, before?.inherit, after.inherit);
  for (const [code, decimals] of Object.entries(after.currencies)) {
    if (!Object.hasOwn(before?.currencies ?? {}, code))
      compare({ field: "decimals", of: code }, null, decimals);
  }
  for (const [pattern, rule] of Object.entries(inForce)) {
    for (const field of ["type", ...limitFields] as const)
      compare({ field, of: pattern }, ruleOf(known?.inForce, pattern)?.[field], rule[field]);
  }
  for (const [pattern, rule] of Object.entries(after.shared ?? {})) {
    if (rule.counting) continue;
    const old = known?.shared.patterns.find(({ text }) => text === pattern)?.rule;
    for (const field of ["side", ...limitFields] as const)
      compare(
        { field: `shared.${field}`, of: pattern },
        old?.counting ? null : old?.[field],
        rule[field],
      );
  }
  return changes;
}
