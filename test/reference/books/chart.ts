/** Charts and settings in the reference model: which are valid, which rule a name has, and what a limit is. */
import { demand, isName } from "./wire.ts";

export const types = ["asset", "expense", "liability", "equity", "income"] as const;
export type Limit = string | Record<string, string> | null | undefined;

export interface Rule {
  type: (typeof types)[number];
  min?: Limit;
  max?: Limit;
}

export type SharedLimit = string | Record<string, string | null> | null | undefined;

export interface SharedLimits {
  min?: SharedLimit;
  max?: SharedLimit;
}

export interface SharedRule extends SharedLimits {
  side: "debit" | "credit";
  counting?: true;
}

export interface Chart {
  zone: string;
  currencies: Record<string, number>;
  accounts: Record<string, Rule>;
  shared?: Record<string, SharedRule> | undefined;
}

export interface Settings {
  title?: string | null;
  tags?: Record<string, string>;
  min?: Limit;
  max?: Limit;
  frozen?: boolean;
  frozenBelow?: boolean;
  shared?: SharedLimits;
  branch?: Partial<Record<"frozen" | "min" | "max", true>>;
}

function entriesOf(value: unknown, countMax: number): [string, unknown][] {
  demand(typeof value === "object" && value !== null && !Array.isArray(value));
  demand(Object.keys(value).length <= countMax);
  return Object.entries(value);
}

function checkFields(value: unknown, ...fields: string[]): void {
  demand(entriesOf(value, fields.length).every(([field]) => fields.includes(field)));
}

function checkLimit(limit: unknown, { currencies }: Chart): void {
  const isDecimal = (value: unknown, decimals: number): boolean =>
    typeof value === "string" &&
    /^-?\d{1,19}(\.\d+)?$/.test(value) &&
    (value.split(".")[1] ?? "").length <= decimals;
  if (limit === undefined || limit === null || isDecimal(limit, 18)) return;
  demand(
    entriesOf(limit, 1000).every(
      ([code, value]) => Object.hasOwn(currencies, code) && isDecimal(value, currencies[code]!),
    ),
  );
}

function checkSharedLimits({ min, max }: SharedLimits, chart: Chart): void {
  for (const limit of [min, max]) {
    if (typeof limit !== "object" || limit === null) checkLimit(limit, chart);
    else
      for (const [code, amount] of entriesOf(limit, 1001)) {
        demand(amount === null || typeof amount === "string");
        checkLimit(code === "*" ? amount : { [code]: amount ?? "0" }, chart);
      }
  }
}

function checkShared(chart: Chart): void {
  const rules = entriesOf(chart.shared, 250) as [string, SharedRule][];
  for (const [pattern, rule] of rules) {
    checkFields(rule, "side", "min", "max", "counting");
    demand(isName(exampleOf(pattern, pattern)) && ["debit", "credit"].includes(rule.side));
    if ("counting" in rule) demand(rule.counting === true && Object.keys(rule).length === 2);
    checkSharedLimits(rule, chart);
  }
  const split = rules.map(([pattern, { side }]) => ({ parts: pattern.split(":"), side }));
  demand(new Set(split.map(({ parts }) => parts.length)).size <= 4);
  for (const { parts, side } of split) {
    const excludes = (part: string, at: number) =>
      part !== "*" && ![part, "*"].includes(parts[at]!);
    const others = split.filter((one) => one.side !== side && one.parts.length === parts.length);
    demand(others.every((other) => other.parts.some(excludes)));
  }
}

export function parseChart(json: string, level: number): Chart {
  const chart: Chart = JSON.parse(json);
  checkFields(chart, "zone", "currencies", "accounts", ...(level < 8 ? [] : ["shared"]));
  demand(typeof chart.zone === "string" && /^[a-z][\w+/-]{0,63}$/i.test(chart.zone));
  for (const [code, decimals] of entriesOf(chart.currencies, 1000)) {
    demand(
      /^[a-z][\w.-]{0,23}$/i.test(code) &&
        typeof decimals === "number" &&
        /^(\d|1[0-8])$/.test(`${decimals}`),
    );
  }
  demand(
    entriesOf(chart.accounts, 5000).filter(([pattern]) => pattern.includes("*")).length <= 250,
  );
  for (const [pattern, rule] of Object.entries(chart.accounts)) {
    checkFields(rule, "type", "min", "max");
    demand(isName(exampleOf(pattern, pattern)) && types.includes(rule.type));
    checkLimit(rule.min, chart);
    checkLimit(rule.max, chart);
  }
  if (chart.shared !== undefined) checkShared(chart);
  return chart;
}

