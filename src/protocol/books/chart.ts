/**
 * A book's chart and a name's settings. Both travel and are stored as JSON. The library and the state machine check them
 * with the same functions, which return a sentence for the first fault, or null. No check depends on Unicode tables or
 * on a time zone database, so all replicas agree.
 */

import { nearestName } from "../../core/edit-distance.ts";
import { type AccountType, accountTypes } from "./account-types.ts";
import { isName } from "./entry.ts";
import { bookLimits } from "./format.ts";
import { SharedRules } from "./shared.ts";
import type { Side } from "./values.ts";
import { allocateWords, WordWriter } from "./words.ts";

/**
 * A limit for all currencies, such as `"-20.00"`, or by currency, such as `{ USD: "-20.00" }`. In a chart, the key
 * `"*"` stands for currencies that are added later.
 */
export type Limit = string | Record<string, string> | null;

/**
 * A change to a `Limit`. `{ USD: null }` removes the limit in USD. The key `"*"` stands for all other currencies,
 * including later ones.
 */
export type LimitPart = string | Record<string, string | null> | null;

export interface Limits {
  /** The least available balance: what is posted, less what is held. */
  min?: LimitPart | undefined;
  /** The greatest balance, counting what holds may still add. */
  max?: LimitPart | undefined;
}

/**
 * The type and limits of a name or pattern. With `inherit`, an omitted limit comes from a wider pattern. `null` means
 * no limit.
 */
export interface Rule extends Limits {
  type: AccountType;
}

/** Limits on the sum of a name and all accounts below it. */
export interface SharedLimits {
  /** The least available sum: what is posted, less what is held. */
  min?: LimitPart | undefined;
  /** The greatest sum, counting what holds may still add. */
  max?: LimitPart | undefined;
}

/**
 * The shared limits of each name that a pattern matches. An omitted limit comes from a wider pattern. `null` means no
 * limit.
 */
export interface SharedRule extends SharedLimits {
  /** The side that counts as positive. It never changes. */
  side: Side;
  /** Set while `define` adds up the existing accounts of a new pattern. Its limits apply only afterwards. */
  counting?: boolean | undefined;
}

/** The chart of accounts: the names and currencies that a book allows. */
export interface Chart {
  /** An IANA time zone, such as `"Europe/Berlin"`. It decides which day today is. */
  zone: string;
  /** The decimals of each currency or unit. */
  currencies: Record<string, number>;
  /** The rules by name or pattern. A `*` stands for one part of a name, and at the end for one or more. */
  accounts: Record<string, Rule>;
  /** Limits on the sum of a name and all accounts below it. Here, each `*` stands for exactly one part. */
  shared?: Record<string, SharedRule> | undefined;
  /** A rule without a limit takes that of a wider pattern of the same type. */
  inherit?: boolean | undefined;
  /** The month and day on which a fiscal year begins, such as `"04-01"`. Default `"01-01"`. Only reports use it. */
  fiscalYearStart?: string | undefined;
  /** A whole number from 1. `define` ignores a chart whose revision is below the book's. */
  revision?: number | undefined;
}

/**
 * What `update` sets for one name. `min` and `max` replace the chart's limits for that account, and also limit its sum
 * with all accounts below it.
 */
export interface Settings {
  /** The least available balance: what is posted, less what is held. */
  min?: Limit | undefined;
  /** The greatest balance, counting what holds may still add. */
  max?: Limit | undefined;
  /** A name for people, which reports show. `null` removes it. */
  title?: string | null | undefined;
  /** `accounts({ tags })` finds the name by them. */
  tags?: Record<string, string> | undefined;
  /** No money may move at or below the name, also in accounts that open later. Holds can still be released, and expire. */
  frozen?: boolean | undefined;
  /** A second freeze of the name and all below it, which is set and lifted apart from `frozen`. */
  frozenBelow?: boolean | undefined;
  /** For a name that the chart's `shared` matches: its own shared limits. `null` resets them to the chart's. */
  shared?: SharedLimits | null | undefined;
}

/** The settings that also cover the accounts below a name, unless `update` got `exact`. */
export type BranchField = "frozen" | "min" | "max";

/** The settings that you pass to `update`. */
export interface NewSettings extends Omit<Settings, "min" | "max">, Limits {
  /** As `account` returned it. If the settings differ by now, the call fails with `version_changed`. */
  version?: string | undefined;
  /** With `true`, the `frozen`, `min` and `max` of this call bind only the name's own account. A list names some of them. */
  exact?: boolean | readonly BranchField[] | undefined;
  /** Lets you pass back the `StoredSettings` of a record. `exact` overrides it. */
  branch?: StoredSettings["branch"];
}

/** Settings as a record has them. */
export interface StoredSettings extends Settings {
  /** The fields that cover the accounts below the name. The others bind only its own account. */
  branch?: Partial<Record<BranchField, true>> | undefined;
}

type Fault = string | null;

export const bookNamePattern = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/;
export const currencyPattern = /^[A-Za-z][A-Za-z0-9_.-]{0,23}$/;
export const limitPattern = /^(-?)(\d{1,19})(?:\.(\d{1,18}))?$/;

