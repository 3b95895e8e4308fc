/**
 * The requests that a session has in its lanes, as docs/protocol/wire.md §7.6 asks of a client. It only builds requests
 * and follows their replies. The checkers judge those.
 */
import { replyHeader } from "../../../src/wire/header.ts";
import { reads } from "../checkers/replay.ts";
import type { ClientSession } from "./session.ts";

const lanes = [1, 2, 3, 4, 5, 6, 7, 8];
const extraBodySizeMax = 16_384 - 256;

interface InLane {
  readonly bytes: Uint8Array;
  readonly request: number;
  readonly lane: number;
  readonly isRead: boolean;
  readonly previous: number;
}

export class ClientWindow {
  /** Oldest first. */
  flights: InLane[] = [];

  constructor(private readonly session: ClientSession) {}

  /**
   * The next request, now in flight, or null if the window has no room for it.
   * @param waits - A read names the last write in flight.
   */
  begin(operation: number, body: Uint8Array, waits = false): Uint8Array | null {
    const { session, flights } = this;
    const isRead = reads.has(operation);
    const lane = lanes.find(
      (free) => !flights.some((one) => one.isRead === isRead && one.lane === free),
    );
    if (lane === undefined || operation < 128) return null;
    const previous = isRead && !waits ? 0 : (flights.findLast((one) => !one.isRead)?.request ?? 0);
    if ((previous !== 0 || lane > 1) && body.length > extraBodySizeMax) return null;
    session.number += 1;
    const { number: request, context, release, answered } = session;
    const place = { lane, answered, previous };
    const bytes = session.build(operation, body, request, session.session, context, release, place);
    flights.push({ bytes, request, lane, isRead, previous });
    return bytes;
  }

  /** Returns the requests that this reply ends: none, its own, or also those that it stops. */
  hear(reply: Uint8Array): Uint8Array[] {
    const { flights } = this;
    const at = replyHeader.at.requestChecksum;
    const named = reply.subarray(at, at + 16);
    const own = flights.find(({ bytes }) => Buffer.compare(bytes.subarray(0, 16), named) === 0);
    if (own === undefined) return [];
    if (!own.isRead) {
      if (own !== flights.find(({ isRead }) => !isRead)) return [];
      this.session.takeContext(reply);
    }
    const stops = reply[replyHeader.at.stops] === 1;
    const ended = flights.filter((one) => one === own || (stops && one.previous >= own.request));
    this.flights = flights.filter((one) => !ended.includes(one));
    return ended.map(({ bytes }) => bytes);
  }
}
