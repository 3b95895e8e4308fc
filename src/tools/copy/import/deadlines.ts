/**
 * A hold states whole seconds from the moment at which it is posted. So an import posts an open hold with the seconds
 * that are left of it.
 *
 * Invariant: a hold ends no earlier than it would have, and never gets more seconds than it had.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { momentOf } from "../../../books/calendar.ts";
import { findEntry } from "../../../books/reads/entries.ts";
import type { Channel } from "../../../books/transport/channel.ts";
import { postNothing } from "../../../books/transport/empty-requests.ts";
import type { Written } from "../export/export-books.ts";
import type { Step } from "./book-steps.ts";

const secondNs = 1_000_000_000n;
const pollMs = 50;
const pollsMax = 100;

/** Nanoseconds. Null unless the record is a hold with seconds. */
export function deadlineOf(record: Written): bigint | null {
  const seconds = record.type === "entry" ? record.entry.hold?.seconds : undefined;
  if (seconds === undefined) return null;
  return momentOf("recorded", record.recorded) + BigInt(seconds) * secondNs;
}

export const secondsIn = (ns: bigint): number => Number((ns + secondNs - 1n) / secondNs);

/** The ledger's clock decides, and only the reply to a write shows it. */
async function ledgerTime({ send, book, poster }: Channel): Promise<bigint> {
  if (send.lastReply === undefined) return BigInt(Date.now()) * 1_000_000n;
  await postNothing(send, book, poster);
  return send.lastReply().time;
}

/** Returns the steps as they must be posted now. */
export async function withSecondsLeft(channel: Channel, steps: readonly Step[]): Promise<Step[]> {
  const isTimed = steps.some(({ secondsMin }) => secondsMin !== undefined);
  const now = isTimed ? await ledgerTime(channel) : 0n;
  return steps.map((step) => {
    if (step.type !== "entry" || step.secondsMin === undefined) return step;
    const left = Math.max(step.secondsMin, secondsIn(deadlineOf(step)! - now));
    const seconds = Math.min(left, step.entry.hold!.seconds!);
    return { ...step, entry: { ...step.entry, hold: { seconds } } };
  });
}

/** An overdue hold was posted with one second. Waits a few seconds at most, and says whether it has ended. */
export async function awaitExpiry(channel: Channel, key: string): Promise<boolean> {
  for (let poll = 0; poll < pollsMax; poll += 1) {
    if ((await findEntry(channel, key))?.state !== "held") return true;
    await sleep(pollMs);
  }
  return false;
}
