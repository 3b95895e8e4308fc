/**
 * The contract of TLS below `SocketIo`. A socket exists for its owner only after its handshake, so the owner never sees
 * a failed one. This layer proves who the other end is. Its owner decides what that end may do.
 */
import type { X509Certificate } from "node:crypto";
import type { Credentials } from "../../wire/credentials.ts";
import type { SocketHandle, SocketIo } from "../io.ts";

/** Each has passed `credentialsFault`. */
export interface ServerCredentials {
  /** For clients. It has a certificate. With a CA, clients need one too. */
  readonly clients: Credentials;
  /**
   * For dialled connections, and for those that ask for `peerServerName`. It has all three parts, and both ends need a
   * certificate. Null: such connections are refused.
   */
  readonly replicas: Credentials | null;
}

/** The other end of an open socket. */
export interface SecurePeer {
  /** Which credentials verified it. `plain` came through the plain listener. */
  readonly channel: "clients" | "replicas" | "plain";
  /** Verified against that channel's CA. Null if the channel has none. */
  readonly certificate: X509Certificate | null;
  /** HOST:PORT, for the log; "" if unknown. */
  readonly address: string;
}

export interface HandshakeFailure {
  readonly address: string;
  /** This side connected. */
  readonly dialled: boolean;
  /** A clause that names the cause: "its certificate has expired". It contains no text from the peer. */
  readonly reason: string;
}

export interface SecureServerOptions {
  readonly credentials: ServerCredentials;
  /** `listen` also listens here, without TLS, and `accept` takes connections from both. A numeric host. */
  readonly plain: { readonly host: string; readonly port: number } | null;
  /** Also for a connection that is closed later for breaking a rule of TLS. A peer can cause any number of calls. */
  readonly onFailure: (failure: HandshakeFailure) => void;
}

export interface SecureSockets extends SocketIo {
  /** One clause for the log: which TLS engine runs. */
  readonly note: string;
  /** The port of the plain listener after `listen`, otherwise −1. */
  readonly plainPort: number;
  peerOf(socket: SocketHandle): SecurePeer;
  /** Applies to later handshakes, and abandons those under way. Open sockets stay. @throws {Error} and keeps the old. */
  setCredentials(credentials: ServerCredentials): void;
}
