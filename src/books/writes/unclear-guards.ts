/**
 * Refuses a guard that would not bind as its author means: one whose side would depend on the first account of its branch,
 * and one that misses a line's branch by letter case. Neither needs a read. So a program hears of it with its first such
 * entry, and not only for the customer who opens their accounts in another order.
 */
import { Refused } from "../../protocol/books/refused.ts";
import { isUnder } from "../input.ts";
import type { NullableEntry } from "../nullable.ts";
import type { ReadChannel } from "../transport/channel.ts";
import type { EncodedEntry } from "./encode-entry.ts";
import { addSide } from "./refusals.ts";

const withoutSide = (name: string): Refused =>
  new Refused(
    "malformed",
    `the accounts below ${name} may have both sides, so a limit over them is unclear; ${addSide}`,
  );

function misspeltGuard({ expect }: NullableEntry, names: readonly string[]): Refused | null {
  for (const { account } of expect!) {
    const guard = account.normalize();
    if (names.some((name) => isUnder(name, guard))) continue;
    const meant = names.find((name) => isUnder(name.toLowerCase(), guard.toLowerCase()));
    if (meant === undefined) continue;
    const branch = meant.split(":", guard.split(":").length).join(":");
    const message = `the guard on ${guard} would not bind the line on ${meant}, because letter case counts; write ${branch}`;
    return new Refused("malformed", message, { account: guard });
  }
  return null;
}

/** Returns the refusal, or null. @param entry - The third argument is its encoded form. */
export function judgeGuards(
  { chart }: ReadChannel,
  entry: NullableEntry,
  { guards, branchLines, names }: EncodedEntry,
): Error | null {
  const misspelt = entry.expect == null ? null : misspeltGuard(entry, names);
  if (misspelt !== null || guards.length + branchLines === 0) return misspelt;
  const { rules } = chart!;
  const sideless = guards
    .filter(({ isBound, hasSide }) => isBound && !hasSide)
    .map(({ name }) => name);
  if (branchLines > 0)
    sideless.push(...branchesOf(entry.lines!.filter(({ side }) => side == null)));
  const unclear = sideless.find((name) => rules.isMixed(name));
  return unclear === undefined ? null : withoutSide(unclear);
}

function branchesOf(lines: NullableEntry["lines"]): string[] {
  return (lines ?? []).flatMap(({ upTo, debit, credit }) =>
    upTo == null || upTo === debit || upTo === credit ? [] : upTo.normalize(),
  );
}