export const nameRules = `up to ${bookLimits.nameDepth} parts between colons and ${bookLimits.nameBytes} bytes, without "*", control characters or extra spaces`;

/** False for arrays, and for a `Map` or `Date`, whose content would be lost. */
export function isObject(value: unknown): value is Record<string, unknown> {
  return Object.prototype.toString.call(value) === "[object Object]";
}

const quoted = (text: string): string => JSON.stringify(text.slice(0, 80));

export function fieldsFault(what: string, value: unknown, fields: readonly string[]): Fault {
  if (!isObject(value)) return `${what} must be an object`;
  // Unlike `Object.keys`, this allocates nothing.
  for (const field in value) {
    if (fields.includes(field) || !Object.hasOwn(value, field)) continue;
    const nearest = nearestName(field, fields);
    const remedy = nearest ? `did you mean ${nearest}?` : `it has ${fields.join(", ")}`;
    return `${what} has no field ${quoted(field)}; ${remedy}`;
  }
  return null;
}

const scratch = allocateWords(2 + bookLimits.tagBytes / 4);
const writer = new WordWriter();

function fits(text: string, bytesMax: number): boolean {
  return writer.open(scratch).text(text) <= bytesMax && !writer.full;
}

export function isNameText(text: string): boolean {
  return fits(text, bookLimits.nameBytes) && isName(scratch, 0);
}

export function tagsFault(tags: unknown): Fault {
  if (!isObject(tags)) return "tags must be an object of strings";
  const names = Object.keys(tags);
  if (names.length > bookLimits.tags) return `tags may have at most ${bookLimits.tags} names`;
  for (const name of names) {
    const value = tags[name];
    if (name === "" || name.includes("\0")) return `${quoted(name)} cannot be the name of a tag`;
    if (typeof value !== "string") return `tag ${quoted(name)} must be a string`;
    if (3 * (name.length + value.length) <= bookLimits.tagBytes) continue;
    if (fits(name + value, bookLimits.tagBytes)) continue;
    return `tag ${quoted(name)} may have at most ${bookLimits.tagBytes} bytes with its value`;
  }
  return null;
}

function limitFault(what: string, limit: unknown, currencies: Record<string, unknown>): Fault {
  if (limit === undefined || limit === null) return null;
  const form = `${what} must be a string such as "0", without a currency, or an object such as { USD: "-20.00" }`;
  if (!isObject(limit)) return typeof limit === "string" && limitPattern.test(limit) ? null : form;
  for (const [currency, amount] of Object.entries(limit)) {
    if (!Object.hasOwn(currencies, currency)) {
      return `${what} names ${quoted(currency)}, which is no currency of the chart`;
    }
    const match = typeof amount === "string" ? limitPattern.exec(amount) : null;
    if (match === null) return form;
    if ((match[3] ?? "").length > Number(currencies[currency])) {
      return `${what} has more decimals than ${currency}, which has ${currencies[currency]}`;
    }
  }
  return null;
}

/** The limit for one currency, or null if there is none. */
export function limitIn(limit: LimitPart | undefined, currency: string): string | null {
  if (!isObject(limit)) return limit ?? null;
  return Object.hasOwn(limit, currency) ? limit[currency]! : null;
}

function patternFault(what: string, pattern: string): Fault {
  if (isNameText(pattern.replace(/(?<=^|:)\*(?=:|$)/g, "x"))) return null;
  return `${what} must be a name of ${nameRules}; a whole part may be "*"`;
}

function ruleFault(pattern: string, rule: unknown, currencies: Record<string, unknown>): Fault {
  const what = `account ${quoted(pattern)}`;
  const fault = patternFault(what, pattern) ?? fieldsFault(what, rule, ["type", "min", "max"]);
  if (fault !== null) return fault;
  const { type, min, max } = rule as Rule;
  if (!accountTypes.includes(type)) return `${what} needs a type: ${accountTypes.join(", ")}`;
  return (
    limitFault(`min of ${what}`, min, currencies) ?? limitFault(`max of ${what}`, max, currencies)
  );
}

/** The ledger reads such a limit as it is stated, with its `null`s and its `"*"`. */
function sharedLimitFault(
  what: string,
  limit: unknown,
  currencies: Record<string, unknown>,
): Fault {
  if (!isObject(limit)) return limitFault(what, limit, currencies);
  const { "*": others, ...named } = limit;
  const amounts = Object.entries(named).map(([code, amount]) => [code, amount ?? "0"]);
  return (
    limitFault(what, isObject(others) ? 0 : others, currencies) ??
    limitFault(what, Object.fromEntries(amounts), currencies)
  );
}

function sharedLimitsFault(what: string, limits: unknown, currencies: Chart["currencies"]): Fault {
  const { min, max } = limits as SharedLimits;
  return (
    sharedLimitFault(`min of ${what}`, min, currencies) ??
    sharedLimitFault(`max of ${what}`, max, currencies)
  );
}

