/**
 * Fills in omitted fields of records, and explains why a record cannot be written. Uses the tables of schema.ts.
 *
 * A record with all its fields may carry extra ones, as an application's own rows do. A record that omits fields may
 * not: `timeOut: 60` would create a hold that never expires, and `flag: pending` would move money permanently.
 *
 * Errors are built only here, after a problem was found. None of this runs for complete, valid records.
 */
import { unreachable } from "../core/assert.ts";
import { shown, valueError } from "./fields.ts";
import { TransferFlags } from "./records.ts";
import type { Field, FieldsOf, LeftOut } from "./schema.ts";
import { nearestName } from "./suggest.ts";

/** One of the tables of schema.ts, prepared for reading. */
export interface Schema<Whole = object> {
  /** What messages call such a record. */
  readonly noun: string;
  readonly names: readonly string[];
  readonly fields: Readonly<Record<string, Field>>;
  /** What stands for each field that is left out. Copies of it have one shape, which keeps writing them fast. */
  readonly defaults: Whole;
}

/** Index of a record that is no part of a batch. */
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
 * @param index - In its batch, for messages; or `alone`.
 * @returns The record, or when it lacks fields one that has them all. The values are still to be checked.
 * @throws {TypeError} when a field is missing that must be there, or there is one that must not.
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

/** What to say of a name that nothing has. */
export function unknownName(kind: string, name: string, names: readonly string[]): string {
  const nearest = nearestName(name, names);
  const remedy =
    nearest === undefined ? `expected one of ${names.join(", ")}` : `did you mean ${nearest}?`;
  return `there is no ${kind} ${shown(name)}; ${remedy}`;
}

const { post_pending_transfer, void_pending_transfer } = TransferFlags;

/** What may be left out by a transfer with these flags. */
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

/** What stands for each field that a transfer with these flags leaves out; undefined where it must not. */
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

/** What is wrong with the first field whose value cannot be written. */
export function wrongValue(schema: Schema, record: object, index: number): Error {
  const values = record as Readonly<Record<string, unknown>>;
  const place = placeOf(schema, index);
  for (const name of schema.names) {
    const error = valueError(`${place}: ${name}`, values[name], schema.fields[name]![0]);
    if (error !== undefined) return error;
  }
  return unreachable("a record that cannot be written has a wrong field");
}
