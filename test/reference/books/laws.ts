/**
 * The laws of money, which judge the model itself. They use none of its rules, sums or remainders, but only what an auditor
 * has: the stored settings, the lines of entries and the totals of accounts. The ledger equals the model byte for byte, so
 * a rule that is wrong in both breaks a law here.
 *
 * Each function throws if its law is broken. They ask less than the rules do, and know only the exceptions of the manual.
 */
import { type Booked, isUnder, lineageOf, type Resolved, sum } from "./book.ts";
import { boundOf } from "./chart.ts";
import { itemLines } from "./refunds.ts";
import type { Refusal } from "./rules.ts";
import { type AccountKey, currencyOf, type Line, lineMemosOf, nameOf } from "./wire.ts";

/** What the laws must meet, or they would hold for lack of a case. */
export const lawSituations = [
  "forced below a frozen name",
  "branch reaches its name's limit",
  "hold ends beyond a name's limit",
  "repayment beyond a name's limit",
  "item is refunded again after a bounce",
] as const;
type Count = (situation: (typeof lawSituations)[number]) => void;

function law(holds: boolean, { entry }: Resolved, breach: string): void {
  if (!holds) throw new Error(`a law of money is broken: the entry "${entry.key}" ${breach}`);
}

/** For an entry that was just booked. */
export function requireLaws(booked: Booked, count: Count): void {
  requireFreezes(booked, count);
  requireLimits(booked, count);
  if (booked.entry.reverses) requireNetRefunds(booked, count);
}

/** Nothing moves at or below a frozen name without `force`. */
function requireFreezes(booked: Booked, count: Count): void {
  const { book, entry, lines } = booked;
  if (entry.action === "release-part") return;
  for (const { debit, credit, amount } of lines) {
    for (const name of amount > 0n ? [nameOf(debit), nameOf(credit)] : []) {
      const frozen = lineageOf(name).find((above) => {
        const { frozen, frozenBelow, branch } = book.settingsOf(above);
        return frozenBelow || (frozen && (above === name || branch?.frozen));
      });
      if (frozen === undefined) continue;
      const isForced = entry.forces.some((force) => force.name === name && force.past & 2);
      law(isForced, booked, `moves ${name} although ${frozen} is frozen`);
      if (frozen !== name) count("forced below a frozen name");
    }
  }
}

/** No entry without `force` takes the balance of a name beyond its limit from `update`, whatever becomes of open holds. */
function requireLimits(booked: Booked, count: Count): void {
  const { book, entry, accounts, lines, released } = booked;
  if (entry.forces.some(({ past }) => past & 1)) return;
  for (const key of new Set(accounts.flatMap(lineageOf) as AccountKey[])) {
    const settings = book.settingsOf(nameOf(key));
    for (const bound of ["min", "max"] as const) {
      if (!settings.branch?.[bound]) continue;
      const limit = boundOf(book.chart, currencyOf(key), bound, settings[bound]);
      if (limit === null) continue;
      const branch = book.branches.get(key) ?? [];
      const byDebit = book.growsByDebit(key) === (bound === "max");
      const excess = (isBefore: boolean): bigint => {
        const towards = branch.map((account) => {
          const { postings } = book.accounts.get(account)!;
          const totals = postings.at(isBefore && postings.at(-1)!.of === booked ? -2 : -1)?.after;
          if (totals === undefined) return 0n;
          const { debits, credits, debitsHeld, creditsHeld } = totals;
          return byDebit ? debits - credits + debitsHeld : credits - debits + creditsHeld;
        });
        return sum(towards) - (bound === "max" ? limit : -limit);
      };
      const [before, after] = [excess(true), excess(false)];
      law(after <= 0n || after <= before, booked, `takes ${key} beyond its ${bound}`);
      if (branch.length < 2) continue;
      if (after === 0n && before < 0n) count("branch reaches its name's limit");
      if (after <= 0n) continue;
      const touches = ({ debit, credit }: Line) => isUnder(debit, key) || isUnder(credit, key);
      if (released.some(touches)) count("hold ends beyond a name's limit");
      else if (after < before && lines.some(touches)) count("repayment beyond a name's limit");
    }
  }
}

