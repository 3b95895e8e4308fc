/**
 * What the gate knows about one connection, from its handshake until it closes.
 *
 *     replicas' channel:  a replica, for as long as it is open
 *     any other:          stranger ──certificate or token──▶ admitted (has a caller)
 *                             └──neither──▶ refused: told why, then closed
 *
 * A token in the first message replaces the identity of the certificate. After that message the name never changes.
 */
import type { Connection } from "../../bus/connection.ts";
import type { SecurePeer } from "../../io/tls/secure-sockets.ts";
import { certificateReplicas } from "../../wire/credentials.ts";
import { certificateNames } from "./certificate-names.ts";
import type { Binding } from "./client-ids.ts";
import type { Caller } from "./identity.ts";
import type { Proof } from "./policy.ts";

export class Visitor implements Proof {
  readonly plain: boolean;
  readonly names: readonly string[] | null;
  token: string | null = null;
  tokenOnly = false;
  readonly isReplica: boolean;
  /** One bit per index that it may act as. */
  readonly replicas: number;
  /** The end of its certificate's validity. Milliseconds since 1970. */
  readonly expiresMs: number;
  takesRejections = false;
  /** It has been counted as unidentified. */
  counted = false;
  caller: Caller | null = null;
  /** Set by its first request or ping. */
  binding: Binding | null = null;

  /** @param closeTick - When it is closed unless it has been admitted. */
  constructor(
    readonly connection: Connection,
    readonly peer: SecurePeer,
    public closeTick: number,
  ) {
    const { certificate, channel } = peer;
    this.plain = channel === "plain";
    this.isReplica = channel === "replicas";
    this.names = certificate === null ? null : certificateNames(certificate);
    this.replicas = this.isReplica && certificate !== null ? certificateReplicas(certificate) : 0;
    this.expiresMs = certificate === null ? Infinity : Date.parse(certificate.validTo);
  }

  get address(): string {
    return this.peer.address || "a peer";
  }

  mayBe(replica: number): boolean {
    return replica < 32 && ((this.replicas >>> replica) & 1) === 1;
  }
}
