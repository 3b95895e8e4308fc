/**
 * Turns what `account` has returned back into settings (../reads/named-account.ts).
 *
 * Invariant: a limit that it only showed for the chart does not become the name's own, so it still follows the chart.
 */
import { isDeepStrictEqual } from "node:util";
import {
  isObject,
  type Limit,
  type LimitPart,
  limitIn,
  type NewSettings,
  type Settings,
} from "../../protocol/books/chart.ts";
import { limitFields } from "../../protocol/books/inheritance.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Rules } from "../../protocol/books/rules.ts";
import { amountIn } from "../../protocol/books/shared.ts";
import { nameOf } from "../input.ts";
import { sharedInForce } from "../reads/named-account.ts";
import type { NamedAccount, SharedInForce } from "../types.ts";

/** The limit without the parts that are only shown for the chart. */
function ownPart(
  shown: LimitPart | undefined,
  own: Limit | undefined,
  ofRule: LimitPart | undefined,
): LimitPart | undefined {
  if (!isObject(shown)) return !own && shown === ofRule ? undefined : shown;
  const kept = Object.entries(shown).filter(
    ([code, amount]) => limitIn(own, code) !== null || amount !== limitIn(ofRule, code),
  );
  return kept.length === 0 && !own ? undefined : Object.fromEntries(kept);
}

/**
 * Undefined if the caller has changed none of its limits.
 * @param wasShown - Otherwise the caller has stated them all, with a `side` as in the chart.
 */
function editedShared(
  { side, ...given }: SharedInForce,
  name: string,
  own: Settings["shared"],
  rules: Rules,
  wasShown: boolean,
): SharedInForce | undefined {
  const shown = sharedInForce(name, own, rules);
  if (shown === null) return given;
  if (side !== shown.side)
    throw new Refused(
      "chart_conflict",
      `the shared limits of ${name} have the side ${shown.side}, which cannot change`,
    );
  for (const field of wasShown ? limitFields : []) {
    const [limit, known] = [given[field], own?.[field]];
    if (isDeepStrictEqual(limit, shown[field])) delete given[field];
    else if (isObject(limit)) {
      const kept = Object.entries(limit).filter(
        ([code, amount]) =>
          amountIn(known, code) != null || amount !== rules.shared.limitOf(name, field, code),
      );
      given[field] = Object.fromEntries(kept);
    }
  }
  return Object.keys(given).length === 0 ? undefined : given;
}

/** Whatever has the wrong form passes through, so that `settingsFault` names it. */
export function settingsIn(
  written: NewSettings & Partial<Pick<NamedAccount, "name" | "type" | "groupOnly" | "shared">>,
  account: string,
  own: Settings,
  rules: Rules,
): NewSettings {
  if (!isObject(written as unknown)) return written;
  const given = { ...written };
  const wasShown = given.name !== undefined || given.type !== undefined;
  if (given.shared?.side === null) delete given.shared.side;
  if (given.shared?.side !== undefined) {
    given.shared = editedShared(given.shared, account, own.shared, rules, wasShown);
    if (given.shared === undefined) delete given.shared;
  }
  if (!wasShown || !rules.hasBranch(account)) return given;
  const rule = rules.of(account);
  const { name = account, type = rule?.type, groupOnly: _, ...settings } = given;
  if (nameOf("name", name) !== account)
    throw new Refused(
      "malformed",
      `the settings of ${name} cannot be given to ${account}; leave out name and type`,
    );
  if (rule === null) return settings;
  if (type !== rule.type)
    throw new Refused(
      "chart_conflict",
      `${account} has the type ${rule.type}, which cannot change`,
    );
  for (const side of limitFields) {
    settings[side] = ownPart(settings[side], own[side], rule[side]);
    if (settings[side] === undefined) delete settings[side];
  }
  return settings;
}
