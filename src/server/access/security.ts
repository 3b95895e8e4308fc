/**
 * A server's certificates and access file. It outlives the server, which is rebuilt after a state sync, and holds what
 * was loaded last. Only `pacioli start` loads this module; the server knows it as `ServerSecurity`.
 *
 * Invariant: a reload takes effect as a whole or not at all.
 */
import type { X509Certificate } from "node:crypto";
import type { Log } from "../../core/log.ts";
import { handshakesMax } from "../../io/tls/limits.ts";
import { secureSockets } from "../../io/tls/open-tls.ts";
import type { SecurePeer, SecureSockets, ServerCredentials } from "../../io/tls/secure-sockets.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import { CertificateDates, type Expiry } from "../../wire/certificate-dates.ts";
import {
  authoritiesOf,
  certificateReplicas,
  certificatesOf,
  replicaName,
} from "../../wire/credentials.ts";
import type { Condition } from "../../wire/status-message.ts";
import type { Protection, ProtectionOptions, ServerSecurity } from "../server-security.ts";
import type { AccessFile } from "./access-file.ts";
import { AccessGate } from "./access-gate.ts";
import { AccessLog } from "./access-log.ts";
import { Policy } from "./policy.ts";

export interface SecurityFiles {
  readonly credentials: ServerCredentials;
  readonly access: AccessFile | null;
}

export interface SecurityOptions {
  readonly plain: SocketAddress | null;
  readonly accessLog: boolean;
}

const dayMs = 24 * 3600 * 1000;
/** A certificate that expires within this time is reported once a day. */
const expiryWarningMs = 14 * dayMs;
const dayTicks = dayMs / 10;

export class Security implements ServerSecurity {
  readonly handshakesMax = handshakesMax;
  private policy: Policy;
  private dates: readonly CertificateDates[];
  /** This replica's index, once its data file has been opened. */
  private replica: number | null = null;
  /** Entries of its session table. */
  private clientsMax = Number.POSITIVE_INFINITY;
  private running: { readonly sockets: SecureSockets; readonly gate: AccessGate } | null = null;

  constructor(
    private files: SecurityFiles,
    private readonly options: SecurityOptions,
  ) {
    this.policy = new Policy(files.access);
    this.dates = datesOf(files.credentials);
  }

  /** A file that serves both channels is listed once. */
  get expiries(): readonly Expiry[] {
    const { clients, replicas } = this.files.credentials;
    const shared = (["ca", "cert"] as const).filter((part) => clients[part] === replicas?.[part]);
    return this.dates
      .flatMap(({ expiries }) => expiries)
      .filter(({ file }) => !shared.some((part) => file === `peer-tls-${part}`));
  }

  get expiryMs(): number {
    return Math.min(...this.expiries.map(({ endMs }) => endMs));
  }

  get lockout(): Condition | null {
    if (this.dates.some((dates) => dates.faultAt(Date.now()) !== null))
      return "certificate_invalid";
    return this.hasIdentity ? null : "no_identity";
  }

  /** Names in certificates count only if a CA verifies them. */
  private get hasIdentity(): boolean {
    const { access, credentials } = this.files;
    if (access === null || access.byToken.size > 0) return true;
    if (access.plain !== null && this.plain !== null) return true;
    return access.byCertificate.size > 0 && credentials.clients.ca !== undefined;
  }

  get plain(): SocketAddress | null {
    return this.options.plain;
  }

  misfit(replica: number): string | null {
    this.replica = replica;
    return wrongName(this.files.credentials, replica);
  }

  sessionsMax(words: Uint32Array, clientAt: number, clientsMax: number): number {
    return this.policy.sessionsMaxAt(words, clientAt, clientsMax);
  }

  protect(options: ProtectionOptions): Protection {
    const log = new AccessLog(this.options.accessLog, options.log);
    const sockets = secureSockets(options.io, {
      credentials: this.files.credentials,
      plain: this.options.plain,
      onFailure: (failure) => {
        options.counters.refusals.handshake += 1;
        log.handshakeFailed(failure);
      },
    });
    const gate = new AccessGate(this.policy, {
      ...options,
      log,
      allocate: (sizeBytes) => options.io.files.allocate(sizeBytes),
      peerOf: (socket) => sockets.peerOf(socket),
      nowMs: Date.now,
    });
    this.running = { sockets, gate };
    this.clientsMax = options.clientsMax;
    let ticks = 0;
    return {
      sockets,
      gate,
      announce: () => {
        options.log("info", `TLS 1.3 with ${sockets.note}; certificates ${this.summary()}`);
        this.advise(options.log);
      },
      tick: () => {
        log.tick();
        gate.tick();
        ticks += 1;
        if (ticks % dayTicks === 0) this.advise(options.log);
      },
      end: () => {
        if (this.running?.gate === gate) this.running = null;
      },
    };
  }

