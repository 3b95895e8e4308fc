/**
 * Reads that no caller has asked for.
 *
 * Invariants:
 * - They have a lane of their own. In the book's lane, a caller's read could wait behind them, and a later write would
 *   pass it (docs/client.md, "Order of calls").
 * - The client takes them for reads of another book, so no write of a book waits for their replies.
 * - They end after a second, so an outage keeps neither `close` nor the process waiting for longer.
 */
import { CallLimits } from "../transport/call-limits.ts";
import { Channel, type ReadChannel } from "../transport/channel.ts";
import { StoppableChannel } from "../transport/stoppable-channel.ts";

const timeoutMs = 1000;
/** Beyond it, each further read fails. */
const readsMax = 2048;

/** Returns how many reads the work has made. */
export async function readAside(
  { send, book, chart }: Channel,
  work: (channel: ReadChannel) => Promise<unknown>,
): Promise<number> {
  const channel = new Channel(send, book, "");
  // No book's name has a space.
  channel.scopeName = `beside ${book}`;
  channel.chart = chart;
  let reads = 0;
  const count = (): void => {
    if (reads === readsMax) throw new Error("the looks for traps have used up their reads");
    reads += 1;
  };
  const limits = new CallLimits(channel, [{ timeoutMs }]);
  await limits.during(() => work(new StoppableChannel(channel, limits, count)));
  return reads;
}
