/**
 * How long a program waits on a link that owes it an answer, before it takes the link for dead: a firewall has dropped
 * its state, or the remote machine has vanished. TCP would take a quarter of an hour to say so. The owner keeps asking
 * something that a busy replica answers at once, and any byte that arrives ends the silence.
 *
 * On a slow link, those questions may wait behind a large request. So the limit doubles each time that a link is given
 * up with one on its way.
 */

/** Milliseconds. */
export const silenceMs = 10_000;
export const silenceMsMax = 80_000;

/** A link of 16 kbit/s carries this much within `silenceMs`. Bytes. */
export const smallBacklogMax = 16 * 1024;

/** The limit for the next connection. @param backlog - The bytes of requests that were on their way. */
export function nextSilenceMs(limitMs: number, backlog: number): number {
  return backlog > smallBacklogMax ? Math.min(2 * limitMs, silenceMsMax) : limitMs;
}
