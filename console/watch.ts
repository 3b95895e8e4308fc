/**
 * The console's one clock. It checks the cluster at each visit of a page, when the tab comes back into view, and every few
 * seconds. Whatever must notice an outage, its end or a change follows these checks: see load.ts.
 *
 * Invariant: every check ends. Other requests have no timeout, because a large report may take minutes.
 */
import { useLayoutEffect, useState } from "preact/hooks";
import { getter, isOutage, Problem } from "./api.ts";

export interface Status {
  healthy: boolean;
  replicas: {
    address: string;
    role: string | null;
    view: number | null;
    lag: number | null;
    version: string | null;
    health: string;
    reason: string;
  }[];
}

/** It has either a value or an error. */
export interface Check {
  readonly at: number;
  readonly value?: Status;
  readonly error?: unknown;
}

export const checkMs = 10_000;
const outageCheckMs = 2000;
/** Well above the three seconds that the gateway waits for a replica. */
const patienceMs = 8000;

/** The error of a check that has waited in vain. Other requests go on waiting. */
export const silence = new Problem(
  0,
  `it has been silent for ${patienceMs / 1000} seconds or more`,
);

export const isUp = ({ value, error }: Check): boolean => value?.healthy ?? !isOutage(error);

const listeners = new Set<(check: Check) => void>();
let last: Check | undefined;
let watching: AbortController | undefined;
let isAsking = false;
let timer: ReturnType<typeof setTimeout> | undefined;

export async function checkNow(): Promise<void> {
  if (watching === undefined || isAsking || document.hidden) return;
  clearTimeout(timer);
  const stopped = watching.signal;
  const timeout = AbortSignal.timeout(patienceMs);
  isAsking = true;
  const outcome = await getter(AbortSignal.any([stopped, timeout]))<Status>("v1/status").then(
    (value) => ({ value }),
    (error: unknown) => ({ error: timeout.aborted ? silence : error }),
  );
  if (stopped.aborted) return;
  isAsking = false;
  last = { at: Date.now(), ...outcome };
  timer = setTimeout(checkNow, isUp(last) ? checkMs : outageCheckMs);
  for (const listener of listeners) listener(last);
}

/** Checks while the caller is on the screen, which ends when a token is refused. */
export function useWatch(visit: number): void {
  useLayoutEffect(() => {
    watching = new AbortController();
    document.addEventListener("visibilitychange", checkNow, { signal: watching.signal });
    return () => {
      watching?.abort();
      clearTimeout(timer);
      [watching, last, isAsking] = [undefined, undefined, false];
    };
  }, []);
  useLayoutEffect(() => void checkNow(), [visit]);
}

/** The last check. @param follows - The next one draws the caller again. */
export function useCheck(follows = true): Check | undefined {
  const [, redraw] = useState<Check>();
  useLayoutEffect(() => {
    if (!follows) return;
    listeners.add(redraw);
    return () => void listeners.delete(redraw);
  }, [follows]);
  return last;
}
