/**
 * What the limits of a branch make of an entry (docs/protocol/books.md §10 and §9.1). It adds up the accounts each time, so
 * it has no sums that could go wrong. No life forces a hold.
 */
import {
  type Currency,
  covers,
  isPart,
  isUnder,
  type Line,
  type Post,
  type Settings,
  sharedRules,
} from "./calls.ts";
import { type Balances, Branch } from "./guards.ts";

/** An entry, with all balances of its book at three moments. */
export interface Move {
  readonly post: Post;
  readonly lines: readonly Line[];
  /** What is left of the hold that it settles. */
  readonly held: readonly Line[];
  readonly before: Balances;
  /** Before the entry, but without that hold. */
  readonly released: Balances;
  readonly after: Balances;
}

/** Whether it ends a hold with a line within the branch, and does more there than post what was held. */
function diverts({ post, lines, held }: Move, name: string, currency: Currency): boolean {
  const isIn = (line: Line, side: "debit" | "credit"): boolean =>
    line.currency === currency && isUnder(line[side], name);
  if (isPart(post) || !held.some((line) => isIn(line, "debit") && isIn(line, "credit")))
    return false;
  const pairOf = (line: Line): string => `${line.debit} ${line.credit} ${line.currency}`;
  const left = new Map<string, number>();
  for (const line of post.hold ? [] : held)
    left.set(pairOf(line), (left.get(pairOf(line)) ?? 0) + line.amount);
  return lines.some((line) => {
    const rest = (left.get(pairOf(line)) ?? -1) - line.amount;
    if (rest >= 0) left.set(pairOf(line), rest);
    return rest < 0 && (isIn(line, "debit") || isIn(line, "credit"));
  });
}

type Limits = Pick<Settings, "min" | "max">;

export function sharedLimitsOf(name: string, { sharedMin }: Settings = {}): Limits {
  const rule: Limits = sharedRules[name.replace(/:.*/, ":*") as keyof typeof sharedRules];
  return { ...rule, ...(sharedMin && { min: sharedMin }) };
}

export const nameLimitsOf = (settings: Settings = {}): Limits => ({
  min: covers(settings, "min") ? settings.min! : null,
  max: covers(settings, "max") ? settings.max! : null,
});

export function breaksSum(move: Move, name: string, currency: Currency, rule: Limits): boolean {
  const earlier = diverts(move, name, currency) ? move.released : move.before;
  const { force } = move.post;
  const forced = force?.past.includes("limits") ? `${force.account} ${currency}` : "";
  const unforced = new Map([...move.after].filter(([id]) => id !== forced));
  if (earlier.has(forced)) unforced.set(forced, earlier.get(forced)!);
  const excesses = (balances: Balances): number[] => {
    const branch = new Branch(name, currency, balances);
    return [
      Number(rule.min ?? Number.NEGATIVE_INFINITY) - branch.lowest("credit"),
      branch.highest("credit") - Number(rule.max ?? Number.POSITIVE_INFINITY),
    ];
  };
  return excesses(earlier).some((excess, bound) =>
    [move.after, unforced].every((balances) => excesses(balances)[bound]! > Math.max(0, excess)),
  );
}
