/**
 * The timeouts of elections and handover, in ticks of 10 ms. They only work together: most must outlast the repetition
 * of some message. Repair, pacing and clients keep their own.
 *
 * Invariants:
 * - No timeout bears on safety, except on how old a copy of a file must be to be caught. A wrong one causes or delays a
 *   view change.
 * - The assertions at the end hold for every draw of the jitter. They run when the module loads.
 */
import { assert } from "../core/assert.ts";
import type { TimerOptions } from "./timers.ts";

// ── A follower watches its primary ─────────────────────────────────────────────────────────────

export const heartbeatTicks = 10;
/** After this long without a message from the primary, a follower votes to leave the view. */
export const silencePeriod = { ticks: 50, jitterPercent: 20 };
/** The shorter timeout after the connection closes, as it does when the primary is killed. */
export const lostTicks = 20;
/** The most that a primary gets on top for its first large ops (fitness/cold-primary.ts). */
export const coldTicksMax = 100;

// ── A primary watches its followers and itself ─────────────────────────────────────────────────

/** Between two `fitness` reports of a follower, and how long one counts. */
export const reportTicks = 10;
export const reportValidTicks = 50;
/** Between two pings while the cluster's time is known, and while it is not. */
export const pingTicks = 100;
export const pingTicksUnsynchronized = 10;
/** A replica that reaches its peers and whose clock is right finds the cluster's time within this. */
export const timelessTicks = 100;
/** A peer that has answered no ping for this long counts as unreachable. */
export const thereTicks = 300;

/**
 * After a replica has started or reopened, a running peer dials it and answers within 1.5 s. This is below `thereTicks`
 * because the two add up: a replica that joins may have to move to a newer checkpoint, and then opens again.
 */
export const firstAnswerTicks = 150;
/** After this long, the followers' reports would show that too, if the peer were down. */
export const unheardTicks = 360;
/** After this long without a quorum's answers, the primary pings every `doubtPingTicks`. */
export const doubtTicks = 25;
export const doubtPingTicks = 10;
/** After this long without a quorum's answers, the primary falls silent. */
export const cutOffTicks = 70;
/** After this long without progress, a replica counts as stalled, and a primary may give up. */
export const stalledTicks = 1000;

// ── Copies of a file ───────────────────────────────────────────────────────────────────────────

/** The least time between two marks of a file's progress, and the most on a slow disk. */
export const markTicks = 200;
export const markTicksMax = 6000;
/** A process keeps its place for this long after its last ping, if a newcomer has displaced its connection. */
export const holdTicks = 200;
/** The most that this lasts by the clock. A starved peer's ticks are slow, while the newcomer's are not. */
export const holdTicksMax = 300;
/** A newcomer that is held off for this long has a living rival. */
export const inUseTicks = 600;
/** Only an answer with at most this round trip proves that. A later one may still speak of a dead process. */
export const inUseAnswerTicksMax = 200;
/** A rejected process counts towards a majority against this file once it has had a replica's place for this long. */
export const strangerTicks = 400;

// ── Elections ──────────────────────────────────────────────────────────────────────────────────

/** A replica repeats its `exit_view`. Its peers forget all such votes every `forgetTicks`. */
export const exitPeriod = { ticks: 25, jitterPercent: 20 };
export const forgetTicks = 500;
/** A replica repeats its `join_view`. The log that it reports counts for `logValidTicks`. */
export const joinPeriod = { ticks: 25, jitterPercent: 20 };
export const logValidTicks = 300;
/** A view whose primary shows no progress for this long is voted against. Slow disks and links get more time. */
export const electionTicks = 180;
/** The same if its primary is absent. It limits how fast views can change. */
export const absentTicks = 20;
/** A follower whose disk was slow tries it again from this time in an election on, with this pause. */
export const probeAfterTicks = 260;
export const probePauseTicks = 20;
/** Between two looks at a view that has not begun. The first logs a warning. */
export const statusPeriod = { ticks: 200, jitterPercent: 30 };
/** Between two heartbeats of a new primary that still opens, repairs or executes. */
export const progressTicks = 20;
/** A new primary that still opens or replays keeps its view for this long, although a peer would be sooner. */
export const behindTicksMax = 100;
/** Between two requests to all peers for the log of a view that has not begun here. */
export const askTicks = 200;
/** Between two requests of a replica that lacks its head, or a block to open with. */
export const questionPeriod = { ticks: 50, jitterPercent: 30 };
/** The least time between two requests for the log of a newer view, however many of its messages arrive. */
export const noticeTicks = 5;

