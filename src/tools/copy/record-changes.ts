/**
 * A chart, lock or settings are stored as a whole, so each record repeats what earlier ones have set. If the user deletes
 * a mistake from a file, the next record would bring it back. So an export with `--since` notes what each one changed.
 *
 * Invariant: applying the changes of all records in order gives each record's own value.
 */
import { isDeepStrictEqual } from "node:util";
import { branchFields, coversBranch } from "../../protocol/books/branch-settings.ts";
import { isObject, type StoredSettings } from "../../protocol/books/chart.ts";
import type { BookRecord } from "../../protocol/books/values.ts";

/** Field names, outermost first. The empty path is the whole value. */
export type Path = readonly string[];

/** Exports of 0.2.0 have neither field. */
export interface ChangeNote {
  /** Of a chart or settings. The first ones in a file rest on no other line, and count as a whole. */
  readonly changed?: readonly Path[];
  /** Of a lock: it may move back. */
  readonly reopen?: boolean;
}

/** Accounts or shared, pattern, limit, currency. */
const pathLengthMax = 4;

export function isChangeNote({ changed = [], reopen = false }: Record<string, unknown>): boolean {
  const isPath = (path: unknown): boolean =>
    Array.isArray(path) &&
    path.length <= pathLengthMax &&
    path.every((name) => typeof name === "string");
  return typeof reopen === "boolean" && Array.isArray(changed) && changed.every(isPath);
}

/** What a record replaces, and with what. Null for other records. */
export function replacementOf(
  book: string,
  record: BookRecord,
): { subject: string; value: unknown } | null {
  const subject = `the ${record.type} of book ${book}`;
  if (record.type === "settings")
    return { subject: `${subject} for ${record.account}`, value: record.settings };
  if (record.type === "lock") return { subject, value: record.through };
  return record.type === "chart" ? { subject, value: record.chart } : null;
}

/** Returns a function for the records of one book, in order. */
export function changeNotes(book: string): (record: BookRecord) => ChangeNote {
  const values = new Map<string, unknown>();
  return (record) => {
    const replacement = replacementOf(book, record);
    if (replacement === null) return {};
    const { subject, value } = replacement;
    const before = values.get(subject);
    values.set(subject, value);
    if (record.type === "settings") return { changed: changedSettings(before, record.settings) };
    if (record.type !== "lock") return { changed: changedPaths(before, value) };
    return { reopen: typeof before !== "string" || record.through < before };
  };
}

/** A freeze or limit brings its part of `branch` along, whatever became of the line that first set that. */
function changedSettings(before: unknown, after: StoredSettings): Path[] {
  const paths = changedPaths(before, after).filter(([name]) => name !== "branch");
  if (before === undefined) return paths;
  const fields = branchFields.filter((field) =>
    coversBranch(after, field)
      ? paths.some(([name]) => name === field) || !coversBranch(before!, field)
      : coversBranch(before!, field),
  );
  return [...paths, ...fields.map((field) => ["branch", field])];
}

const fieldOf = (value: unknown, name: string): unknown =>
  isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;

/** One limit for all currencies is spelt out for those that `like` names. */
function fieldsOf(value: unknown, like: unknown): Record<string, unknown> {
  if (typeof value !== "string" || !isObject(like)) return isObject(value) ? value : {};
  return Object.fromEntries(Object.keys(like).map((code) => [code, value]));
}

export function changedPaths(before: unknown, after: unknown, path: Path = []): Path[] {
  if (isDeepStrictEqual(before, after)) return [];
  // `update` replaces all tags.
  if (!before || !isObject(after) || `${path}` === "tags") return [path];
  // A shared pattern comes into force with its side, even if the line that has declared it is deleted.
  if (fieldOf(before, "counting") === true) return [path];
  const old = fieldsOf(before, after);
  const inner = [...new Set([...Object.keys(old), ...Object.keys(after)])].flatMap((name) =>
    changedPaths(fieldOf(old, name), fieldOf(after, name), [...path, name]),
  );
  // A limit that was spelt out no longer covers other currencies.
  return inner.length > 0 ? inner : [path];
}

/** Returns `current` with the parts of `value` that the paths name. */
export function withChanges(current: unknown, value: unknown, paths: readonly Path[]): unknown {
  if (paths.some((path) => path.length === 0)) return value;
  const fields = new Map(Object.entries(fieldsOf(current, value)));
  const below = new Map<string, Path[]>();
  for (const [name, ...rest] of paths) {
    if (!below.has(name!)) below.set(name!, []);
    below.get(name!)!.push(rest);
  }
  for (const [name, inner] of below) {
    const field = withChanges(fields.get(name), fieldOf(value, name), inner);
    const isEmpty = name === "branch" && isDeepStrictEqual(field, {});
    if (field === undefined || isEmpty) fields.delete(name);
    else fields.set(name, field);
  }
  return Object.fromEntries(fields);
}
