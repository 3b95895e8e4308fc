/**
 * Which batches of a queue may overlap (docs/client.md, "Order of calls"). Two batches are *related* if one could notice
 * which ran first. The rules give related batches the order that they have with one request in flight:
 *
 * | Earlier | Later | The later one                                                             |
 * | ------- | ----- | ------------------------------------------------------------------------- |
 * | write   | write | is sent behind it, related or not                                         |
 * | write   | read  | is sent behind it and names it, so that the server holds the read         |
 * | read    | read  | is sent behind it, and is repeated if it has seen an older state          |
 * | read    | write | waits for the reply, because a read that is repeated would see that write |
 *
 * On a connected client with no other call open, a call is sent at once, or for books when the current synchronous code
 * has ended. Otherwise it may wait, and a later call of another operation can pass it. The rules with a read hold only
 * for calls that take one request. A report, `update`, `define`, a long `postMany` and the first `post` to a new or
 * changed book take several. So may a write while an earlier one of its `Books` is unanswered.
 *
 * All reads are related, even those of different books: another client may write to both.
 *
 * The last rule spares a read that `follows`, until it is the oldest of its source. With one request in flight it would
 * be in its lane until then, where writes pass it. A write that `follows` passes it even afterwards. Otherwise a stream
 * of reads and one of writes would keep holding each other up.
 */
import { operationMutates } from "../protocol/operations.ts";
import type { Batch } from "./batch.ts";

/** What a request to a book concerns. A call without one is related to all others. */
export interface Scope {
  /** Empty for all books. */
  readonly book: string;
  /** An earlier request of its source was in flight. If that leaves a rest, this write is answered with no cells. */
  readonly follows?: boolean;
  /** It repeats writes that the ledger has skipped, in the turn of their first request. */
  readonly turn?: number | undefined;
  /** More of those writes come after its reply, so no later batch may be sent before that. */
  readonly keepsTurn?: boolean;
  /** It reads or changes no balances but those at and below these names. Null if it may concern anything else. */
  accounts?(): readonly string[] | null;
}

export const isWrite = ({ operation }: { readonly operation: number }): boolean =>
  operationMutates[operation] === 1;
export const isAwaited = ({ calls }: Batch): boolean => calls.some(({ settled }) => !settled);
const scopeOf = ({ calls }: Batch): Scope | undefined => calls[0]!.scope;
const bookOf = (batch: Batch): string => scopeOf(batch)?.book ?? "";
export const follows = (batch: Batch): boolean => scopeOf(batch)?.follows === true;
export const keepsTurn = (batch: Batch): boolean => scopeOf(batch)?.keepsTurn === true;

const contains = (branch: string, name: string): boolean =>
  name.startsWith(branch) && (name.length === branch.length || name[branch.length] === ":");

/** Of one book. */
function areRelated(a: Batch, b: Batch): boolean {
  if (isWrite(a) === isWrite(b)) return true;
  const read = scopeOf(isWrite(a) ? b : a)?.accounts?.();
  const written = read && scopeOf(isWrite(a) ? a : b)?.accounts?.();
  if (!read || !written) return true;
  return read.some((one) => written.some((other) => contains(one, other) || contains(other, one)));
}

function isBefore(earlier: Batch, later: Batch): boolean {
  const { isSent, oldestSince } = earlier.calls[0]!;
  const isSpared = isSent && follows(earlier) && !isWrite(earlier) && isWrite(later);
  return isSpared ? !follows(later) && oldestSince < later.turn : earlier.turn < later.turn;
}

/** By book, because a client may have thousands. */
export class BatchSet {
  private readonly byBook = new Map<string, Batch[]>();
  private readTurnMin = Number.POSITIVE_INFINITY;

  constructor(batches: readonly Batch[] = []) {
    for (const batch of batches) this.add(batch);
  }

  add(batch: Batch): void {
    if (!isWrite(batch)) this.readTurnMin = Math.min(this.readTurnMin, batch.turn);
    const others = this.byBook.get(bookOf(batch));
    if (others === undefined) this.byBook.set(bookOf(batch), [batch]);
    else others.push(batch);
  }

  /** Whether it has an earlier batch that is related to this one. */
  precedes(batch: Batch): boolean {
    const { byBook } = this;
    if (byBook.size === 0) return false;
    if (!isWrite(batch) && this.readTurnMin < batch.turn) return true;
    const book = bookOf(batch);
    const matches = (other: Batch): boolean => isBefore(other, batch) && areRelated(other, batch);
    for (const name of book === "" ? byBook.keys() : [book, ""])
      if (byBook.get(name)?.some(matches)) return true;
    return false;
  }
}

/** What a read does about an earlier related write: it names it, waits for its reply, or passes it on full disks. */
export type ReadRule = "names" | "waits" | "passes";

/** Those of `waiting` that may be sent now, as long as the reads and the writes each keep their order. */
export function unblocked(
  waiting: readonly Batch[],
  sent: readonly Batch[],
  rule: ReadRule,
): Batch[] {
  const holdWrites = new BatchSet(sent.filter((batch) => !isWrite(batch) && isAwaited(batch)));
  const holdReads = new BatchSet(rule === "waits" ? sent.filter(isWrite) : []);
  let writesWait = false;
  return waiting.filter((batch) => {
    if (isWrite(batch)) {
      writesWait ||= holdWrites.precedes(batch);
      if (rule !== "passes") holdReads.add(batch);
      return !writesWait;
    }
    const waits = holdReads.precedes(batch);
    if (waits) holdReads.add(batch);
    holdWrites.add(batch);
    return !waits;
  });
}
