/**
 * What a server needs from TLS and access control, as types only. The code is in access/, which the embedded ledger
 * therefore never loads.
 */
import type { Connection } from "../bus/connection.ts";
import type { Gate } from "../bus/gate.ts";
import type { Counters } from "../core/counters.ts";
import type { Log } from "../core/log.ts";
import type { Io } from "../io/io.ts";
import type { SecureSockets } from "../io/tls/secure-sockets.ts";
import type { SocketAddress } from "../wire/addresses.ts";
import type { Condition } from "../wire/status-message.ts";

export interface ServerSecurity {
  /** The address of the listener without TLS. */
  readonly plain: SocketAddress | null;
  /** Descriptors that unfinished handshakes may hold. */
  readonly handshakesMax: number;
  /** The earliest expiry of all chains and CAs. Milliseconds since 1970. */
  readonly expiryMs: number;
  /** Why no client, or no replica, can get in now; otherwise null. */
  readonly lockout: Condition | null;
  /** Why the certificate does not fit this replica, as a sentence, or null. */
  misfit(replica: number): string | null;
  /** See `ReplicaOptions.sessionsMax`. @param clientsMax - Entries of the session table. */
  sessionsMax(words: Uint32Array, clientAt: number, clientsMax: number): number;
  /** @throws {Error} if OpenSSL refuses the certificates. */
  protect(options: ProtectionOptions): Protection;
}

/** See `AccessGateOptions`. */
export interface ProtectionOptions {
  readonly io: Io;
  readonly cluster: Uint32Array;
  readonly replica: number;
  readonly clientsMax: number;
  readonly view: () => number;
  readonly relieve: () => void;
  readonly hasSession: (words: Uint32Array, clientAt: number) => boolean;
  readonly connectionOf: (words: Uint32Array, clientAt: number) => Connection | null;
  readonly counters: Counters;
  readonly log: Log;
}

/** For one message bus. */
export interface Protection {
  readonly sockets: SecureSockets;
  readonly gate: Gate;
  /** Logs how the server is protected, and what weakens that. */
  announce(): void;
  /** Every 10 ms. */
  tick(): void;
  /** The bus is closing. */
  end(): void;
}
