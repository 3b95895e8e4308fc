/**
 * `update` and `define` read what is stored before they write, so a lane cannot keep their order. A later call could
 * read too early, find nothing to change, and succeed before an earlier one undoes it. So calls with the same *subject*,
 * which is an account's name or the chart, run one after another. Other calls do not wait for them.
 *
 * Invariant: a call starts when all earlier calls of its subject have ended, even if one in between has stopped waiting.
 */
import { CallLimits, hasLimits } from "./call-limits.ts";
import type { WriteChannel } from "./channel.ts";

/** No account has this name. */
export const chartSubject = "";

const ignore = (): void => {};

/** @param options - Their signal and timeout, or else the client's timeout, also end the wait. */
export function inCallOrder<T>(
  { shared }: WriteChannel,
  subject: string,
  options: unknown,
  work: () => Promise<T>,
): Promise<T> {
  const { lastChanges, send } = shared;
  const earlier = lastChanges.get(subject);
  let done: Promise<T>;
  if (earlier === undefined) done = work();
  else {
    const own = hasLimits(options) ? options : {};
    const limits = new CallLimits(shared, [{ timeoutMs: send.timeoutMs }, own]);
    done = limits.during(() => limits.race(earlier)).then(work);
  }
  const ended = Promise.all([earlier, done.then(ignore, ignore)]).then(() => {
    if (lastChanges.get(subject) === ended) lastChanges.delete(subject);
  });
  lastChanges.set(subject, ended);
  return done;
}
