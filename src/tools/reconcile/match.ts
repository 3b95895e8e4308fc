/**
 * Matches the rows of a statement with the entries of an account: as the user has paired them, then by reference, then
 * by amount and a nearby date.
 *
 * Invariants:
 * - Each item of the period ends in exactly one list, or is netted with its reversal. An item outside the period
 *   is in a match only as a partner of one inside.
 * - Both sides of a match have the same sum.
 * - Only the user matches references that conflict.
 * - No step compares every row with every entry, however many share an amount or a reference.
 */
import {
  amountKey,
  type BookItem,
  byDay,
  excessOf,
  filtered,
  type Group,
  groupsBy,
  isPair,
  type Span,
} from "./items.ts";
import { matchReferences } from "./match-references.ts";
import { hasConflict, seriesOf } from "./mentions.ts";
import { netReversals } from "./net-reversals.ts";
import { pairByDate, pairInOrder } from "./pair-by-date.ts";
import { Pool } from "./pool.ts";

export interface Matching {
  readonly byHand: Group[];
  readonly byReference: Group[];
  readonly byAmount: Group[];
  /** The same reference, but another amount. */
  readonly differing: Group[];
  /** The same amount on nearby days, but references that conflict. */
  readonly conflicting: Group[];
  readonly ambiguous: Group[];
  /** Without a partner. */
  readonly left: Group;
  /** Outside the period, and not needed as a partner. */
  readonly around: Group;
  /** Reversals that were netted with their originals. */
  readonly reversals: number;
}

/** One voucher may pay several suppliers, each of whom has a row. It matches only if all its lines do. */
function matchLines({ rows, entries }: Group, period: Span, days: number): Group[] {
  const wholes = new Map<string, Group>();
  const lines: BookItem[] = [];
  for (const entry of entries) {
    if (entry.parts === undefined) continue;
    wholes.set(entry.key, { rows: [], entries: [entry] });
    for (const units of entry.parts) lines.push({ ...entry, units });
  }
  for (const group of groupsBy({ rows, entries: lines }, (item) => [amountKey(item)])) {
    for (const pair of pairByDate(group, period, days).pairs)
      wholes.get(pair.entries[0]!.key)!.rows.push(pair.rows[0]!);
  }
  for (const whole of wholes.values()) whole.rows.sort(byDay);
  return [...wholes.values()].filter(
    (whole) => whole.rows.length === whole.entries[0]!.parts!.length && excessOf(whole) === 0n,
  );
}

function takeDiffering(pool: Pool): Group[] {
  const differing: Group[] = [];
  for (const whole of groupsBy(pool.free(), (item) => item.references)) {
    const group = pool.free(whole);
    if (isPair(group) && isPair(filtered(group, pool.isInside)) && excessOf(group) !== 0n)
      pool.take(differing, group);
  }
  return differing;
}

/** Before the amounts are paired, so that two cheques cannot each hide behind an equal payment without a number. */
function takeConflicting(pool: Pool): Group[] {
  const conflicting: Group[] = [];
  for (const sameAmount of groupsBy(filtered(pool.free(), pool.isInside), (item) => [
    amountKey(item),
  ])) {
    for (const group of groupsBy(sameAmount, (item) => item.mentions.flatMap(seriesOf))) {
      for (const [row, entry] of pairInOrder(pool.free(group), pool.days)) {
        const pair = { rows: [row], entries: [entry] };
        if (hasConflict(pair)) pool.take(conflicting, pair);
      }
    }
  }
  return conflicting;
}

/**
 * @param days - How far apart the days of a match by amount may be.
 * @param pairByHand - Gets the items after reversals were netted, as the user saw them.
 */
export function match(
  given: Group,
  period: Span,
  days: number,
  pairByHand = (_all: Group): Group[] => [],
): Matching {
  const [entries, reversals] = netReversals(given, period, days);
  const pool = new Pool({ rows: given.rows, entries }, period, days);
  const byHand: Group[] = [];
  for (const group of pairByHand(pool.free())) pool.take(byHand, group);
  const byReference = matchReferences(pool);
  const differing = takeDiffering(pool);
  const conflicting = takeConflicting(pool);

  const byAmount: Group[] = [];
  const ambiguous: Group[] = [];
  const take = (groups: readonly Group[]): void => {
    for (const group of groups) if (!hasConflict(group)) pool.take(byAmount, group);
  };
  for (const group of groupsBy(pool.free(), (item) => [amountKey(item)])) {
    const paired = pairByDate(group, period, days);
    take(paired.pairs);
    for (const rivals of paired.ambiguous) pool.take(ambiguous, rivals);
  }
  take(matchLines(pool.free(), period, days));
  return {
    byHand,
    byReference,
    byAmount,
    differing,
    conflicting,
    ambiguous,
    left: filtered(pool.free(), pool.isInside),
    around: filtered(pool.free(), (item) => !pool.isInside(item)),
    reversals,
  };
}