  /** @throws {Error} with the reason as a sentence. Nothing has changed then. */
  reload(files: SecurityFiles, log: Log): void {
    const fault = this.replica === null ? null : wrongName(files.credentials, this.replica);
    if (fault !== null) throw new Error(fault);
    const policy = new Policy(files.access);
    const dates = datesOf(files.credentials);
    const trusts = stillTrusted(this.files.credentials, files.credentials);
    this.running?.sockets.setCredentials(files.credentials);
    this.dates = dates;
    this.files = files;
    this.policy = policy;
    this.running?.gate.reload(policy, trusts);
    log("info", `reloaded the certificates, ${this.summary()}`);
    this.advise(log);
  }

  private summary(): string {
    const { access, credentials } = this.files;
    const valid = `valid until ${new Date(this.expiryMs).toISOString().slice(0, 10)}`;
    if (access !== null)
      return `${valid}; identities in the access file: ${access.identities.length}`;
    return credentials.clients.ca === undefined
      ? `${valid}; clients are not authenticated`
      : `${valid}; every client with a valid certificate has all rights`;
  }

  private advise(log: Log): void {
    const { access, credentials } = this.files;
    const { replicas } = credentials;
    if (!this.hasIdentity) {
      log(
        "warn",
        'the access file admits nobody; give an identity "tokens", or "certificates" with --tls-ca',
        "access_closed",
      );
    }
    // Not an error, because the identity may have been revoked.
    if (this.plain !== null && access?.plain === null) {
      log(
        "warn",
        '--plain: no identity in the access file may use this listener; give one "plain": true',
        "access_closed",
      );
    }
    const { sessionsNeeded } = this.policy;
    if (sessionsNeeded > this.clientsMax) {
      log(
        "warn",
        `the access file allows ${sessionsNeeded} sessions, but the cluster has ${this.clientsMax}, so ` +
          'one identity can displace another\'s; lower their "sessions"',
        "sessions_unlimited",
      );
    }
    if (replicas !== null) {
      const authorities = authoritiesOf(replicas.ca!);
      if (!certificatesOf(replicas.cert!)!.some((one) => isSignedBy(authorities, one))) {
        log(
          "warn",
          "this replica's certificate is not from the replicas' CA; its peers may refuse it",
          "certificate_unfit",
        );
      }
      const named = certificateReplicas(certificatesOf(replicas.cert!)![0]!);
      if ((named & (named - 1)) !== 0) {
        log(
          "warn",
          "this replica's certificate names several replicas, so its key can vote for all of " +
            "them; outside tests, give each replica its own",
          "certificate_unfit",
        );
      }
    }
    for (const { file, kind, endMs } of this.expiries) {
      if (endMs - Date.now() > expiryWarningMs) continue;
      const end = new Date(endMs).toISOString();
      log(
        "warn",
        `a certificate of this replica expires at ${end}; renew the ${kind} in --${file}`,
        "certificate_expiring",
      );
    }
  }
}

function datesOf({ clients, replicas }: ServerCredentials): CertificateDates[] {
  return [new CertificateDates("tls", clients), new CertificateDates("peer-tls", replicas ?? {})];
}

function isSignedBy(
  authorities: readonly X509Certificate[],
  certificate: X509Certificate,
): boolean {
  return authorities.some((ca) => certificate.checkIssued(ca) && certificate.verify(ca.publicKey));
}

function wrongName({ replicas }: ServerCredentials, replica: number): string | null {
  if (replicas === null) return null;
  if ((certificateReplicas(certificatesOf(replicas.cert!)![0]!) >>> replica) & 1) return null;
  return (
    `this is replica ${replica}, but its certificate lacks the DNS name ${replicaName(replica)}; ` +
    `give it its own, such as replica-${replica}.pem and its key from 'pacioli certificates --replica-count=N', ` +
    "or another with that subject alternative name."
  );
}

/**
 * Removing a CA is how certificates are revoked, so it must reach open connections too. Those whose certificate a
 * remaining CA has signed directly stay. Any other reconnects, and OpenSSL then verifies its whole chain.
 */
function stillTrusted(
  before: ServerCredentials,
  after: ServerCredentials,
): (peer: SecurePeer, certificate: X509Certificate) => boolean {
  const check = (old = "", current = ""): ((certificate: X509Certificate) => boolean) => {
    const remaining = authoritiesOf(current);
    const kept = new Set(remaining.map(({ fingerprint256 }) => fingerprint256));
    if (authoritiesOf(old).every(({ fingerprint256 }) => kept.has(fingerprint256))) {
      return () => true;
    }
    return (certificate) => isSignedBy(remaining, certificate);
  };
  const ofClient = check(before.clients.ca, after.clients.ca);
  const ofReplica = check(before.replicas?.ca, after.replicas?.ca);
  return ({ channel }, certificate) => (channel === "replicas" ? ofReplica : ofClient)(certificate);
}
