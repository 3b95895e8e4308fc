/**
 * The types of arguments in which an unset field may be `null`, as it is in a database's row. This file has no code.
 *
 * Invariant: only parameters have these types. Results, and a program's own `NewEntry` or filter, never hold such a `null`.
 */

import type { NewSettings } from "../protocol/books/chart.ts";
import type { Expectation, Names, NewEntry, NewLine } from "../protocol/books/values.ts";

/**
 * `T`, in which optional fields also take `null`, except `book`, `account`, `under` and `match`. A `null` that would
 * make a call move or show more is refused, unless `openBooks` got `strict: false`.
 */
export type Nullable<T> = {
  [Field in keyof T]:
    | T[Field]
    | (Field extends "book" | "account" | "under" | "match"
        ? never
        : undefined extends T[Field]
          ? null
          : never);
};

/** A `NewEntry` in which `null` leaves a field or tag unset. The exception is `data: null`, which is stored. */
export interface NullableEntry<N extends Names = Names>
  extends Nullable<Omit<NewEntry<N>, "lines" | "expect" | "hold" | "tags">> {
  lines?: readonly Nullable<NewLine<N>>[];
  expect?: readonly Nullable<Expectation<N>>[] | null | undefined;
  hold?: Nullable<NewEntry["hold"]> | null | undefined;
  tags?: Record<string, string | null> | null | undefined;
}

/** `Settings` in which `null` leaves a field or tag unset, except that it removes a `title`, `min`, `max` or `shared`. */
export interface NullableSettings extends Nullable<Omit<NewSettings, "tags">> {
  tags?: NullableEntry["tags"];
}
