/**
 * Checks what callers pass, and gives it one spelling. Names, keys and tags are compared by their bytes, so they are
 * normalised (NFC): the same name typed on two systems is one account.
 */

import { shown } from "../client/fields.ts";
import {
  fieldsFault,
  isNameText,
  isObject,
  nameRules,
  tagsFault,
} from "../protocol/books/chart.ts";
import { bookLimits, jsonDepthMax } from "../protocol/books/format.ts";
import { Refused } from "../protocol/books/refused.ts";
import { pairOf } from "../protocol/books/texts.ts";
import type { Tags } from "../protocol/books/values.ts";
import type { Nullable, NullableEntry, WriteOptions } from "./types.ts";

export function malformed(what: string, expected: string, got: unknown): Refused {
  return new Refused("malformed", `${what} must be ${expected}, got ${shown(got)}`);
}

export function unknownAccount(account: string, line?: number): Refused {
  return new Refused(
    "unknown_account",
    `the chart has no account ${account}; add it or a pattern with define()`,
    { account, line },
  );
}

export function sideNeeded(account: string): Refused {
  const message = `the accounts of ${account} may have both sides, so the sign of their sum is unclear; add side: "credit" if what you owe counts as positive, or side: "debit" if what you have or are owed does`;
  return new Refused("malformed", message, { account });
}

export function tooLarge(what: string, limit: number, unit = "bytes"): Refused {
  return new Refused("too_large", `${what} may have at most ${limit} ${unit}`);
}

export function refuseFault(fault: string | null): void {
  if (fault !== null) throw new Refused("malformed", fault);
}

export function checkFields(what: string, value: unknown, fields: readonly string[]): void {
  refuseFault(fieldsFault(what, value, fields));
}

export const callFields = ["signal", "timeoutMs"];

/** For the last argument of a call. */
export function checkOptions(what: string, value: unknown, fields: readonly string[]): void {
  checkFields(what, value, [...fields, ...callFields]);
}

/** `T` after `copyOf`. */
export type WithoutNull<T> = { [Field in keyof T]: Exclude<T[Field], null> };

/**
 * The object as it is now, with the given fields even if it inherits them, and with `undefined` for `null`. Anything else
 * is left for a check to refuse.
 */
export function copyOf<T>(value: T, fields: readonly string[] = []): WithoutNull<T> {
  if (!isObject(value)) return value as WithoutNull<T>;
  const copy: Record<string, unknown> = { ...value };
  for (const field of fields) if (value[field] !== undefined) copy[field] = value[field];
  if (isObject(copy["tags"])) copy["tags"] = { ...copy["tags"] };
  if (isObject(copy["accountTags"])) copy["accountTags"] = { ...copy["accountTags"] };
  // The fields stay, so that a misspelt one is still refused.
  for (const field of Object.keys(copy)) if (copy[field] === null) copy[field] = undefined;
  return copy as WithoutNull<T>;
}

export const none: readonly never[] = [];

export function elementsOf<T>(
  what: string,
  list: readonly T[] | null | undefined,
  countMax: number,
): readonly T[] {
  if (list == null) return none;
  if (!Array.isArray(list)) throw malformed(what, "an array", list);
  if (list.length > countMax) throw tooLarge(what, countMax, "elements");
  return list;
}

export function flagOf(what: string, value: unknown): boolean {
  if (value != null && typeof value !== "boolean") throw malformed(what, "true or false", value);
  return value === true;
}

export function integerOf(what: string, value: unknown, max: number): number {
  if (typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max)
    return value;
  throw malformed(what, `a whole number from 1 to ${max}`, value);
}

const beyondAscii = /[\u0080-\uffff]/;
const isAscii = (text: string): boolean => !beyondAscii.test(text);

export function textOf(what: string, value: unknown, bytesMax: number, normalises = true): string {
  if (typeof value !== "string") throw malformed(what, "a string", value);
  if (value.length > bytesMax) throw tooLarge(what, bytesMax);
  if (isAscii(value)) return value;
  // UTF-8 has no form for half a surrogate pair, so two different strings would become one.
  if (/\p{Surrogate}/u.test(value)) throw malformed(what, "well-formed Unicode", value);
  const text = normalises ? value.normalize() : value;
  if (Buffer.byteLength(text) > bytesMax) throw tooLarge(what, bytesMax);
  return text;
}

export function keyOf(what: string, value: unknown): string {
  if (value === "") throw new Refused("malformed", `${what} must not be empty`);
  return textOf(what, value, bookLimits.keyBytes);
}

const plainName = new RegExp(`^[!-)+-9;-~]+(?:[ :][!-)+-9;-~]+){0,${bookLimits.nameDepth - 1}}$`);

