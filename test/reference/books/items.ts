/** What reversals or parts have left of each line, by the memos of their lines (docs/guide/entries.md, "Refunds"). */
import { type Booked, heldBy, type Resolved } from "./book.ts";
import { itemLines, namedLines, pairOf, Sums, turned } from "./refunds.ts";
import { type Line, lineMemosOf } from "./wire.ts";

const least = (a: bigint, b: bigint): bigint => (a < b ? a : b);
const total = (lines: readonly Line[]): bigint => lines.reduce((sum, l) => sum + l.amount, 0n);

function withMemos({ entry, lines }: Resolved) {
  const memos = lineMemosOf(entry);
  return lines.map((line, at) => ({ ...line, memo: memos[at] ?? "", isUnknown: false }));
}

function takeInOrder(lines: { amount: bigint }[], amount: bigint): void {
  let wanted = amount;
  for (const line of lines) {
    const taken = least(wanted, line.amount);
    line.amount -= taken;
    wanted -= taken;
  }
}

export function itemsLeft(target: Booked, followers: readonly Resolved[]) {
  const lines = withMemos(target);
  const byLedger = heldBy(target, followers);
  const changes = followers.flatMap((follower) =>
    withMemos(follower).map((line) => ({
      ...line,
      ...(follower.entry.reverses && { debit: line.credit, credit: line.debit }),
      adds: follower.entry.action === "increase",
    })),
  );
  for (const pair of new Set(followers.length === 0 ? [] : lines.map(pairOf))) {
    const own = lines.filter((line) => pairOf(line) === pair);
    const ledgers = byLedger.filter((line) => pairOf(line) === pair);
    const moves = changes.filter((line) => pairOf(line) === pair && line.amount > 0n);
    const memos = new Set(own.map(({ memo }) => memo));
    let unknown: typeof own = [];
    for (const { memo, amount } of moves.filter(({ adds }) => adds)) {
      const line = own.find((each) => memo !== "" && each.memo === memo) ?? own[0]!;
      line.amount += amount;
      if (line.memo !== memo) unknown = own;
    }
    let unnamed = moves.filter(({ adds }) => !adds);
    for (const memo of memos) {
      const item = own.filter((line) => line.memo === memo);
      const amount = total(unnamed.filter((line) => line.memo === memo));
      if (memo === "" || amount > total(item)) continue;
      takeInOrder(item, amount);
      unnamed = unnamed.filter((line) => line.memo !== memo);
    }
    const open = own.filter(({ amount }) => amount > 0n);
    const named = own.filter(({ memo }) => memo !== "");
    const before = total(named);
    takeInOrder(own, total(unnamed));
    const isBare = unnamed.every(({ memo }) => memo === "") && total(named) === before;
    if (!isBare && new Set(open.map(({ memo }) => memo)).size > 1) unknown = [...unknown, ...open];
    if (memos.size > 1 && total(own) > 0n) for (const line of unknown) line.isUnknown = true;
    const isAsLedger = (memo: string): boolean =>
      total(own.filter((line) => line.memo === memo)) ===
      total(ledgers.filter((_, at) => own[at]!.memo === memo));
    if ([...memos].every(isAsLedger))
      for (const [at, line] of own.entries()) line.amount = ledgers[at]!.amount;
  }
  return lines;
}

/** What is left of a bounce, but no more than each entry has that its reversal would take from again. */
export function allowedAbove<T extends Line & { isUnknown?: boolean | undefined }>(
  booked: Booked,
  left: readonly T[],
  moment: bigint,
): T[] {
  const taken = new Sums();
  return left.map((line, at) => {
    let memo = line.isUnknown ? "" : namedLines(booked)[at]!.memo;
    const limits = new Map<string, bigint>();
    for (const [depth, { owner }] of (booked.remainders ?? []).entries()) {
      const pair = pairOf(depth % 2 === 0 ? turned(line) : line);
      const rest = owner.rests.findLast(({ since }) => since <= moment)!;
      const own = itemLines(owner)
        .map((one, at) => ({ ...one, amount: rest.left[at]!, isUnknown: rest.unknown[at] }))
        .filter((one) => pairOf(one) === pair);
      const item = own.filter((one) => memo !== "" && one.memo === memo);
      if (depth % 2 === 1) {
        limits.set(`${depth} ${pair}`, total(own));
        if (item.length > 0 && !own.some((one) => one.isUnknown && one.memo !== ""))
          limits.set(`${depth} ${pair}\n${memo}`, total(item));
      }
      memo = own.every((one) => one.memo === own[0]!.memo)
        ? (own[0]?.memo ?? "")
        : (item[0]?.memo ?? "");
    }
    let { amount } = line;
    for (const [key, most] of limits) amount = least(amount, most - taken.of(key));
    for (const key of limits.keys()) taken.add(key, amount);
    return { ...line, amount };
  });
}
