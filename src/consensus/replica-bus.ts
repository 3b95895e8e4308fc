/** The part of the message bus that a replica needs: its clients', and its peers'. */
import type { Message } from "../bus/message-pool.ts";
import type { ClientBus } from "./clients/client-port.ts";

export interface ReplicaBus extends ClientBus {
  /**
   * Sends to another replica of the cluster; a message may be lost, duplicated or reordered.
   * The message must not change until it was sent; a reference is taken.
   * @returns false: dropped at once (no connection, or its queue is full).
   */
  sendToReplica(replica: number, message: Message): boolean;
}
