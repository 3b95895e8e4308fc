/**
 * Gives a body one spelling, whichever language's encoder wrote it. It runs before the schema's check, and leaves alone
 * whatever has the wrong form.
 *
 * Invariants:
 * - A body that fits its schema keeps its meaning, so old retries still match.
 * - A `null` that only stands for an unset field never removes a limit. Encoders that write such nulls reveal themselves:
 *   they write one where it has no meaning, and leave out no field in which it has one.
 */
import { isObject } from "../../protocol/books/chart.ts";

/** The part of JSON Schema that the API uses. */
export interface Shape {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly examples?: readonly string[];
  readonly anyOf?: readonly Shape[];
  readonly items?: Shape;
  readonly properties?: Readonly<Record<string, Shape>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Shape | false;
  readonly "x-kind"?: "money" | "moment";
  /** A field that clients from an earlier document lack, even those that write every field they know. */
  readonly "x-since"?: string;
}

export const takesNull = ({ type, anyOf }: Shape): boolean =>
  anyOf?.some(takesNull) ?? (type === undefined || type === "null");

/** Without one, `respell` changes nothing. This test is several times as fast. */
export function hasNull(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return value === null;
  if (Array.isArray(value)) return value.some(hasNull);
  for (const field in value) if (hasNull(value[field as keyof object])) return true;
  return false;
}

/**
 * Changes objects and lists in place. An unset field becomes `undefined`, so that an entry of only such fields is not
 * taken for `{}`, which books an empty entry.
 * @param writesUnset - An object around the value had a `null` without a meaning.
 */
export function respell(shape: Shape, value: unknown, writesUnset = false): unknown {
  if (Array.isArray(value)) {
    if (shape.items) for (const item of value) respell(shape.items, item, writesUnset);
  } else if (isObject(value)) {
    const { properties, additionalProperties: each } =
      shape.anyOf?.find(({ type }) => type === "object") ?? shape;
    if (properties) respellFields(properties, value, writesUnset);
    else if (each) respellMap(each, value, writesUnset);
  }
  return value;
}

/** Of a body after `respell`: a copy with its unset fields as `null` again. JSON has no other `undefined`. */
export function withNulls<T>(value: T): T {
  return JSON.parse(JSON.stringify(value, (_name, field) => field ?? null));
}

function respellFields(
  shapes: Readonly<Record<string, Shape>>,
  fields: Record<string, unknown>,
  inherited: boolean,
): void {
  const names = Object.keys(fields).filter((name) => Object.hasOwn(shapes, name));
  const writesUnset =
    inherited || names.some((name) => fields[name] === null && !takesNull(shapes[name]!));
  const allAreUnset =
    writesUnset &&
    Object.entries(shapes).every(
      ([name, shape]) => name in fields || !takesNull(shape) || "x-since" in shape,
    );
  for (const name of names) {
    const shape = shapes[name]!;
    if (fields[name] !== null) fields[name] = respell(shape, fields[name], writesUnset);
    else if (allAreUnset || !takesNull(shape)) fields[name] = undefined;
  }
}

/** A rule or currency that is `null` stays, and is refused: the caller wants it removed, which cannot be done. */
function respellMap(each: Shape, map: Record<string, unknown>, writesUnset: boolean): void {
  for (const name of Object.keys(map)) {
    if (map[name] === null && each.type === "string") delete map[name];
    else respell(each, map[name], writesUnset);
  }
}