function sharedRuleFault(pattern: string, rule: unknown, currencies: Chart["currencies"]): Fault {
  const what = `${quoted(pattern)} in shared`;
  const fault =
    patternFault(what, pattern) ?? fieldsFault(what, rule, ["side", "min", "max", "counting"]);
  if (fault !== null) return fault;
  const { side, min, max, counting } = rule as SharedRule;
  if (side !== "debit" && side !== "credit")
    return `${what} needs a side: "credit" if what you owe counts as positive, or "debit" if what you have or are owed does`;
  if (counting !== undefined && (counting !== true || min !== undefined || max !== undefined))
    return `${what} can only have counting: true, and only without limits`;
  return sharedLimitsFault(what, rule, currencies);
}

function sharedFault(shared: unknown, currencies: Chart["currencies"]): Fault {
  if (!isObject(shared))
    return 'shared must be an object such as { "credit:*": { side: "debit", max: "1000" } }';
  const patterns = Object.keys(shared);
  if (patterns.length > bookLimits.patterns)
    return `shared may have ${bookLimits.patterns} patterns; give a single branch its limit with update`;
  for (const pattern of patterns) {
    const fault = sharedRuleFault(pattern, shared[pattern], currencies);
    if (fault !== null) return fault;
  }
  const rules = new SharedRules(shared as Chart["shared"]);
  if (rules.depths.length <= bookLimits.sharedDepths) return rules.clash;
  return `the patterns in shared may have ${bookLimits.sharedDepths} different numbers of parts`;
}

/**
 * Names that `Intl` takes for a place that the writer may not mean: `BST` for Dhaka, or `EST` for Panama, which has no summer
 * time. Stored charts may have them, so they are no fault of a chart.
 */
export const isZoneAbbreviation = (name: string): boolean =>
  /^(?!utc$|gmt$)[a-z]{3}$|^[^/]*\d[^/]*$|^systemv\//i.test(name);

export const chartFields = ["zone", "currencies", "accounts", "shared"];

/** Of a chart as the ledger reads it: without chart-notes.ts. */
export function chartFault(chart: unknown): Fault {
  const fault = fieldsFault("a chart", chart, chartFields);
  if (fault !== null) return fault;
  const { zone, currencies, accounts, shared } = chart as Record<string, unknown>;
  if (typeof zone !== "string" || !/^[A-Za-z][A-Za-z0-9_+/-]{0,63}$/.test(zone)) {
    return 'zone must be the name of a time zone, such as "Europe/Berlin" or "UTC"';
  }
  if (!isObject(currencies)) return "currencies must be an object such as { USD: 2 }";
  if (!isObject(accounts)) return 'accounts must be an object such as { bank: { type: "asset" } }';
  const patterns = Object.keys(accounts);
  if (
    Object.keys(currencies).length > bookLimits.currencies ||
    patterns.length > bookLimits.rules ||
    patterns.filter((pattern) => pattern.includes("*")).length > bookLimits.patterns
  ) {
    return `a chart may have ${bookLimits.currencies} currencies and ${bookLimits.rules} accounts, ${bookLimits.patterns} of them with "*"`;
  }
  for (const [currency, decimals] of Object.entries(currencies)) {
    if (!currencyPattern.test(currency)) {
      return `currency ${quoted(currency)} must be a letter and up to 23 more letters, digits, "_", "." or "-"`;
    }
    const whole = typeof decimals === "number" && Number.isInteger(decimals);
    if (!whole || decimals < 0 || decimals > bookLimits.decimals) {
      return `currency ${currency} must have a number of decimals from 0 to ${bookLimits.decimals}`;
    }
  }
  for (const pattern of patterns) {
    const fault = ruleFault(pattern, accounts[pattern], currencies);
    if (fault !== null) return fault;
  }
  return shared === undefined ? null : sharedFault(shared, currencies as Chart["currencies"]);
}

const freezes = ["frozen", "frozenBelow"];
const settingsFields = ["title", "tags", "min", "max", ...freezes, "shared"];

/** Of settings that may have the field `branch`. */
export function storedSettingsFault(settings: unknown, chart: Chart): Fault {
  if (!isObject(settings) || settings["branch"] === undefined)
    return settingsFault(settings, chart);
  const { branch, ...others } = settings;
  const fault = fieldsFault("branch", branch, ["frozen", "min", "max"]);
  if (fault !== null) return fault;
  if (Object.values(branch!).some((value) => value !== true))
    return "a field of branch must be true";
  return settingsFault(others, chart);
}

export function settingsFault(settings: unknown, { currencies }: Chart): Fault {
  const fault = fieldsFault("settings", settings, settingsFields);
  if (fault !== null) return fault;
  const given = settings as Record<string, unknown>;
  const { title, tags = {}, min, max, shared = {} } = given;
  if (typeof (title ?? "") !== "string") return "title must be a string or null";
  for (const field of freezes) {
    if (given[field] !== undefined && typeof given[field] !== "boolean")
      return `${field} must be true or false`;
  }
  return (
    tagsFault(tags) ??
    limitFault("min", min, currencies) ??
    limitFault("max", max, currencies) ??
    fieldsFault("shared", shared, ["min", "max"]) ??
    sharedLimitsFault("shared", shared, currencies)
  );
}