export function parseSettings(json: string, chart: Chart, level: number): Settings {
  const settings: Settings = JSON.parse(json);
  checkFields(
    settings,
    "title",
    "tags",
    "min",
    "max",
    "frozen",
    ...(level < 5 ? [] : ["frozenBelow"]),
    ...(level < 8 ? [] : ["shared"]),
    ...(level < 9 ? [] : ["branch"]),
  );
  if (settings.branch !== undefined) {
    checkFields(settings.branch, "frozen", "min", "max");
    demand(Object.values(settings.branch).every((value) => value === true));
  }
  if (settings.shared !== undefined) {
    checkFields(settings.shared, "min", "max");
    checkSharedLimits(settings.shared, chart);
  }
  const { title = null, tags = {}, frozen = false, frozenBelow = false } = settings;
  demand(typeof frozenBelow === "boolean");
  demand((title === null || typeof title === "string") && typeof frozen === "boolean");
  for (const [name, value] of entriesOf(tags, 32)) {
    demand(
      name !== "" &&
        !name.includes("\0") &&
        typeof value === "string" &&
        Buffer.byteLength(name + value) <= 512,
    );
  }
  checkLimit(settings.min, chart);
  checkLimit(settings.max, chart);
  return settings;
}

/** Whether the field freezes or limits the accounts below its name (docs/protocol/books.md §9.1). */
export const covers = (settings: Settings, field: "frozen" | "min" | "max"): boolean =>
  Boolean(settings.branch?.[field] && settings[field]);

export const limitsBranch = (settings: Settings): boolean =>
  covers(settings, "min") || covers(settings, "max");

/** Part by part, a pattern that names the part wins over one with a `*`, and that over one which has ended. */
export function ruleOf({ accounts }: Chart, name: string): Rule | undefined {
  const parts = name.split(":");
  let patterns = Object.keys(accounts)
    .map((pattern) => pattern.split(":"))
    .filter(
      (pattern) =>
        pattern.length === parts.length ||
        (pattern.length < parts.length && pattern.at(-1) === "*"),
    )
    .filter((pattern) => pattern.every((part, at) => part === "*" || part === parts[at]));
  for (const [at, part] of parts.entries()) {
    const best = [part, "*"].find((wanted) => patterns.some((pattern) => pattern[at] === wanted));
    patterns = patterns.filter((pattern) => pattern[at] === best);
  }
  return patterns[0] && accounts[patterns[0].join(":")];
}

/** A name that matches both patterns, if any does. */
function exampleOf(...patterns: [string, string]): string {
  const [longer, shorter] = patterns
    .map((pattern) => pattern.split(":"))
    .sort((a, b) => b.length - a.length);
  return longer!
    .map((part, at) => [part, shorter![at] ?? "*", "?"].find((one) => one !== "*"))
    .join(":");
}

export function conflicts(old: Chart, next: Chart): boolean {
  const currencies = Object.entries(next.currencies);
  if (Object.entries(old.currencies).some((currency, at) => `${currency}` !== `${currencies[at]}`))
    return true;
  const patterns = Object.keys(old.accounts);
  if (patterns.some((pattern) => old.accounts[pattern]!.type !== next.accounts[pattern]?.type))
    return true;
  return Object.keys(next.accounts)
    .filter((added) => !patterns.includes(added))
    .flatMap((added) => patterns.map((pattern) => exampleOf(added, pattern)))
    .some((name) => ![undefined, ruleOf(next, name)?.type].includes(ruleOf(old, name)?.type));
}

/** The first of the limits that covers the currency, as the last whole number of units within it. */
export function boundOf(
  chart: Chart,
  currency: number,
  side: "min" | "max",
  ...limits: Limit[]
): bigint | null {
  const [code, decimals] = Object.entries(chart.currencies)[currency]!;
  const limit = limits
    .map((one) => (typeof one === "object" ? one?.[code] : one))
    .find((one) => typeof one === "string");
  if (limit === undefined) return null;
  const scale = 10n ** BigInt(limit.split(".")[1]?.length ?? 0);
  const exact = BigInt(limit.replace(".", "")) * 10n ** BigInt(decimals);
  const units = exact / scale;
  if (side === "min") return units * scale < exact ? units + 1n : units;
  return units * scale > exact ? units - 1n : units;
}