/** Nearly every name is: printable ASCII, and valid as it stands. Others need the slower checks. */
export function isPlainName(value: unknown): value is string {
  return typeof value === "string" && value.length <= bookLimits.nameBytes && plainName.test(value);
}

export function nameOf(what: string, value: unknown): string {
  if (isPlainName(value)) return value;
  const name = textOf(what, value, bookLimits.nameBytes);
  if (!isNameText(name)) throw malformed(what, `a name of ${nameRules}`, value);
  return name;
}

export function isUnder(name: string, ancestor: string): boolean {
  return (
    ancestor === "" ||
    name === ancestor ||
    (name.startsWith(ancestor) && name[ancestor.length] === ":")
  );
}

/** The tags to store, without those that are `null`. A filter cannot drop one, because it would then find too much. */
export function tagsToStore(tags: NullableEntry["tags"]): Tags | undefined {
  if (!isObject(tags)) return tags ?? undefined;
  for (const name in tags) {
    if (tags[name] !== null) continue;
    return Object.fromEntries(Object.entries(tags).filter(([, value]) => value !== null)) as Tags;
  }
  return tags as Tags;
}

/** The names and values of tags in turn, sorted by name. */
export function tagPairs(tags: unknown): readonly string[] {
  if (tags === undefined) return none;
  refuseFault(tagsFault(tags));
  const names = Object.keys(tags as Tags);
  const pairs: string[] = new Array(2 * names.length);
  let hasTwins = false;
  for (let next = 0; next < names.length; next += 1) {
    let name = names[next]!;
    let value = (tags as Tags)[name]!;
    if (!isAscii(name) || !isAscii(value))
      [name, value] = pairOf(textOf("a tag", tagText(name, value), bookLimits.tagBytes + 1));
    // By insertion, because for a few tags `sort` takes longer than all the rest.
    let at = 2 * next;
    for (; at > 0 && pairs[at - 2]! > name; at -= 2) {
      pairs[at] = pairs[at - 2]!;
      pairs[at + 1] = pairs[at - 1]!;
    }
    hasTwins ||= at > 0 && pairs[at - 2] === name;
    pairs[at] = name;
    pairs[at + 1] = value;
  }
  if (hasTwins)
    throw new Refused("malformed", "two tags have the same name in different spellings");
  return pairs;
}

export const tagText = (name: string, value: string): string => `${name}\0${value}`;

/** The texts of tags, sorted. */
export function tagTexts(tags: unknown): string[] {
  const pairs = tagPairs(tags);
  return pairs.flatMap((name, at) => (at % 2 === 0 ? tagText(name, pairs[at + 1]!) : []));
}

/** What `JSON.stringify` would write in place of a program's own object. A `Date` or `Buffer` stays, and is refused. */
function jsonValueOf(value: unknown, field: string): unknown {
  if (!isObject(value) && !Array.isArray(value)) return value;
  const { toJSON } = value as { toJSON?: unknown };
  return typeof toJSON === "function" ? toJSON.call(value, field) : value;
}

/** JSON with sorted fields. It refuses what JSON would silently change, and stops early on a huge or circular value. */
export function canonicalJson(
  what: string,
  root: unknown,
  bytesMax: number,
  callsToJson = true,
): string {
  const shownAs = callsToJson ? jsonValueOf : (value: unknown, _: string): unknown => value;
  let text = "";
  const write = (value: unknown, depth: number): void => {
    if (text.length + (typeof value === "string" ? value.length : 0) > bytesMax)
      throw tooLarge(what, bytesMax);
    if (depth > jsonDepthMax) throw tooLarge(what, jsonDepthMax, "levels");
    if (Array.isArray(value)) {
      text += "[";
      for (let index = 0; index < value.length; index += 1) {
        if (index > 0) text += ",";
        write(shownAs(value[index], String(index)), depth + 1);
      }
      text += "]";
    } else if (isObject(value)) {
      text += "{";
      let separator = "";
      for (const field of Object.keys(value).sort()) {
        const inner = shownAs(value[field], field);
        if (inner === undefined) continue;
        text += separator;
        separator = ",";
        write(field, depth);
        text += ":";
        write(inner, depth + 1);
      }
      text += "}";
    } else if (
      value === null ||
      ["string", "boolean"].includes(typeof value) ||
      Number.isFinite(value)
    ) {
      text += JSON.stringify(value);
    } else {
      throw malformed(what, "made of JSON values", value);
    }
  };
  write(shownAs(root, ""), 0);
  return textOf(what, text, bytesMax, false);
}

/** The only option of `post`, `define`, `update` and `lock` that their work must know. */
export function isDryRun(options: Nullable<WriteOptions> | undefined): boolean {
  if (options !== undefined) checkOptions("the options", options, ["dryRun"]);
  return flagOf("dryRun", options?.dryRun);
}
