/**
 * Replays a recording against a real server, whose clock nobody controls. A busy machine is slow in two ways:
 * timeouts of one second pass between two steps, which ends a run with a `TooSlowError` and calls for another one in
 * which time is stretched; and transfers expire later than they are due, so a `sleep` waits a little for them.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Account } from "../reference/records.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
import { everyNth } from "../support/sweeps.ts";
import { readRecording, recordingNames, type Step } from "./recording.ts";
import { replayReference } from "./reference-client.ts";
import { type ReplayClient, replay, sleepMs, TooSlowError } from "./replay.ts";

function sleeps(name: string): boolean {
  return readRecording(name).some(({ op }) => op === "sleep");
}

const targets = ["uring", "portable", "cluster"] as const;

/** The sample has each recording on one target, and each target gets both kinds. The whole sweep has all on each. */
export function recordingsFor(
  target: (typeof targets)[number],
  kind: "sleeping" | "awake",
): readonly string[] {
  const names = recordingNames.filter((name) => sleeps(name) === (kind === "sleeping"));
  return everyNth(targets.length, names, targets.indexOf(target));
}

/** Where nothing sleeps nothing ever expires, and time may be stretched at will. */
const stretchWithoutSleep = 1000;

/**
 * Lookups after which an expiry is late, and the next answers show it. A count instead of a time: a stalled machine
 * answers none, and a server that answers could also have expired the transfers.
 */
const expiryLookupsMax = 10;

/** A freshly formatted server or cluster, with a client. */
export interface Replayed {
  readonly client: ReplayClient;
  end(): Promise<void>;
}

/** @returns How many steps were compared. */
export async function replayReally(name: string, open: () => Promise<Replayed>): Promise<number> {
  const steps = readRecording(name);
  if (!sleeps(name)) return replayOnce(name, steps, open, stretchWithoutSleep);
  return repeatIfDisturbed((repeats) =>
    replayOnce(name, steps, open, 4 ** repeats).catch((error) => {
      if (!(error instanceof TooSlowError)) throw error;
      throw new Disturbed(`a timeout passed between two steps: ${error.message}`);
    }),
  );
}

async function replayOnce(
  name: string,
  steps: readonly Step[],
  open: () => Promise<Replayed>,
  stretch: number,
): Promise<number> {
  const afterSleeps: Account[][] = [];
  if (sleeps(name)) {
    await replayReference(name, steps, stretch, ({ accounts }) => afterSleeps.push(accounts));
  }
  const { client, end } = await open();
  const sleep = async (): Promise<void> => {
    await pause(sleepMs * stretch);
    await untilExpired(client, afterSleeps.shift()!);
  };
  try {
    return await replay(
      name,
      steps,
      client,
      sleep,
      (error) => (error as { code?: string }).code === "ERR_TOO_MUCH_DATA",
      { nowMs: () => performance.now(), stretch },
    );
  } finally {
    await end();
  }
}

/** Resolves when nothing is pending but what still is in the reference ledger. */
async function untilExpired(client: ReplayClient, expected: readonly Account[]): Promise<void> {
  const ids = expected.map(({ id }) => id);
  const wanted = pendingOf(expected);
  for (let lookups = 0; lookups < expiryLookupsMax; lookups += 1) {
    if (pendingOf(await client.lookupAccounts(ids)) === wanted) return;
    await pause(50);
  }
}

function pendingOf(accounts: readonly Account[]): string {
  return accounts
    .map(({ id, debits_pending, credits_pending }) => `${id} ${debits_pending} ${credits_pending}`)
    .join();
}
