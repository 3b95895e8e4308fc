/**
 * Fills in omitted fields of records, and explains why a record cannot be written. Uses the tables of schema.ts.
 *
 * A record with all its fields may carry extra ones, as an application's own rows do. A record that omits fields may
 * not: `timeOut: 60` would create a hold that never expires, and `flag: pending` would move money permanently.
 *
 * Errors are built only here, after a problem was found. None of this runs for complete, valid records.
 */
import { unreachable } from "../core/assert.ts";
import { nearestName } from "../core/edit-distance.ts";
import { shown, valueError } from "./fields.ts";
import { TransferFlags } from "./records.ts";
import type { Field, FieldsOf, LeftOut } from "./schema.ts";

/** One of the tables of schema.ts, prepared for reading. */
export interface Schema<Whole = object> {
  /** The record's name in messages. */
  readonly noun: string;
  readonly names: readonly string[];
  readonly fields: Readonly<Record<string, Field>>;
  /** The default of each field. Copies of this object share one shape, which keeps writing them fast. */
  readonly defaults: Whole;
}

/** Index of a record that is not part of a batch. */
export const alone = -1;

export function schemaOf<Whole extends object>(
  noun: string,
  table: FieldsOf<Whole>,
): Schema<Whole> {
  const fields = table as Readonly<Record<string, Field>>;
  const names = Object.keys(fields);
  const defaults = names.map((name) => {
    const [bits, , otherwise = bits >= 64 ? 0n : 0] = fields[name]!;
    return [name, otherwise];
  });
  return { noun, names, fields, defaults: Object.fromEntries(defaults) as Whole };
}

function placeOf({ noun }: Schema, index: number): string {
  return index === alone ? noun : `${noun} ${index}`;
}

/**
 * @param index - The record's index in its batch, for messages; or `alone`.
 * @returns The record itself, or a completed copy if it omits fields. The values are not checked yet.
 * @throws {TypeError} when a required field is missing, or a field is unknown or undefined.
 */
export function complete<Whole extends object>(
  schema: Schema<Whole>,
  record: unknown,
  index: number,
): Whole {
  const { names, defaults } = schema;
  if (typeof record !== "object" || record === null) {
    throw new TypeError(`${placeOf(schema, index)} must be an object, got ${shown(record)}`);
  }
  const given = record as Readonly<Record<string, unknown>>;
  const whole = { ...defaults } as Record<string, unknown>;
  let missing: string[] | undefined;
  for (const name of names) {
    const value = given[name];
    if (value !== undefined) {
      whole[name] = value;
    } else if (name in given) {
      const remedy = schema.fields[name]![1] === "always" ? ", or leave it out" : "";
      throw new TypeError(
        `${placeOf(schema, index)}: ${name} is undefined; give it a value${remedy}`,
      );
    } else {
      missing ??= [];
      missing.push(name);
    }
  }
  if (missing === undefined) return record as Whole;
  for (const name in given) {
    if (Object.hasOwn(defaults, name)) continue;
    throw new TypeError(`${placeOf(schema, index)}: ${unknownName("field", name, names)}`);
  }
  refuseMissing(schema, whole, missing, index);
  return whole as Whole;
}

/** The message for an unknown name, with a suggestion. */
export function unknownName(kind: string, name: string, names: readonly string[]): string {
  const nearest = nearestName(name, names);
  const remedy =
    nearest === undefined ? `expected one of ${names.join(", ")}` : `did you mean ${nearest}?`;
  return `there is no ${kind} ${shown(name)}; ${remedy}`;
}

const { post_pending_transfer, void_pending_transfer } = TransferFlags;

/** Which fields a transfer with these flags may omit. */
function leftOutWith(flags: number): Readonly<Record<LeftOut, boolean>> {
  const posts = (flags & post_pending_transfer) !== 0;
  const voids = (flags & void_pending_transfer) !== 0;
  return {
    never: false,
    always: true,
    moving: !posts && !voids,
    settling: posts || voids,
    voiding: voids && !posts,
  };
}

/** The default of each field for a transfer with these flags; undefined for required fields. */
export function defaultsFor<Whole>({ fields, defaults }: Schema<Whole>, flags: number): Whole {
  const leftOut = leftOutWith(flags);
  const entries = Object.entries(defaults as object).map(([name, value]) => [
    name,
    leftOut[fields[name]![1]] ? value : undefined,
  ]);
  return Object.fromEntries(entries) as Whole;
}

function refuseMissing(
  schema: Schema,
  whole: Readonly<Record<string, unknown>>,
  missing: readonly string[],
  index: number,
): void {
  const { fields } = schema;
  const flags = Number(whole["flags"]);
  const { settling, voiding } = leftOutWith(flags);
  const needed = missing.filter((name) => !leftOutWith(flags)[fields[name]![1]]);
  if (needed.length === 0) return;
  let hint = "";
  if (!settling && !missing.includes("pending_id") && "pending_id" in fields) {
    hint =
      "; to post or void a pending transfer, set post_pending_transfer or void_pending_transfer in flags";
  } else if (settling && !voiding && needed.includes("amount")) {
    hint = "; use amount_max to post the full pending amount";
  }
  const last = needed.pop()!;
  const list = needed.length === 0 ? `${last} is` : `${needed.join(", ")} and ${last} are`;
  throw new TypeError(`${placeOf(schema, index)}: ${list} missing${hint}`);
}

/** The error for the first field whose value cannot be written. */
export function wrongValue(schema: Schema, record: object, index: number): Error {
  const values = record as Readonly<Record<string, unknown>>;
  const place = placeOf(schema, index);
  for (const name of schema.names) {
    const error = valueError(`${place}: ${name}`, values[name], schema.fields[name]![0]);
    if (error !== undefined) return error;
  }
  return unreachable("a record that cannot be written has a wrong field");
}
