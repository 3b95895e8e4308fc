/**
 * Names the guards that may not do what their caller expects: one whose side depends on the first account of its branch,
 * and below format level 7 one that holds can pass. Both follow from the chart, so a program hears of them with its
 * first such entry, and not only for the customer who opens their accounts in another order.
 */
import { levelOfSides } from "../../core/format-level.ts";
import type { Rules } from "../../protocol/books/rules.ts";
import type { WriteChannel } from "../channel.ts";
import type { NullableEntry } from "../nullable.ts";
import type { Notice } from "../warnings.ts";
import type { EncodedEntry } from "./encode-entry.ts";
import { addSide, howToRaise } from "./refusals.ts";

const withoutSide = (name: string): Notice => ({
  code: "PACIOLI_GUARD_WITHOUT_SIDE",
  kind: "guard without side",
  text: `the accounts below ${name} may have both sides, and a limit over them counts on that of the first one used; ${addSide}`,
});

const cannotBind = (kind: string, fault: string): Notice => ({
  code: "PACIOLI_GUARD_CANNOT_BIND",
  kind,
  text: `${fault} below format level ${levelOfSides.number}; ${howToRaise(levelOfSides)}`,
});

/** @param entry - It was encoded as `encoded`. Warns, or returns the refusal of a strict book. */
export function judgeGuards(
  { strictness, level, chart }: WriteChannel,
  entry: NullableEntry,
  { guards, branchLines }: EncodedEntry,
): Error | null {
  if (entry.expect == null && branchLines === 0) return null;
  const { rules } = chart!;
  if (level.missesHolds) {
    const notice = holdsPast(entry, rules);
    if (notice !== null) strictness.warn(notice);
  }
  const sideless = guards
    .filter(({ isBound, hasSide }) => isBound && !hasSide)
    .map(({ name }) => name);
  if (branchLines > 0)
    sideless.push(...branchesOf(entry.lines!.filter(({ side }) => side == null)));
  const unclear = sideless.find((name) => rules.isMixed(name));
  return unclear === undefined ? null : strictness.refusalOf(withoutSide(unclear));
}

function branchesOf(lines: NullableEntry["lines"]): string[] {
  return (lines ?? []).flatMap(({ upTo, debit, credit }) =>
    upTo == null || upTo === debit || upTo === credit ? [] : upTo.normalize(),
  );
}

function holdsPast({ expect, lines, hold, action }: NullableEntry, rules: Rules): Notice | null {
  const capped = expect?.find(({ max }) => max != null);
  if (capped !== undefined && (hold != null || action === "increase"))
    return cannotBind(
      "max of holds",
      `the max of a guard on ${capped.account} does not bind holds`,
    );
  const bounded = (expect ?? []).filter(({ exact, min, max }) => !exact && (min ?? max) != null);
  const branches = [...bounded.map(({ account }) => account.normalize()), ...branchesOf(lines)];
  const mixed = branches.find((name) => rules.hasBothSides(name));
  if (mixed === undefined) return null;
  return cannotBind(
    "both sides",
    `a limit over ${mixed}, whose accounts may have both sides, misses holds and cannot state its side`,
  );
}
