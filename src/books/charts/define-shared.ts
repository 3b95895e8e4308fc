/**
 * The part of `define` that concerns `shared`. A new pattern in a book that exists takes three logged steps
 * (docs/protocol/books.md §10): a chart declares it, counts join the older accounts, and the wanted chart follows.
 *
 * Invariant: nothing else of the wanted chart applies before its shared limits do. The first step adds only the declaration
 * to the old chart. So a call that is interrupted has loosened nothing, and its repetition goes on where it stopped.
 */
import { type Chart, isObject, type SharedRule } from "../../protocol/books/chart.ts";
import { checkReply, readerOf } from "../../protocol/books/content.ts";
import { BookStatus, bookLimits, ItemKind } from "../../protocol/books/format.ts";
import { limitFields } from "../../protocol/books/inheritance.ts";
import { countRows, writeCount } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Rules } from "../../protocol/books/rules.ts";
import { Operation } from "../../protocol/operations.ts";
import { trimLimits } from "../money.ts";
import type { WriteChannel } from "../transport/channel.ts";
import { contentOf } from "../transport/item.ts";
import { isRequestError, withOutcome } from "../transport/outcome.ts";
import type { ChartPart } from "../types.ts";
import { mergedSharedLimit } from "./merge-limits.ts";
import { allowsSome } from "./patterns.ts";

type Shared = Chart["shared"];

/** Each pattern that the part names is in force. Whatever has the wrong form passes through, so that `chartFault` names it. */
export function mergedShared(
  known: Chart | undefined,
  part: ChartPart["shared"],
  currencies: Chart["currencies"],
): Shared {
  if (!isObject(part)) return part ?? known?.shared;
  const merged = new Map<string, unknown>(Object.entries(known?.shared ?? {}));
  for (const [pattern, given] of Object.entries(part)) {
    trimLimits(given, currencies);
    const before = merged.get(pattern) as SharedRule | undefined;
    const { counting: _, ...rule } = { ...before, ...given, side: given.side ?? before?.side };
    for (const field of limitFields) {
      const limit = mergedSharedLimit(before?.[field], given[field]);
      if (limit !== undefined) rule[field] = limit;
    }
    merged.set(pattern, isObject(given) ? rule : given);
  }
  return merged.size === 0 ? undefined : (Object.fromEntries(merged) as Shared);
}

/** A pattern can never be removed, so a misspelt one is refused before it is declared. */
export function checkCoversAccounts(pattern: string, rules: Rules): void {
  if (allowsSome(rules, pattern)) return;
  throw new Refused(
    "unknown_account",
    `${pattern} in shared would limit nothing, because the chart has no account at or below it; correct it, or add those accounts`,
    { account: pattern },
  );
}

/** The chart of the first step. Null if it has declared all these patterns of `after` already. */
export function declaring(before: Chart, after: Chart, patterns: readonly string[]): Chart | null {
  const added = patterns
    .filter((pattern) => !Object.hasOwn(before.shared ?? {}, pattern))
    .map((pattern) => [pattern, { side: after.shared![pattern]!.side, counting: true }]);
  if (added.length === 0) return null;
  return { ...before, shared: { ...before.shared, ...Object.fromEntries(added) } };
}

/** The second step. Each count is a short op of its own, so entries go on between them, and a client's timeout applies to each. */
export async function countOlderAccounts(
  channel: WriteChannel,
  afterStep?: () => void,
): Promise<void> {
  const { countedAccounts } = bookLimits;
  const rows = countRows(countedAccounts);
  for (let isComplete = false; !isComplete;) {
    const result = await channel.write({
      operation: Operation.changeBook,
      kind: ItemKind.count,
      content: contentOf(4, (writer) => writeCount(writer, countedAccounts))!,
      rows,
      rowsMax: rows,
      dated: false,
    });
    if (result.status === BookStatus.unknownBook) throw channel.shared.unknownBook();
    const reader = readerOf(result);
    isComplete = reader.word(1) === 1;
    checkReply(result.status === BookStatus.ok && reader.finished);
    if (!isComplete) afterStep?.();
  }
}

/** For a failure after the first step. The call has changed the book by then, whatever became of its last request. */
export function interrupted(error: unknown): unknown {
  // Other calls of the same request have this error too, so it is copied.
  const later = withOutcome(withOutcome(error, "none"), "unknown");
  if (later instanceof Error)
    later.message += isRequestError(later)
      ? " The new shared limits may not be in force yet; repeat define, which goes on where it stopped."
      : "; the new patterns in shared stay declared, but without limits until you repeat define";
  return later;
}
