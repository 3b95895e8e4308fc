/**
 * Which settings of a name cover its whole branch, from format level 9 (docs/protocol/books.md §9.1). The stored field
 * `branch` names them. Any other freeze or limit is about the one account, as all those from before level 9 are.
 *
 * A request may *state* that field. If it does not, the ledger infers it, so that clients which know nothing of it are bound too.
 *
 * Invariant: the ledger infers a new meaning only for a field whose value changes.
 */
import { formatLevel } from "../../core/format-level.ts";
import type { BranchField, Settings, StoredSettings } from "./chart.ts";
import { bookLimits } from "./format.ts";

export const branchFields = ["frozen", "min", "max"] as const satisfies BranchField[];

/** Before the JSON of a request, it states that a missing `branch` is empty. A lower level ignores it, and means the same. */
export const statesBranch = " ";

/** Whether the field freezes or limits anything. */
export const binds = (settings: Settings, field: BranchField): boolean =>
  (settings[field] ?? false) !== false;

export const coversBranch = (settings: StoredSettings, field: BranchField): boolean =>
  settings.branch?.[field] === true && binds(settings, field);

export const limitsBranch = (settings: StoredSettings): boolean =>
  coversBranch(settings, "min") || coversBranch(settings, "max");

/** The fields that bind only the name's own account. */
export const exactFields = (settings: StoredSettings): BranchField[] =>
  branchFields.filter((field) => binds(settings, field) && !coversBranch(settings, field));

/** The `branch` of settings in which the chosen fields cover it. It is undefined if none of them binds. */
export function branchOf(
  settings: Settings,
  isChosen: (field: BranchField) => boolean,
): StoredSettings["branch"] {
  const fields = branchFields.filter((field) => binds(settings, field) && isChosen(field));
  return fields.length === 0 ? undefined : Object.fromEntries(fields.map((field) => [field, true]));
}

/** It ignores the order of currencies. */
const spelling = (value: Settings[BranchField]): string =>
  JSON.stringify(value ?? null, Object.keys(Object(value)).sort());

export function inferredBranch(before: StoredSettings, next: Settings): StoredSettings["branch"] {
  return branchOf(
    next,
    (field) => coversBranch(before, field) || spelling(before[field]) !== spelling(next[field]),
  );
}

/**
 * The JSON of a request that the ledger stores with exactly the `branch` that it has, or lacks.
 * @param level - The ledger's, if it is known. Below level 9, the space counts against the size, and is not needed.
 */
export function statedSettings(
  settings: StoredSettings,
  json = JSON.stringify(settings),
  level?: number,
): string {
  const isLower = level !== undefined && formatLevel(level)?.coversBranches === false;
  const lacksRoom = isLower && Buffer.byteLength(json) === bookLimits.settingsBytes;
  return exactFields(settings).length > 0 && !lacksRoom ? statesBranch + json : json;
}

/** For a reader that would refuse the field. Returns null if the JSON has none. */
export function withoutBranch(json: string): string | null {
  if (json === "{}") return null;
  const { branch, ...others } = JSON.parse(json);
  return branch === undefined ? null : JSON.stringify(others);
}
