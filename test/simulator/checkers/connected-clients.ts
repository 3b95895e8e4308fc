/** Asks a primary's message bus who is connected whenever it prepares a `register`. sessions.ts judges the eviction. */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { frame, prepareHeader, replyHeader } from "../../../src/wire/header.ts";
import { Operation } from "../../reference/operations.ts";
import { watched } from "../watched.ts";
import { hex } from "./prepare.ts";

export interface ConnectedClients {
  /** Of the prepare. */
  readonly checksum: string;
  /** The sessions in the primary's table, by number. */
  readonly sessions: ReadonlyMap<number, { readonly connected: boolean; readonly replyOp: number }>;
  /** No other member can have a client's connection. A later op then saves no session. */
  readonly isFinal: boolean;
}

export function watchConnectedClients(
  { replica, sessions: table }: ReplicaParts,
  onRegister: (clients: ConnectedClients) => void,
): void {
  const { primary } = replica;
  const { bus } = primary["options"];
  primary["replicate"] = watched(primary["replicate"], {
    before: ({ bytes }) => {
      // A network of packets has no connections.
      if (bus.isClientConnected === undefined) return;
      if (bytes[prepareHeader.at.operation] !== Operation.register) return;
      const sessions = new Map<number, { connected: boolean; replyOp: number }>();
      for (let slot = 0; slot < table.clientsMax; slot += 1) {
        if (!table.isOccupied(slot)) continue;
        const clientAt = table.headerAt(slot) + replyHeader.word.client;
        const connected = bus.isClientConnected(table.headerWordsOf, clientAt);
        sessions.set(table.session(slot), { connected, replyOp: table.replyOp(slot) });
      }
      const isFinal = replica.replicaCount === 1;
      onRegister({ checksum: hex(bytes, frame.at.checksum), sessions, isFinal });
    },
  });
}
