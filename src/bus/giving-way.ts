/**
 * Chooses the connection to close when there are too many. It never chooses a replica, or a client that has a session,
 * because those do the work. There are fewer sessions than connections, so some connection can always be spared for a
 * new client or a tool.
 *
 * Most clients reconnect at once, so connections that have sent no request are closed first. With one client too many,
 * two idle connections displace each other once a second, and no other is disturbed.
 */
import { type Connection, Peer } from "./connection.ts";

/**
 * How long a connection may stay silent, after opening and after each message, before it can be chosen. An official
 * client registers 0.6 s after it is created, and retries an unanswered message sooner than this. Ticks: 1 s.
 */
export const settledTicks = 100;

/**
 * The connection to close, or null if all are needed.
 * @param hasSession - Whether the connection's client has a session here.
 * @param clients - Choose only among clients' connections.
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
