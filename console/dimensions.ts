/**
 * The filters of a report and the tag that divides it. The URL has them under the names of the HTTP API, but a list of
 * tags is one field, as the user typed it. A link from a figure adds `value`: "=car" for a value, or "none" for
 * the rest.
 *
 * Invariant: they belong to one page and the links of its figures, so no other page can seem to obey them.
 */
import type { Query } from "./api.ts";
import { here, tagsIn } from "./place.ts";

/** Null is the rest, which lacks the tag. */
export type Dimension = string | null;

export function dimensionFields() {
  const { match, accountTag, tag, byAccountTag, byTag } = here().fields;
  return { match, accountTag, tag, byAccountTag, byTag };
}

export const hasDimensions = (): boolean => Object.values(dimensionFields()).some(Boolean);

export function dimensionQuery() {
  const fields = dimensionFields();
  return { ...fields, accountTag: tagsIn(fields.accountTag), tag: tagsIn(fields.tag) };
}

export function dividingTag(): string | undefined {
  const { byAccountTag, byTag } = dimensionFields();
  return byAccountTag ?? byTag;
}

export const valueField = (dimension: Dimension | undefined): Query =>
  dimension === undefined ? {} : { value: dimension === null ? "none" : `=${dimension}` };

/** Undefined stands for all values. */
export function chosenValue(): Dimension | undefined {
  const { value } = here().fields;
  if (value === undefined || dividingTag() === undefined) return undefined;
  return value.startsWith("=") ? value.slice(1) : null;
}

/** @param value - Of the dividing tag, on the page of one figure. */
export function filterTexts(value?: Dimension): string[] {
  const { match, accountTag, tag, byTag } = dimensionFields();
  const chosen = value === null ? `without ${dividingTag()}` : `tagged ${dividingTag()}=${value}`;
  return [
    match && `Accounts ${match}`,
    accountTag && `Accounts tagged ${accountTag}`,
    tag && `Entries tagged ${tag}`,
    value === undefined ? undefined : `${byTag ? "Entries" : "Accounts"} ${chosen}`,
  ].filter((text) => text !== undefined);
}

/** For a report without rows, which would hide a misspelt tag or the wrong kind of filter. */
export function missingTagText(): string | undefined {
  const { accountTag, tag } = dimensionFields();
  if (accountTag && tag)
    return (
      `Nothing in this report has ${accountTag} on its account and ${tag} on its entry; ` +
      "check the spelling, or try one of the two filters alone."
    );
  if (accountTag)
    return `No account in this report has ${accountTag}; check the spelling, or use “Only entries tagged”.`;
  if (tag)
    return `No entry in this report has ${tag}; check the spelling, or use “Only accounts tagged”.`;
  return undefined;
}

/** A `*` is any one part, and a pattern includes the names below it. */
export function matches(pattern: string, name: string): boolean {
  const parts = name.split(":");
  return pattern
    .split(":")
    .every((part, at) => at < parts.length && (part === "*" || part === parts[at]));
}
