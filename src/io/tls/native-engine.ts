/** The fast engine: the addon calls OpenSSL on the caller's own memory, and every call finishes its work. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { assert } from "../../core/assert.ts";
import { loadAddon } from "../../native/addon.ts";
import { type TlsFunctions, TlsOutcome } from "../../native/tls-functions.ts";
import { authoritiesOf, type Credentials, certificatesOf } from "../../wire/credentials.ts";
import { cipherSuites } from "../../wire/tls-parameters.ts";
import {
  noBytes,
  SessionState,
  type TlsContext,
  type TlsEngine,
  type TlsSession,
} from "./engine.ts";

/** Null without the addon, and unless Node.js runs on OpenSSL 3 and exports it. */
export function nativeEngine(): TlsEngine | null {
  const tls = loadAddon()?.tls;
  if (tls === undefined || !process.versions.openssl.startsWith("3.")) return null;
  return {
    name: `OpenSSL ${process.versions.openssl} through the addon`,
    context: (credentials, few) => createContext(tls, credentials, few),
  };
}

function createContext(
  tls: TlsFunctions,
  { ca, cert, key }: Credentials,
  few: boolean,
): TlsContext {
  const der =
    key === undefined ? noBytes : createPrivateKey(key).export({ type: "pkcs8", format: "der" });
  const context = tls.context(
    derOf(ca, authoritiesOf),
    derOf(cert, certificatesOf),
    der,
    cipherSuites,
    few,
  );
  der.fill(0);
  if (typeof context === "string") throw new Error(context);
  return {
    verifiesClients: ca !== undefined,
    open: (serverName) =>
      new Session(tls, tls.open(context, serverName !== null, serverName ?? "")),
  };
}

function derOf(pem: string | undefined, parse: typeof certificatesOf): Uint8Array[] {
  if (pem === undefined) return [];
  const certificates = parse(pem) ?? [];
  // An empty list of authorities would switch verification off.
  if (certificates.length === 0) throw new Error("no valid certificate");
  return certificates.map(({ raw }) => raw);
}

class Session implements TlsSession {
  state: number;
  failure = "internal error";
  hasPlaintext = false;
  hasOutput = false;
  readonly decrypting = false;
  readonly encrypting = false;

  /** @param id - −1 if OpenSSL could not make a session, and after `free`. */
  constructor(
    private readonly tls: TlsFunctions,
    private id: number,
  ) {
    this.state = id === -1 ? SessionState.failed : SessionState.handshake;
  }

  decrypt(
    source: Uint8Array,
    sourceAt: number,
    length: number,
    target: Uint8Array,
    targetAt: number,
    room: number,
  ): number {
    if (this.id === -1) return 0;
    assert(length === 0 || !this.hasPlaintext, "a record is read before the next is given");
    return this.note(this.tls.decrypt(this.id, source, sourceAt, length, target, targetAt, room));
  }

  encrypt(
    source: Uint8Array,
    sourceAt: number,
    length: number,
    target: Uint8Array,
    targetAt: number,
    room: number,
  ): number {
    if (this.id === -1) return 0;
    return this.note(this.tls.encrypt(this.id, source, sourceAt, length, target, targetAt, room));
  }

  updateKeys(): void {
    if (this.id !== -1) this.note(this.tls.updateKeys(this.id));
  }

  shutDown(): void {
    if (this.id !== -1) this.note(this.tls.shutDown(this.id));
  }

  peerCertificate(): X509Certificate | null {
    const der = this.id === -1 ? null : this.tls.certificate(this.id);
    return der === null ? null : new X509Certificate(der);
  }

  free(): void {
    if (this.id !== -1) this.tls.close(this.id);
    this.id = -1;
    this.note(SessionState.failed);
  }

  /** Returns the outcome's count of bytes. */
  private note(outcome: number): number {
    this.state = outcome & TlsOutcome.stateMask;
    this.hasPlaintext = (outcome & TlsOutcome.plaintextBit) !== 0;
    this.hasOutput = (outcome & TlsOutcome.outputBit) !== 0;
    if (this.state === SessionState.failed && this.id !== -1) {
      this.failure = this.tls.reason(this.id);
    }
    return outcome >>> TlsOutcome.countShift;
  }
}
