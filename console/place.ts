/**
 * The URL is the console's state: `#/PAGE?FIELDS`. The fields of the scope go with every link, and the others belong to
 * one page.
 */
import { type Period, type Query, withQuery } from "./api.ts";

interface Place {
  readonly hash: string;
  readonly page: string;
  readonly fields: Readonly<Record<string, string | undefined>>;
}

let last: Place | undefined;

export function here(): Place {
  const { hash } = location;
  if (last?.hash === hash) return last;
  const [, page, query] = /^#?\/?([^?]*)(.*)$/.exec(hash)!;
  const fields = [...new URLSearchParams(query)].filter(([, value]) => value !== "");
  last = { hash, page: page || "overview", fields: Object.fromEntries(fields) };
  return last;
}

export function period() {
  const { from, through, knownAt } = here().fields;
  return { from, through, knownAt } satisfies Period;
}

/** The tags of the entries that an income statement leaves out, from `closing=2023, closing=2024`. */
export const excludedTags = (): string[] | undefined =>
  here().fields["without"]?.split(/, *(?=[^,=]+=)/);

export function link(page: string, fields: Query = {}): string {
  const { book, currency, without } = here().fields;
  return withQuery(`#/${page}`, { book, currency, without, ...period(), ...fields });
}

/** This page with other fields. A cursor does not survive that. */
export const changed = (fields: Query): string =>
  link(here().page, { ...here().fields, after: undefined, ...fields });

export const go = (target: string): void => location.assign(target);
