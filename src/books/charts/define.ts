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
  flagOf,
  isDryRun,
  malformed,
  refuseFault,
  textOf,
  tooLarge,
} from "../input.ts";
import { trimLimits } from "../money.ts";
import { chartSubject, inCallOrder } from "../transport/change-order.ts";
import type { WriteChannel } from "../transport/channel.ts";
import type {
  ChartChange,
  ChartPart,
  Defined,
  Nullable,
  NullableChart,
  WriteOptions,
} from "../types.ts";
import { passUnanswered, sendChange } from "../writes/change.ts";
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
import { ruleAt } from "./patterns.ts";
import { checkSharedSides } from "./shared-sides.ts";
import { checkOwnLimits, settingsThatMissBelow } from "./stored-settings.ts";
import { checkGroupSides } from "./turned-groups.ts";

export interface DefineHooks {
  /** Sees each chart that the part is about to be merged into, and may throw. */
  check?(known: KnownChart | null): void;
  /** Called after each step of a count that is not yet complete. */
  counted?(): void;
}

const partFields = [...chartFields, "inherit", "fiscalYearStart", "revision", "lockedThrough"];

export async function define(
  channel: WriteChannel,
  part: NullableChart,
  options?: Nullable<WriteOptions>,
  hooks: DefineHooks = {},
): Promise<Defined> {
  const dryRun = isDryRun(options);
  checkFields("a chart", part, partFields);
  const fields = Object.entries(JSON.parse(canonicalJson("a chart", part, bookLimits.chartBytes)));
  const { lockedThrough, ...given }: ChartPart = Object.fromEntries(
    fields.filter(([, value]) => value !== null),
  );
  refuseFault(revisionFault(given.revision));
  const locked = lockedThrough === undefined ? 0 : dayOf("lockedThrough", lockedThrough);
  return inCallOrder(channel, chartSubject, options, () =>
    merge(channel, given, locked, dryRun, hooks),
  );
}

