/**
 * The hook for access control (server/access/). A bus with a gate shows it every connection, and every message before
 * anything else acts on it. Each method may close the connection, except `onClosing`.
 */
import type { SocketHandle } from "../io/io.ts";
import type { Connection } from "./connection.ts";
import type { Message } from "./message-pool.ts";

export interface Gate {
  /** Nothing has been received or sent yet. A dialled connection already has its replica's index. */
  onOpen(connection: Connection, socket: SocketHandle): void;
  /** For an incoming message with valid checksums. It may be rewritten. False drops it. */
  admits(connection: Connection, message: Message): boolean;
  /** For an outgoing message. One for a client may be rewritten. False drops it. */
  releases(connection: Connection, message: Message): boolean;
  onClosing(connection: Connection): void;
}
