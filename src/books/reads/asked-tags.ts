/** The tags that a question names, of entries or of accounts: those that must have a value, and one that divides. */
import { isObject } from "../../protocol/books/chart.ts";
import { pairOf } from "../../protocol/books/texts.ts";
import { malformed, tagTexts } from "../input.ts";

export interface AskedTag {
  readonly name: string;
  /** Without it, the tag divides. */
  readonly wanted?: string;
}

/** One for each asked tag. Undefined where that is not set. */
export type TagValues = readonly (string | undefined)[];

/** The value of the tag that divides. Null if there is no such tag, or it is not set. */
export type Dimension = string | null;

/** The filter's tags come first. Undefined if nothing is asked. @param by - Checked. */
export function askedTags(what: string, filter: unknown = {}, by?: string): AskedTag[] | undefined {
  if (!isObject(filter)) throw malformed(what, 'an object such as { product: "car" }', filter);
  const asked: AskedTag[] = tagTexts(filter)
    .map(pairOf)
    .map(([name, wanted]) => ({ name, wanted }));
  if (by !== undefined) asked.push({ name: by });
  return asked.length > 0 ? asked : undefined;
}

/** Undefined if the values do not pass the filter. */
export function dimensionOf(asked: readonly AskedTag[], values: TagValues): Dimension | undefined {
  for (let at = 0; at < asked.length; at += 1) {
    const { wanted } = asked[at]!;
    if (wanted === undefined) return values[at] ?? null;
    if (wanted !== values[at]) return undefined;
  }
  return null;
}