/** @param locked - The day in the part's `lockedThrough`, or 0. */
async function merge(
  channel: WriteChannel,
  given: ChartPart,
  locked: number,
  dryRun: boolean,
  { check, counted }: DefineHooks,
): Promise<Defined> {
  if (channel.shared.unansweredChange !== null) await passUnanswered(channel);
  // What this call has done towards new patterns in `shared`. It has declared them with that version of the chart.
  let declaredVersion: number | null = null;
  let hasCounted = false;
  try {
    for (;;) {
      const known = await channel.findChart();
      if (known === null && hasMissingWord(channel.book))
        throw missingRefusal("book", channel.book);
      // The call's own declaration is no change that its caller has missed.
      if (known?.version !== declaredVersion) check?.(known);
      const before = known?.rules.chart;
      if (given.revision !== undefined && given.revision < (before?.revision ?? 0))
        return { changes: [], unlimited: [], newerRevision: before!.revision! };
      checkPart(channel.book, known, given, locked);
      const stated = { ...given };
      if (given.accounts) stated.accounts = spelt("accounts", given.accounts, before);
      if (given.shared) stated.shared = spelt("shared", given.shared, before);
      const after = mergedChart(before, stated);
      const conflict = known?.rules.conflict(after) ?? null;
      if (conflict !== null) throw new Refused("chart_conflict", conflict);
      const json = jsonOf(after);
      const rules = new Rules(after, rulesInForce(after));
      const gained = (known?.rules.shared ?? new SharedRules()).gainedBy(after.shared);
      for (const pattern of gained) checkCoversAccounts(pattern, rules);
      if (channel.strictness !== "copying") checkSharedSides(known?.rules, rules);
      const changes = changesOf(known?.rules, rules);
      checkLimits(known?.rules, rules, stated);
      const unlimited = droppedLimits(known?.rules, rules, stated, dryRun);
      if (known !== null && changes.length > 0) await checkGroupSides(channel, known.rules, rules);
      const added = known === null ? undefined : rules.currencies[known.currencies.length];
      if (added !== undefined && channel.strictness !== "copying")
        await checkOwnLimits(channel, added, rules, stated);
      if (dryRun && known !== null) await addNames(channel, unlimited, rules);
      // A rule may state what it has inherited so far, which only matters when the wider limit changes.
      const restates =
        (after.inherit && !isDeepStrictEqual(before?.accounts, after.accounts)) ||
        !isDeepStrictEqual(before?.shared, after.shared);
      const writes = !dryRun && (changes.length > 0 || restates);
      if (writes && before !== undefined && gained.length > 0) {
        const declared = declaring(before, after, gained);
        if (declared !== null) {
          if (await store(channel, known, jsonOf(declared))) declaredVersion = known!.version + 1;
          continue;
        }
        await countOlderAccounts(channel, () => {
          hasCounted = true;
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
      };
    }
  } catch (error) {
    throw declaredVersion !== null || hasCounted ? interrupted(error) : error;
  }
}

function checkPart(book: string, known: KnownChart | null, given: ChartPart, locked: number): void {
  if (locked > (known?.lockedThrough ?? 0)) {
    throw new Refused(
      "malformed",
      `a chart locks nothing; leave out lockedThrough, and lock through ${dayText(locked)} separately`,
    );
  }
  if (known === null && given.zone === undefined) {
    throw new Refused(
      "malformed",
      `the ledger has no book "${book}" yet, so zone must be given, such as "Europe/Berlin" or "UTC"`,
    );
  }
  if (known?.rules.chart.inherit && given.inherit === false) {
    throw new Refused(
      "chart_conflict",
      "inherit cannot be turned off; to remove the limit of a pattern, give it null",
    );
  }
}

/** The rules of a section by their patterns as the chart stores them. What has the wrong form passes through. */
function spelt<T>(section: "accounts" | "shared", rules: T, known: Chart | undefined): T {
  if (!isObject(rules)) return rules;
  const byPattern = new Map<string, unknown>();
  for (const [written, rule] of Object.entries(rules)) {
    const pattern = textOf("a name", written, bookLimits.nameBytes);
    const [place, stays] =
      section === "shared"
        ? ["shared", "cannot leave shared; to remove one of its limits, give it null"]
        : ["the chart", "cannot be removed; give it the limits it needs"];
    if (byPattern.has(pattern))
      refuseFault(`${place} has ${pattern} twice, in different spellings`);
    if (rule === null) refuseFault(`${pattern} ${stays}`);
    checkPattern(pattern, known);
    byPattern.set(pattern, rule);
  }
  return Object.fromEntries(byPattern) as T;
}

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

/** Whatever has the wrong form passes through the merge, so that `chartFault` names it. */
function mergedChart(known: Chart | undefined, part: ChartPart): Chart {
  // A stored chart without `inherit` has not kept its nulls, so inheriting would end intended overdrafts.
  const { revision, ...chart } = { ...(known ?? { inherit: true }), ...part } as Chart;
  if (isObject(chart.currencies)) chart.currencies = { ...known?.currencies, ...chart.currencies };
  if (isObject(chart.accounts) && isObject(chart.currencies)) {
    const given = (part.accounts ?? {}) as Chart["accounts"];
    for (const rule of Object.values(given)) trimLimits(rule, chart.currencies);
    const codes = Object.keys(chart.currencies);
    const added = codes.filter((code) => !Object.hasOwn(known?.currencies ?? {}, code));
    const currencies = { decimals: chart.currencies, added };
    const amounts = new AmountCount();
    // A new currency also changes the rules that the part omits.
    const all = Object.keys({ ...known?.accounts, ...given });
    chart.accounts = Object.fromEntries(
      all.map((name) => {
        const rule = mergedRule(ruleAt(known?.accounts, name), ruleAt(given, name), currencies);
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
  for (const field of ["revision", "zone", "fiscalYearStart", "inherit"] as const)
    compare({ field }, before?.[field], after[field]);
  for (const [code, decimals] of Object.entries(after.currencies))
    compare({ field: "decimals", of: code }, ruleAt(before?.currencies, code), decimals);
  for (const [pattern, rule] of Object.entries(inForce)) {
    for (const field of ["type", ...limitFields] as const)
      compare({ field, of: pattern }, ruleAt(known?.inForce, pattern)?.[field], rule[field]);
  }
  for (const [pattern, rule] of Object.entries(after.shared ?? {})) {
    if (rule.counting) continue;
    const old = ruleAt(before?.shared, pattern);
    const from = old?.counting ? undefined : old;
    for (const field of ["side", ...limitFields] as const)
      compare({ field: `shared.${field}`, of: pattern }, from?.[field], rule[field]);
  }
  return changes;
}
