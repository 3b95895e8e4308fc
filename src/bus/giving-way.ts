/**
 * Which connection ends when there are too many: never a replica's, and none whose client has a session, for that is who works here.
 * There are fewer sessions than connections, so some of the others can always be spared, and a newcomer, or a tool, finds a place.
 *
 * Most clients connect again at once. So those that have come back and want nothing end first: with one client too many, two idle
 * connections take turns, once a second, and no other one is disturbed.
 */
import { type Connection, Peer } from "./connection.ts";

/**
 * What a connection is given to say something, at first and after each message: an official client registers 0.6 s after it was made, and
 * repeats what is not answered sooner than this. Ticks: 1 s.
 */
export const settledTicks = 100;

/**
 * The connection to end, or null: each of them is at work.
 * @param hasSession - Whether the connection's client has a session here.
 * @param clients - Only one of a client will do.
 */
export function chooseToEnd(
  connections: readonly Connection[],
  hasSession: (connection: Connection) => boolean,
  clients: boolean,
): Connection | null {
  let chosen: Connection | null = null;
  for (let at = 0; at < connections.length; at += 1) {
    const connection = connections[at]!;
    if (connection.dialled || connection.peer === Peer.replica) continue;
    if (clients && connection.peer === Peer.unknown) continue;
    if (connection.idleTicks < settledTicks) continue;
    if (chosen !== null && !endsBefore(connection, chosen)) continue;
    if (connection.routed && hasSession(connection)) continue;
    chosen = connection;
  }
  return chosen;
}

function endsBefore(a: Connection, b: Connection): boolean {
  if (a.requests > 0 !== b.requests > 0) return b.requests > 0;
  return a.idleTicks > b.idleTicks;
}