// ── Handover ───────────────────────────────────────────────────────────────────────────────────

/** Requests under way have this long to be answered. The next primary finishes the rest. */
export const drainTicksMax = 50;
/** Equal disks fill at the same op, and each replica looks for new room once a second. So a full primary waits longer. */
export const fullTicksMax = 120;
/** A primary that is stuck for this long looks for a follower with better links. */
export const strandedTicks = 200;
/** A follower that runs answers a ping within this time. */
export const pingedTicks = 110;
/** An ailment is shown for this long after its last sign, and the first rest lasts as long. */
export const restTicks = 3000;
/** Each repetition doubles the rest, up to 16 minutes. */
export const restDoublingsMax = 5;
/** Giving way counts as a repetition within an hour. */
export const repetitionTicks = 360_000;

// ── How they relate ────────────────────────────────────────────────────────────────────────────

type Period = Required<Pick<TimerOptions, "ticks" | "jitterPercent">>;
const shortest = ({ ticks, jitterPercent }: Period): number => ticks * (1 - jitterPercent / 100);
const longest = ({ ticks, jitterPercent }: Period): number => ticks * (1 + jitterPercent / 100);

assert(shortest(silencePeriod) > 3 * heartbeatTicks, "two lost heartbeats cause no vote");
assert(lostTicks > heartbeatTicks, "a follower that reconnects hears a heartbeat before it votes");
assert(lostTicks < shortest(silencePeriod), "a closed connection hastens the vote");

assert(reportValidTicks > 3 * reportTicks, "a report outlasts two lost ones");
assert(thereTicks > 2 * pingTicks, "one lost ping makes no peer unreachable");
assert(unheardTicks > thereTicks + reportValidTicks, "no report names a dead peer that long");
assert(doubtTicks > 2 * reportTicks, "one lost report raises no doubt");
assert(cutOffTicks > doubtTicks + 3 * doubtPingTicks, "a primary pings before it falls silent");
assert(stalledTicks > cutOffTicks, "a primary that is cut off falls silent before it gives up");

assert(holdTicks >= 2 * pingTicks, "a process that pings keeps its place");
assert(
  inUseTicks > holdTicksMax + inUseAnswerTicksMax,
  "the connection of a dead process stops no successor",
);

assert(
  strangerTicks >= thereTicks + pingTicks,
  "an old copy is refused before it can stop its judge",
);

assert(forgetTicks > 3 * longest(exitPeriod), "standing votes meet before they are forgotten");
assert(logValidTicks > 3 * longest(joinPeriod), "a reported log outlasts two lost repetitions");
assert(electionTicks > 3 * longest(joinPeriod), "two lost reports fail no election");
assert(electionTicks > 3 * progressTicks, "a new primary that advances keeps its view");
assert(electionTicks > behindTicksMax, "a primary that is behind leaves before it is voted out");
assert(
  longest(silencePeriod) + 2 * electionTicks + 2 * longest(exitPeriod) < 500,
  "an election passes over two sick replicas within five seconds",
);

assert(drainTicksMax < stalledTicks, "a handover ends before its primary counts as stalled");
assert(pingedTicks > pingTicks, "a follower that runs stays a candidate between two pings");
assert(fullTicksMax > pingedTicks, "a dead follower drops out before a full primary gives way");
assert(repetitionTicks > restTicks * 2 ** restDoublingsMax, "a repetition can follow any rest");
