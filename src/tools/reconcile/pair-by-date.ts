/**
 * Pairs rows and entries of one amount whose days are near each other, in linear time.
 *
 * All items reach equally far, so pairing the earliest with the earliest gives as many pairs as are possible. Equal
 * payments are interchangeable: if all find a partner, it does not matter which. If one is left over, every item that
 * could be the one is ambiguous, together with its partner.
 */
import {
  type BookItem,
  byDay,
  filtered,
  type Group,
  type Item,
  isWithin,
  type Span,
  type StatementItem,
} from "./items.ts";

type Pair = readonly [StatementItem, BookItem];

export function pairInOrder({ rows, entries }: Group, days: number): Pair[] {
  const pairs: Pair[] = [];
  let next = 0;
  for (const row of rows) {
    while (next < entries.length && entries[next]!.day < row.day - days) next += 1;
    if (next < entries.length && entries[next]!.day <= row.day + days)
      pairs.push([row, entries[next++]!]);
  }
  return pairs;
}

/**
 * Adds the items just outside the period that complete pairs. Those may belong to another statement, so they are taken
 * only if all that are within reach are needed. Otherwise last month's daily payment would stand in for a missing one.
 */
function withMargins(all: Group, period: Span, days: number): Group {
  const inside = filtered(all, (item) => isWithin(item, period));
  let group = inside;
  for (const [side, other] of [
    ["entries", "rows"],
    ["rows", "entries"],
  ] as const) {
    const partners = inside[other];
    if (partners.length === 0 || inside[side].length === all[side].length) continue;
    for (const margin of [
      { from: partners[0]!.day - days, through: period.from - 1 },
      { from: period.through + 1, through: partners.at(-1)!.day + days },
    ]) {
      const added = all[side].filter((item) => isWithin(item, margin));
      const wider = { ...group, [side]: [...group[side], ...added].sort(byDay) };
      const count = (each: Group): number =>
        pairInOrder({ ...each, [other]: partners }, days).length;
      if (count(wider) === count(group) + added.length) group = wider;
    }
  }
  return group;
}

/**
 * Finds the items of one side that could be left over: those that are, and those whose partner one of them could take.
 * The pairing prefers early items, so such a chain only leads backwards.
 * @returns For each set of rivals, latest first: they and their partners.
 */
function rivalries<Own extends Item, Other extends Item>(
  items: readonly Own[],
  partners: ReadonlyMap<Own, Other>,
  days: number,
): [Own[], Other[]][] {
  const found: [Own[], Other[]][] = [];
  let leftOver: Own[] = [];
  let open: [Own[], Other[]] | null = null;
  for (const item of items.toReversed()) {
    const partner = partners.get(item);
    if (partner === undefined) {
      leftOver.push(item);
      continue;
    }
    const reaches = (rival: Own): boolean => rival.day - partner.day <= days;
    if (open !== null && !reaches(open[0].at(-1)!)) open = null;
    const rivals = leftOver.filter(reaches);
    leftOver = [];
    if (open === null) {
      if (rivals.length === 0) continue;
      open = [[], []];
      found.push(open);
    }
    for (const rival of [...rivals, item]) open[0].push(rival);
    open[1].push(partner);
  }
  return found;
}

/** Items that are in neither list have no partner within reach. */
export function pairByDate(
  all: Group,
  period: Span,
  days: number,
): { pairs: Group[]; ambiguous: Group[] } {
  if (all.entries.length === 0) return { pairs: [], ambiguous: [] };
  const group = withMargins(all, period, days);
  const [near, sameDay] = [pairInOrder(group, days), pairInOrder(group, 0)];
  // If the dates agree anyway, one missing payment does not cast doubt on those of other days.
  const [pairs, reach] = sameDay.length === near.length ? [sameDay, 0] : [near, days];
  const ambiguous: Group[] = [];
  if (group.rows.length > pairs.length) {
    for (const [rows, entries] of rivalries(group.rows, new Map(pairs), reach))
      ambiguous.push({ rows: rows.reverse(), entries: entries.reverse() });
  }
  if (group.entries.length > pairs.length) {
    const partners = new Map(pairs.map(([row, entry]) => [entry, row]));
    for (const [entries, rows] of rivalries(group.entries, partners, reach))
      ambiguous.push({ rows: rows.reverse(), entries: entries.reverse() });
  }
  const doubted = new Set(ambiguous.flatMap(({ rows }) => rows));
  return {
    pairs: pairs
      .filter(([row]) => !doubted.has(row))
      .map(([row, entry]) => ({ rows: [row], entries: [entry] })),
    ambiguous,
  };
}
