/**
 * Refunds of an order with items (docs/protocol/books.md §5). In a life, all lines of such an order are between the same
 * two accounts and have different memos, and a refund with a memo has one line.
 */
import type { Line, Post } from "./calls.ts";

/** By memo: what refunds have named of an item, less their bounces. */
export type Named = Readonly<Record<string, number>>;

interface Order {
  readonly post: Post | null;
  readonly lines: readonly Line[];
  readonly left: readonly number[];
  readonly named?: Named;
}

export const items: readonly string[] = ["Chair", "Table"];
export const totalOf = (lines: readonly Line[]): number =>
  lines.reduce((sum, { amount }) => sum + amount, 0);
export const hasItems = ({ post }: Order): boolean =>
  post?.lines?.length === items.length && post.lines[0]!.memo === items[0];

/** @param amount - What the refund takes, or what its bounce gives back if it is negative. */
export function namedAfter({ named = {} }: Order, refund: Post, amount: number): Named {
  const memo = refund.lines?.[0]?.memo ?? "";
  return { ...named, [memo]: Math.max(0, (named[memo] ?? 0) + amount) };
}

export function exceedsItem(order: Order, refund: Post, amount: number): boolean {
  const at = items.indexOf(refund.lines?.[0]?.memo ?? "");
  if (at < 0 || amount <= 0) return false;
  return namedAfter(order, refund, amount)[items[at]!]! > order.lines[at]!.amount;
}

/** Each item loses what has named it. The rest is taken from the lines in their order. */
export function byItems({ lines, left, named = {} }: Order): number[] {
  let rest = totalOf(lines) - left.reduce((sum, amount) => sum + amount, 0);
  const lower = (amount: number, most: number): number => {
    const taken = Math.min(amount, most, rest);
    rest -= taken;
    return amount - taken;
  };
  return lines
    .map(({ amount }, at) => {
      const wanted = named[items[at]!] ?? 0;
      return lower(amount, wanted > amount ? 0 : wanted);
    })
    .map((amount) => lower(amount, amount));
}

/** What `reversible` lets this refund take again: what its item has left if that is known, or else the order. */
export function mostFor(order: Order, refund: Post): number {
  const { lines, left, named = {} } = order;
  const at = items.indexOf(refund.lines?.[0]?.memo ?? "");
  const afterNamed = lines.map(({ amount }, line) => {
    const wanted = named[items[line]!] ?? 0;
    return wanted > amount ? amount : amount - wanted;
  });
  const isKnown = afterNamed.includes(0) || `${afterNamed}` === `${left}`;
  return at >= 0 && isKnown ? left[at]! : left.reduce((sum, amount) => sum + amount, 0);
}
