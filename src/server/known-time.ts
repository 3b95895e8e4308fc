/**
 * Checks the clock when a cluster of one starts, because entries keep the timestamps that they get. A machine that has
 * just booted may not know the time yet. Or its clock was wrong in the last run, and the ledger is now ahead of it.
 */
import { Completion, type Time, type TimerIo } from "../io/io.ts";
import {
  correctionNsMax,
  differenceNs,
  durationText,
  isPlausible,
  timeText,
} from "./steady-clock.ts";

/** Interval between checks while the time is unknown, in milliseconds. The alarm repeats every minute. */
const checkMs = 1000;
const reportChecks = 60;

/**
 * Calls `onKnown` once the wall clock is plausible, possibly synchronously. Never calls it if the backend stops first.
 */
export function whenTimeIsKnown(
  io: TimerIo,
  time: Pick<Time, "wallNs">,
  alarm: (text: string) => void,
  onKnown: () => void,
): void {
  let checks = 0;
  const check = (): void => {
    const doubt = implausibleText(time);
    if (doubt === null) {
      onKnown();
      return;
    }
    if (checks % reportChecks === 0) alarm(`${doubt}; waiting until it is corrected`);
    checks += 1;
    io.timeout(completion, checkMs);
  };
  const completion = new Completion(({ result }) => {
    if (result === 0) check();
  });
  check();
}

/** Returns a message if no ledger can have the wall clock's time, otherwise null. */
export function implausibleText(time: Pick<Time, "wallNs">): string | null {
  const wall = readWall(time);
  if (isPlausible(wall[1]!)) return null;
  return `this machine's clock reads ${timeText(wall)}, which is implausible: correct it`;
}

/**
 * Returns a message if the newest entry is from the future, otherwise null. Used when a cluster of one starts.
 * @param newest - The entry's timestamp, in two words.
 */
export function futureText(newest: Uint32Array, time: Pick<Time, "wallNs">): string | null {
  const aheadNs = differenceNs(newest, readWall(time));
  if (aheadNs <= correctionNsMax) return null;
  return (
    `the newest entry of the ledger is from ${timeText(newest)}, ${durationText(aheadNs)} ` +
    "ahead of this machine's clock: new entries get timestamps just after it, and no timeout " +
    "expires, until the clock has passed it. Correct the clock if it is wrong; if it was wrong " +
    "before, wait, or restore an earlier backup"
  );
}

function readWall(time: Pick<Time, "wallNs">): Uint32Array {
  const wall = new Uint32Array(2);
  time.wallNs(wall, 0);
  return wall;
}
