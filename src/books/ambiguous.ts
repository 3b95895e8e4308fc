/** Finds the fields whose `null` widens a call. */
import type { NullableEntry } from "./nullable.ts";
import type { Notice, Strictness } from "./warnings.ts";

const nullLines: Notice = {
  code: "PACIOLI_NULL_IN_ENTRY",
  text: "`lines: null` takes all that is left of the entry that it settles or reverses; omit lines to mean that, or give the lines",
};

/** For an entry that is not checked yet. Warns, or returns the refusal of a strict book. */
export function judgeEntry(strictness: Strictness, entry: NullableEntry): Error | null {
  const isLinked = entry?.settles != null || entry?.reverses != null;
  const takesAll = isLinked && entry.lines === null && entry.action !== "release";
  return takesAll ? strictness.refusalOf(nullLines) : null;
}
