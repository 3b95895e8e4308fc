/**
 * The URL is the console's state: `#/PAGE?FIELDS`. The fields of the scope go with every link, and the others belong to
 * one page.
 *
 * Invariants: only the user's own choice changes the scope. Going to the present URL is a new visit like any other.
 */
import { type Period, type Query, withQuery } from "./api.ts";
import { dayAt } from "./days.ts";

interface Place {
  /** Each visit has its own number, and reads everything anew. */
  readonly visit: number;
  readonly hash: string;
  readonly page: string;
  readonly fields: Readonly<Record<string, string | undefined>>;
}

let last: Place | undefined;
let visits = 0;

export function here(): Place {
  const { hash } = location;
  if (last?.hash === hash) return last;
  const [, page, query] = /^#?\/?([^?]*)(.*)$/.exec(hash)!;
  const fields = [...new URLSearchParams(query)].filter(([, value]) => value !== "");
  visits += 1;
  last = { visit: visits, hash, page: page || "overview", fields: Object.fromEntries(fields) };
  return last;
}

/** Writes the default book into the URL, so that a copied link keeps its meaning when another book becomes the default. */
export function nameBook(book: string): void {
  const { visit, page, fields } = here();
  history.replaceState(null, "", withQuery(`#/${page}`, { book, ...fields }));
  last = { ...here(), visit };
}

/** The first field whose day or time no page could use, and what it must be. */
export function malformedField(): [field: string, form: string] | undefined {
  const { fields } = here();
  const isTime = (text: string) => /^\d{4}-/.test(text) && !Number.isNaN(Date.parse(text));
  const isDay = (text: string) =>
    isTime(text) && text >= "1500" && dayAt(Date.parse(text)) === text;
  const textsOf = (name: string) => (name === "days" ? fields[name]?.split("..") : [fields[name]]);
  const failing = (isSound: (text: string) => boolean, ...names: string[]) =>
    names.find((name) => textsOf(name)?.some((text) => text && !isSound(text)));
  const day = failing(isDay, "from", "through", "days");
  if (day) return [day, "a day from the year 1500 on, such as 2026-11-30"];
  const time = failing(isTime, "knownAt", "at");
  return time ? [time, "a time such as 2026-11-30T12:00:00Z"] : undefined;
}

export function period() {
  const { from, through, knownAt } = here().fields;
  return { from, through, knownAt } satisfies Period;
}

/** Splits a list such as `closing=2023, closing=2024`. */
export const tagsIn = (text: string | undefined): string[] | undefined =>
  text?.split(/, *(?=[^,=]+=)/);

/** The tags of the entries that an income statement leaves out. */
export const excludedTags = (): string[] | undefined => tagsIn(here().fields["without"]);

export function link(page: string, fields: Query = {}): string {
  const { book, currency, without } = here().fields;
  return withQuery(`#/${page}`, { book, currency, without, ...period(), ...fields });
}

/** This page with other fields. A cursor does not survive that, and neither does the moment `at` of an earlier page. */
export const changed = (fields: Query): string =>
  link(here().page, { ...here().fields, after: undefined, at: undefined, ...fields });

export function revisit(): void {
  last = undefined;
  dispatchEvent(new Event("hashchange"));
}

export function go(target: string): void {
  if (new URL(target, location.href).href === location.href) revisit();
  else location.assign(target);
}
