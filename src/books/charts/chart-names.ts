/**
 * Turns the keys of a chart into the types of its names and amounts. This file has no code.
 *
 * Invariant: the types reject nothing that the chart allows. They may accept more, because `${string}` also matches a
 * colon, and the library checks every name anyway. Each is a plain union, so that an error lists what was expected.
 */

import type { Names } from "../../protocol/books/values.ts";
import type { MoneyIn } from "../arithmetic.ts";

/** Each `*` of a pattern as `${string}`. */
type Filled<Pattern extends string> = Pattern extends `${infer Before}*${infer After}`
  ? `${Before}${string}${Filled<After>}`
  : Pattern;

/** The names above a name or pattern. */
type Above<Pattern extends string> = Pattern extends `${infer First}:${infer Rest}`
  ? First | `${First}:${Above<Rest>}`
  : never;

/** Keys as text, since a chart may number its accounts. Any string if they are unknown, or there are none. */
type Spelled<Key extends string | number> = [Key] extends [never] ? string : `${Key}`;

/** The `Names` for the given account patterns and currencies. `NamesOf` derives them from a chart. */
export interface ChartNames<Pattern extends string | number, Code extends string> {
  account: Filled<Spelled<Pattern>>;
  group: Filled<Spelled<Pattern> | Above<Spelled<Pattern>>>;
  pattern:
    | Filled<Spelled<Pattern> | Above<Spelled<Pattern>>>
    | `${"" | `${Filled<Above<Spelled<Pattern>>>}:`}*${string}`;
  currency: Spelled<Code>;
  money: MoneyIn<Spelled<Code>>;
}

/** The keys of a chart's field. */
type KeysOf<C, Field extends string> = Field extends keyof C ? keyof NonNullable<C[Field]> : never;

/** `Books<NamesOf<typeof chart>>` is the type of the books that `openBooks` returns for this chart. */
export type NamesOf<C> = ChartNames<
  Extract<KeysOf<C, "accounts">, string | number>,
  Extract<KeysOf<C, "currencies">, string>
>;

/** The names of a report. With `depth`, a row's `account` may be a group. */
export interface NamesAtDepth<N extends Names, Depth> {
  account: N["account"] | (Depth extends number ? N["group"] : never);
  group: N["group"];
  pattern: N["pattern"];
  currency: N["currency"];
  money: N["money"];
}
