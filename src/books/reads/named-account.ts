/**
 * What `account` and `accounts` show of a name: its settings, with the limits in force. ../writes/shown-settings.ts takes that
 * back.
 */
import { hash } from "node:crypto";
import { type AccountType, sideOf } from "../../protocol/books/account-types.ts";
import { exactFields } from "../../protocol/books/branch-settings.ts";
import {
  isObject,
  type Limit,
  type LimitPart,
  limitIn,
  type Settings,
  type SharedLimits,
  type StoredSettings,
} from "../../protocol/books/chart.ts";
import { limitFields } from "../../protocol/books/inheritance.ts";
import { overlap, type Rules } from "../../protocol/books/rules.ts";
import { momentText, moneyText } from "../../protocol/books/texts.ts";
import type { Balance, Side } from "../../protocol/books/values.ts";
import { canonicalJson, nameOf } from "../input.ts";
import { type ReadChannel, readSettings } from "../transport/channel.ts";
import type { NamedAccount, SharedInForce } from "../types.ts";
import { type BranchSum, readSums } from "./shared-sums.ts";

function limitInForce(own: Limit | undefined, ofRule: LimitPart | undefined, rules: Rules): Limit {
  const limit = own ?? ofRule ?? null;
  if (!isObject(limit)) return limit;
  const limits = rules.currencies.map((code) => [
    code,
    limitIn(own, code) ?? limitIn(ofRule, code),
  ]);
  return Object.fromEntries(limits.filter(([, amount]) => amount !== null));
}

/** Null unless the name is a shared branch. */
export function sharedInForce(
  name: string,
  own: Settings["shared"],
  rules: Rules,
): (SharedInForce & { side: Side }) | null {
  const side = rules.shared.sideOf(name);
  if (side === null) return null;
  const patterns = rules.shared.matching(name);
  const limits: SharedLimits = {};
  for (const field of limitFields) {
    const first =
      own?.[field] ?? patterns.find(({ rule }) => rule[field] !== undefined)?.rule[field];
    if (typeof first === "string") limits[field] = first;
    if (!isObject(first)) continue;
    const amounts = rules.currencies.flatMap((code) => {
      const amount = rules.shared.limitOf(name, field, code, own ?? undefined);
      return amount == null ? [] : [[code, amount]];
    });
    if (amounts.length > 0) limits[field] = Object.fromEntries(amounts);
  }
  return { side, ...limits };
}

/** A group has no type. Programs rely on that field, so it gets one whose sign is that of its sum. */
function typeOfGroup(name: string, side: Side, { inForce }: Rules): AccountType {
  const parts = name.split(":");
  const isBelow = (pattern: string[]): boolean =>
    pattern.length > parts.length && overlap(pattern.slice(0, parts.length), parts);
  for (const [pattern, { type }] of Object.entries(inForce))
    if (sideOf(type) === side && isBelow(pattern.split(":"))) return type;
  return side === "debit" ? "asset" : "liability";
}

/**
 * Null for a name that is neither an account, nor a group that has something to show. Its `version` is a digest of
 * what it shows. So it also follows the limits of the chart, and a restore cannot give it to other settings.
 */
export function namedAccount(name: string, own: StoredSettings, rules: Rules): NamedAccount | null {
  const shown = settingsInForce(name, own, rules);
  const json = canonicalJson("settings", shown, Number.POSITIVE_INFINITY);
  return shown && { ...shown, version: hash("sha256", json).slice(0, 16) };
}

function settingsInForce(name: string, stored: StoredSettings, rules: Rules): NamedAccount | null {
  const { branch: _, ...settings } = stored;
  const rule = rules.of(name);
  const shared = sharedInForce(name, settings.shared, rules);
  if (rule === null) {
    const { title, tags = {}, frozen, frozenBelow } = settings;
    const isShown = shared || title || Object.keys(tags).length > 0 || frozen || frozenBelow;
    if (!isShown || !rules.hasBelow(name)) return null;
    const side = shared?.side ?? (rules.onSide("debit").hasBelow(name) ? "debit" : "credit");
    const type = typeOfGroup(name, side, rules);
    return { name, type, groupOnly: true, ...settings, ...(shared && { shared }) };
  }
  const account: NamedAccount = { name, type: rule.type, ...settings, ...(shared && { shared }) };
  for (const side of limitFields) {
    const limit = limitInForce(settings[side], rule[side], rules);
    if (limit !== null) account[side] = limit;
  }
  const exact = exactFields(stored);
  return exact.length > 0 ? { ...account, exact } : account;
}

function balanceOf(sum: BranchSum, side: Side): Balance {
  const [posted, held, incoming] =
    side === "debit"
      ? [sum.net, sum.creditsHeld, sum.debitsHeld]
      : [-sum.net, sum.debitsHeld, sum.creditsHeld];
  return {
    posted: moneyText(posted, sum.currency),
    held: moneyText(held, sum.currency),
    available: moneyText(posted - held, sum.currency),
    incoming: moneyText(incoming, sum.currency),
    version: momentText(sum.version),
    side,
  };
}

export async function readAccount(
  channel: ReadChannel,
  given: string,
): Promise<NamedAccount | undefined> {
  const name = nameOf("the account", given);
  const knewBranch = (channel.chart?.rules.shared.sideOf(name) ?? null) !== null;
  // Sent together, both reads keep their place among the caller's other calls.
  const [{ settings }, early] = await Promise.all([
    readSettings(channel, name),
    knewBranch ? readSums(channel, name) : null,
  ]);
  const account = namedAccount(name, settings, channel.chart!.rules) ?? undefined;
  const side = account?.shared?.side;
  if (side === undefined) return account;
  const sums = early ?? (await readSums(channel, name));
  const balances = sums.map((sum) => [sum.currency.code, balanceOf(sum, side)]);
  return { ...account!, balances: Object.fromEntries(balances) };
}
