/**
 * Gives every read of a book the options `signal` and `timeoutMs`. A call that has one in its last argument runs over a
 * channel of its own (stoppable-channel.ts), so no read knows about them. Other calls go straight to the shared channel.
 *
 * Each page of a list is a call. It has the options of the list and its own.
 */
import { CallLimits, hasLimits, withoutLimits } from "./call-limits.ts";
import type { Channel, ReadChannel } from "./channel.ts";
import { listOf } from "./lists.ts";
import { StoppableChannel } from "./stoppable-channel.ts";
import type { CallOptions, List } from "./types.ts";

type Read = (...given: unknown[]) => Promise<unknown> | List<unknown>;

/** Scans and reports throw the reason of their signal, as they always have. Other calls throw `ERR_ABORTED`. */
const throwingReason = ["findEntries", "findAccounts", "balances", "report", "streamReport"];

const isList = (result: ReturnType<Read>): result is List<unknown> => "page" in result;

/** @param check - See `StoppableChannel`. */
export function limitedReads<Reads extends object>(
  channel: Channel,
  readsOver: (channel: ReadChannel) => Reads,
  check?: () => void,
): Reads {
  const over = (view: ReadChannel) => readsOver(view) as Record<string, Read>;
  const limited = (name: string, plain: Read): Read => {
    const readWith = (options: readonly CallOptions[], given: unknown[]): ReturnType<Read> => {
      const limits = new CallLimits(channel, options, throwingReason.includes(name));
      return over(new StoppableChannel(channel, limits, check))[name]!(...given);
    };
    /** @param first - The list over the shared channel, unless it has options of its own. */
    const paged = (first: List<unknown> | null, own: CallOptions[], given: unknown[]) => ({
      page: async (options: Parameters<List<unknown>["page"]>[0]) => {
        const all = hasLimits(options) ? [...own, options] : own;
        const list = all.length === 0 ? first! : (readWith(all, given) as List<unknown>);
        return list.page(hasLimits(options) ? withoutLimits(options) : options);
      },
    });
    return (...given) => {
      const last = given.at(-1);
      if (!hasLimits(last)) {
        const result = plain(...given);
        return isList(result)
          ? { ...result, ...paged(result, [], given.map(withoutLimits)) }
          : result;
      }
      const own = [{ signal: last.signal, timeoutMs: last.timeoutMs }];
      const rest = given.map(withoutLimits);
      const result = readWith(own, rest);
      return isList(result) ? listOf(paged(null, own, rest).page) : result;
    };
  };
  const reads = over(check === undefined ? channel : new StoppableChannel(channel, null, check));
  const entries = Object.entries(reads).map(([name, plain]) => [name, limited(name, plain)]);
  return Object.fromEntries(entries) as Reads;
}
