/**
 * Gives every read of a book the options `signal` and `timeoutMs`. A call that has one in its last argument runs over a
 * channel of its own (../transport/stoppable-channel.ts), so no read knows about them. Other calls go straight to the shared channel.
 *
 * Each page of a list is a call. It has the options of the list and its own.
 *
 * Filters are judged here (../missing.ts), because the reads get them without their nulls.
 */
import { isObject } from "../../protocol/books/chart.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { judge } from "../missing.ts";
import { CallLimits, hasLimits, plainOptions } from "../transport/call-limits.ts";
import type { Channel, ReadChannel } from "../transport/channel.ts";
import { StoppableChannel } from "../transport/stoppable-channel.ts";
import type { CallOptions, List } from "../types.ts";
import { listOf } from "./lists.ts";

type Read = (...given: unknown[]) => Promise<unknown> | List<unknown>;

/** Scans and reports throw the reason of their signal, as they always have. Other calls throw `ERR_ABORTED`. */
const throwingReason = ["findEntries", "findAccounts", "balances", "report", "streamReport"];

/** A slow loop must not get the rest of a page after its signal was aborted. */
function untilAborted<T>(list: List<T>, limits: CallLimits): List<T> {
  return {
    page: list.page,
    async *[Symbol.asyncIterator]() {
      for await (const item of list) {
        limits.throwIfAborted();
        yield item;
      }
    },
  };
}

/** A read over it fails as any other does: a promise rejects, and a list fails at each page. */
function refusing(channel: Channel, refusal: Error): ReadChannel {
  return new StoppableChannel(channel, null, () => {
    throw refusal;
  });
}

/** @param check - See `StoppableChannel`. */
export function limitedReads<Reads extends object>(
  channel: Channel,
  readsOver: (channel: ReadChannel) => Reads,
  check?: () => void,
): Reads {
  const over = (view: ReadChannel) => readsOver(view) as Record<string, Read>;
  const limited = (name: string, plain: Read): Read => {
    const limitsOf = (options: readonly CallOptions[]): CallLimits =>
      new CallLimits(channel, options, throwingReason.includes(name));
    const readWith = (options: readonly CallOptions[], given: unknown[]): ReturnType<Read> =>
      over(new StoppableChannel(channel, limitsOf(options), check))[name]!(...given);
    return (...given) => {
      const objects = given.filter(isObject);
      const refusal =
        objects.length > 1
          ? new Refused(
              "malformed",
              `${name} takes one object; put all its options into that, and those of a page into page()`,
            )
          : judge(channel.strictness, name, objects[0]);
      if (refusal !== null)
        return over(refusing(channel, refusal))[name]!(...given.map(plainOptions));
      const last = given.at(-1);
      const own = hasLimits(last) ? [{ signal: last.signal, timeoutMs: last.timeoutMs }] : [];
      const result = own.length === 0 ? plain(...given) : readWith(own, given.map(plainOptions));
      if (!("page" in result)) return result;
      // A list reads much later, so it keeps a copy of its arguments.
      const copy = given.map(plainOptions);
      const page: List<unknown>["page"] = async (options) => {
        const all = hasLimits(options) ? [...own, options] : own;
        const list = all.length === 0 ? result : (readWith(all, copy) as List<unknown>);
        return list.page(plainOptions(options));
      };
      return own.length === 0 ? { ...result, page } : untilAborted(listOf(page), limitsOf(own));
    };
  };
  const reads = over(check === undefined ? channel : new StoppableChannel(channel, null, check));
  const entries = Object.entries(reads).map(([name, plain]) => [name, limited(name, plain)]);
  return Object.fromEntries(entries) as Reads;
}