/**
 * A capture as held, a release and a repayment pass every limit.
 * @param growsByDebit - The side of the account or sum that has refused the entry.
 */
export function requireFairRefusal(
  resolved: Resolved,
  { status, about }: Refusal,
  growsByDebit: boolean,
  isOfBranch: boolean,
): void {
  const { entry, lines, released } = resolved;
  const { account } = about!;
  const has = (key: AccountKey) => (isOfBranch ? isUnder(key, account) : key === account);
  const side = growsByDebit === (status === "above_maximum") ? "debit" : "credit";
  const nears = (line: Line) => line.amount > 0n && has(line[side]);
  law(lines.some(nears), resolved, `only repays or releases, but ${account} refuses it`);
  const total = (all: readonly Line[], line: Line) =>
    sum(all.map((one) => (pairOf(one) === pairOf(line) ? one.amount : 0n)));
  const isHeld = (line: Line) =>
    released.some((one) => pairOf(one) === pairOf(line)) &&
    total(lines, line) <= total(released, line);
  const takesHeld = !entry.hold && entry.action !== "increase" && lines.every(isHeld);
  law(!takesHeld, resolved, `takes only what is held, but ${account} refuses it`);
}

const pairOf = ({ debit, credit }: Line): string => [debit, credit].join("\n");
const backOf = ({ debit, credit }: Line): string => [credit, debit].join("\n");

/** What an entry has moved between two accounts, less what its reversals have taken back for good. */
function kept({ lines, followers }: Booked, line: Line): bigint {
  const back = { ...line, debit: line.credit, credit: line.debit };
  const moved = sum(lines.map((one) => (pairOf(one) === pairOf(line) ? one.amount : 0n)));
  return moved - sum(followers.map((follower) => kept(follower, back)));
}

/** Refunds less their bounces are from zero to what the original has moved, and to what an item has. */
function requireNetRefunds(reversal: Booked, count: Count): void {
  const chain = [reversal];
  while (chain[0]!.entry.reverses) chain.unshift(chain[0]!.target!);
  const [original, first] = chain as [Booked, Booked];
  const { lines, followers } = original;
  const memos = itemLines(original).map(({ memo }) => memo);
  // Reversals from before level 9 and their copies may exceed an item, and so may whatever reverses such a bounce.
  const isNew = ({ level, entry, remainders }: Booked) =>
    level >= 9 && (!entry.copied || remainders !== undefined);
  const bindsItems = chain.length % 2 === 0 && [reversal, ...chain.slice(2)].every(isNew);
  for (const [at, line] of lines.entries()) {
    const back = { ...line, debit: line.credit, credit: line.debit };
    const total = (memo?: string) =>
      sum(
        lines.map((one, own) =>
          pairOf(one) === pairOf(line) && (memo ?? memos[own]) === memos[own] ? one.amount : 0n,
        ),
      );
    const left = kept(original, line);
    law(left >= 0n && left <= total(), reversal, `leaves ${left} of ${total()} to refund`);
    const memo = memos[at];
    const takes = reversal.lines.some((one) => one.amount > 0n && backOf(one) === pairOf(line));
    if (!memo || !bindsItems || !takes) continue;
    // Only of a refund that names nothing else is it sure which item its bounces give back.
    const named = followers.filter((refund) => {
      const own = lineMemosOf(refund.entry);
      return refund.lines.every((one, at) => backOf(one) !== pairOf(line) || own[at] === memo);
    });
    if (!named.includes(first)) continue;
    const refunded = sum(named.map((refund) => kept(refund, back)));
    law(refunded <= total(memo), reversal, `refunds ${refunded} of ${total(memo)} for ${memo}`);
    const hasBounced = named.some((refund) => refund.followers.length > 0);
    if (hasBounced && total(memo) < total()) count("item is refunded again after a bounce");
  }
}
