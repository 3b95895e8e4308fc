/**
 * Finds vouchers that consist of their own copy, as when overlapping exports were pasted together. Both copies balance,
 * so no other check would notice them. The order of the rows does not count, because the file may have been sorted.
 *
 * Two equal payments look the same, and the manual promises to book both. So without a voucher number, and in rows with
 * two accounts, a copy counts only if its place in the file shows an overlap.
 */
import type { JournalFile } from "./journal-file.ts";
import type { Posting } from "./posting.ts";
import {
  append,
  isNumber,
  labelOf,
  linesText,
  type Problem,
  placeOf,
  postingsOf,
  type Voucher,
} from "./voucher.ts";

const divisorOf = (a: number, b: number): number => (b === 0 ? a : divisorOf(b, a % b));

/** If all items occur twice, or all three times and so on, those that repeat the others. */
function repeatsAmong<Item>(items: readonly Item[], idOf: (item: Item) => string): Set<Item> {
  const lists = new Map<string, Item[]>();
  for (const item of items) append(lists, idOf(item), item);
  const times = [...lists.values()].reduce((divisor, { length }) => divisorOf(divisor, length), 0);
  return new Set([...lists.values()].flatMap((list) => list.slice(list.length / times)));
}

const postingId = ({ account, units, memo }: Posting): string =>
  [account.name, account.currency.code, units, memo].join("\n");
const hashOf = ({ key }: Voucher): string => key.slice(0, key.lastIndexOf("-"));
const rowId = (row: Voucher): string =>
  [hashOf(row), postingsOf(row)[0]!.memo, row.details.comment, ...row.details.tags].join("\n");

function problemOf(voucher: Voucher, all: Posting[], copies: Set<Posting>, line: number): Problem {
  const originals = all.filter((posting) => !copies.has(posting));
  const lines = all.filter((posting) => copies.has(posting)).map((posting) => posting.line);
  const message = `${placeOf(voucher, originals)} is repeated in ${linesText(lines)}; delete the copy, or add --book-similar to book both.`;
  return { line, code: "repeated", message };
}

/**
 * Without numbers, two equal vouchers may be two equal payments. But an overlap repeats all vouchers of some days in a row.
 * Returns the vouchers of each such span that has at least two different ones.
 */
function repeatedDays(vouchers: readonly Voucher[]): Voucher[][] {
  const byDay = new Map<string, Voucher[]>();
  for (const { date, details, key } of vouchers)
    if (!isNumber(details.number) && !key.endsWith("-1")) byDay.set(date, []);
  if (byDay.size === 0) return [];
  const days = new Set<string>();
  for (const voucher of vouchers) {
    days.add(voucher.date);
    if (!isNumber(voucher.details.number)) byDay.get(voucher.date)?.push(voucher);
  }
  const spans: Voucher[][][] = [[]];
  for (const day of [...days].sort()) {
    const ofDay = byDay.get(day) ?? [];
    if (repeatsAmong(ofDay, hashOf).size > 0) spans.at(-1)!.push(ofDay);
    else if (spans.at(-1)!.length > 0) spans.push([]);
  }
  return spans
    .map((span) => span.flat().sort((a, b) => a.line - b.line))
    .filter((span) => new Set(span.map(hashOf)).size > 1);
}

/** Equal payments may recur day after day, but only an overlap goes through its days a second time. */
function startsAgain(span: readonly Voucher[]): boolean {
  const copies = repeatsAmong(span, hashOf);
  if (copies.size === 0) return false;
  const originals = span.slice(0, -copies.size);
  return (
    originals.every((each) => !copies.has(each)) && originals[0]!.date !== originals.at(-1)!.date
  );
}

/** The equal items of a voucher with two accounts in each row directly follow each other. */
function areEqualItems(rows: readonly Voucher[]): boolean {
  const copies = repeatsAmong(rows, rowId);
  return rows.every((row, at) => {
    const above = rows[at - 1]!;
    return !copies.has(row) || (above.line === row.line - 1 && rowId(above) === rowId(row));
  });
}

/**
 * @param vouchers - They have keys.
 * @param isStrict - Also finds those that may as well be equal payments.
 */
export function* copiesIn(
  { isPaired, by }: JournalFile,
  vouchers: readonly Voucher[],
  booked: ReadonlySet<Voucher>,
  isStrict: boolean,
): Generator<Problem> {
  // An export of ours has keys in place of numbers, and an entry may have equal lines.
  if (by.key && !isStrict) return;
  // With continuation rows or two accounts in a row, a copy is a voucher of its own, and its key counts it.
  const idOf = (voucher: Voucher): string => {
    const { journal, number } = voucher.details;
    return isPaired ? voucher.date + labelOf({ journal, voucher: number }) : hashOf(voucher);
  };
  const groups = new Map<string, Voucher[]>();
  for (const voucher of vouchers) {
    if (booked.has(voucher)) continue;
    const isNumbered = isNumber(voucher.details.number);
    if (isNumbered && !voucher.key.endsWith("-1")) {
      groups.set(idOf(voucher), []);
    } else if (voucher.rows >= 4 && (isNumbered || isStrict)) {
      const postings = postingsOf(voucher);
      const copies = repeatsAmong(postings, postingId);
      const first = postings.find((posting) => copies.has(posting));
      if (first !== undefined) yield problemOf(voucher, postings, copies, first.line);
    }
  }
  for (const voucher of groups.size === 0 ? [] : vouchers) groups.get(idOf(voucher))?.push(voucher);
  const candidates = [
    ...[...groups.values()]
      .filter((group) => isStrict || !isPaired || !areEqualItems(group))
      .map((group) => ({ group, idOf: isPaired ? rowId : hashOf })),
    ...repeatedDays(vouchers)
      .filter((span) => isStrict || startsAgain(span))
      .map((group) => ({ group, idOf: hashOf })),
  ];
  for (const { group, idOf } of candidates) {
    const copies = repeatsAmong(group, idOf);
    const first = group.find((voucher) => copies.has(voucher) && !booked.has(voucher));
    if (first === undefined || first.last === null) continue;
    const repeated = new Set([...copies].flatMap(postingsOf));
    yield problemOf(first, group.flatMap(postingsOf), repeated, first.line);
  }
}
