/**
 * Turns a caller's entry into the one to send. From format level 6 on, the ledger judges branches itself, and the usual
 * entry is ready at once. Below it, an entry with a guard waits for the reads of guards.ts.
 *
 * Invariant: the caller's objects are read before `prepareEntry` returns. Either they are encoded then, or copied.
 */
import { ErrorCodes, type RequestError } from "../../core/request-error.ts";
import type { Line, NewEntry } from "../../protocol/books/values.ts";
import { judgeEntry } from "../ambiguous.ts";
import { hasCode, type WriteChannel } from "../channel.ts";
import type { NullableEntry } from "../nullable.ts";
import { copyOfEntry, type EncodedEntry, encodeEntry } from "./encode-entry.ts";
import { judgeGuards } from "./guard-notices.ts";
import { checkEntry } from "./guards.ts";

export interface Preparing {
  readonly channel: WriteChannel;
  /** It is never sent without marks, so the level does not matter. */
  readonly isInList?: boolean;
  /** What the reads of guards.ts wait for. */
  beforeChecks?(): Promise<void>;
}

const needsChecks = ({ oddNames, isEmptyCapture }: EncodedEntry): boolean =>
  oddNames.length > 0 || isEmptyCapture;

/** @param booked - Makes it a copy, which was checked when it was first booked. */
export function prepareEntry(
  how: Preparing,
  key: string,
  entry: NullableEntry,
  booked?: readonly Line[],
): EncodedEntry | Promise<EncodedEntry> {
  const { chart, level, strictness } = how.channel;
  // A copy of the entry has no nulls, so this comes first.
  const refusal = judgeEntry(strictness, entry);
  try {
    const encoded = chart && encodeEntry(key, entry, chart, booked, true);
    const isReady =
      encoded !== null &&
      refusal === null &&
      (booked !== undefined ||
        (!needsChecks(encoded) && judgeGuards(how.channel, entry, encoded) === null));
    if (isReady) {
      if (!encoded.isMarked) return encoded;
      if (how.isInList || encoded.marksSides || level.hasMarks)
        return Object.assign(encoded, { source: { entry: copyOfEntry(entry), booked } });
    }
  } catch (error) {
    if (!hasCode(error, "unknown_currency")) throw error;
  }
  return prepareLater(how, key, copyOfEntry(entry), booked, refusal);
}

const lacksLevel = (error: unknown): boolean =>
  hasCode(error, "accounts_below") || (error as RequestError).code === ErrorCodes.ERR_FORMAT_LEVEL;

/**
 * @param entry - Nobody changes it.
 * @param refusal - Of a strict book. It is thrown unless the key is booked.
 */
export function prepareLater(
  how: Preparing,
  key: string,
  entry: NewEntry,
  booked: readonly Line[] | undefined,
  refusal: Error | null = null,
): Promise<EncodedEntry> {
  const { channel } = how;
  const encode = async (marks: boolean): Promise<EncodedEntry> => {
    const encoded = await channel.withChart((chart) =>
      encodeEntry(key, entry, chart, booked, marks),
    );
    return Object.assign(encoded, { source: { entry, booked } });
  };
  const check = (encoded: EncodedEntry): EncodedEntry | Promise<EncodedEntry> => {
    if (booked !== undefined) return encoded;
    if (refusal !== null || judgeGuards(channel, entry, encoded) === null)
      return checkEntry(channel, entry, encoded, refusal);
    // Another program may have given the branch a side in `shared` since the chart was read.
    return channel
      .readChart()
      .then(() => checkEntry(channel, entry, encoded, judgeGuards(channel, entry, encoded)));
  };
  return channel.inOneHistory(async () => {
    const marked = await encode(true);
    const hasOneForm = !marked.isMarked || marked.marksSides || how.isInList;
    if (hasOneForm || (channel.level.hasMarks ?? (await channel.askLevel()))) return check(marked);
    await how.beforeChecks?.();
    try {
      return await check(await encode(false));
    } catch (error) {
      // The level may have risen just now.
      if (!lacksLevel(error) || !(await channel.askLevel())) throw error;
      return check(marked);
    }
  });
}
