/**
 * The portable engine: a `node:tls` socket over a stream in memory. It works wherever Node.js does, but copies and
 * allocates for every record, and finishes some work in later ticks.
 *
 * `node:tls` judges certificates after the handshake, so it sends no alert for a bad one. It cannot start a key update.
 * As a server it sends tickets, which nothing accepts.
 *
 * It verifies all of a forged chain, which can take 0.15 s. The addon refuses one at the first missing issuer.
 */
import type { X509Certificate } from "node:crypto";
import { Duplex } from "node:stream";
import type * as Tls from "node:tls";
import type { SecureContext, TLSSocket } from "node:tls";
import { assert } from "../../core/assert.ts";
import { secureContextOptions } from "../../wire/tls-parameters.ts";
import { SessionState, type TlsEngine, type TlsSession } from "./engine.ts";

/** Not an import, so that a program without TLS does not load the module. */
function nodeTls(): typeof Tls {
  return process.getBuiltinModule("node:tls");
}

export function nodeEngine(): TlsEngine {
  return {
    name: `OpenSSL ${process.versions.openssl} through node:tls`,
    context(credentials) {
      const context = nodeTls().createSecureContext(secureContextOptions(credentials));
      const verifiesClients = credentials.ca !== undefined;
      return {
        verifiesClients,
        open: (serverName, onWake) => new Session(context, verifiesClients, serverName, onWake),
      };
    },
  };
}

/** Node.js checks every signature of a client's chain, even after it has found it untrusted. Bytes. */
const clientHandshakeBytesMax = 16 * 1024;

/** Bytes that wait to be copied out, in order. */
class Chunks {
  private readonly list: Uint8Array[] = [];

  get empty(): boolean {
    return this.list.length === 0;
  }

  push(chunk: Uint8Array): void {
    if (chunk.length > 0) this.list.push(chunk);
  }

  take(target: Uint8Array, at: number, room: number): number {
    let count = 0;
    while (count < room && !this.empty) {
      const chunk = this.list[0]!;
      const part = chunk.subarray(0, room - count);
      target.set(part, at + count);
      count += part.length;
      if (part.length === chunk.length) this.list.shift();
      else this.list[0] = chunk.subarray(part.length);
    }
    return count;
  }

  clear(): void {
    this.list.length = 0;
  }
}

/** What `tls.Server` uses to judge a client. A socket made without it has no public way. */
interface Verdict {
  readonly ssl?: { verifyError?(): Error | null } | null;
}

class Session implements TlsSession {
  state: number = SessionState.handshake;
  failure = "internal error";
  encrypting = false;
  private certificate: X509Certificate | null = null;
  private readonly plaintext = new Chunks();
  private readonly output = new Chunks();
  private readonly wire: Duplex;
  private readonly socket: TLSSocket;
  private inCall = true;
  private muted = false;
  private freed = false;
  private handshakeBytesLeft: number;

  constructor(
    secureContext: SecureContext,
    verifiesClients: boolean,
    serverName: string | null,
    private readonly onWake: () => void,
  ) {
    this.handshakeBytesLeft = serverName === null ? clientHandshakeBytesMax : Infinity;
    this.wire = new Duplex({
      read: () => {},
      write: (chunk: Uint8Array, _encoding, done) => {
        if (!this.muted) this.output.push(chunk);
        this.wake();
        done();
      },
    });
    this.socket =
      serverName === null
        ? this.serve(secureContext, verifiesClients)
        : this.dial(secureContext, serverName);
    this.socket.on("error", (error: Error) => this.fail(error));
    this.socket.on("close", () => this.fail(null));
    this.socket.on("data", (chunk: Uint8Array) => {
      if (this.state === SessionState.open) this.plaintext.push(chunk);
      this.wake();
    });
    this.socket.on("end", () => {
      if (this.state === SessionState.open) this.state = SessionState.ended;
      else this.fail(null);
      this.wake();
    });
    // This listener comes after the socket's, so the ciphertext has been processed.
    this.wire.on("data", () => this.wake());
    this.inCall = false;
  }

  private serve(secureContext: SecureContext, verifies: boolean): TLSSocket {
    const socket = new (nodeTls().TLSSocket)(this.wire, {
      isServer: true,
      secureContext,
      requestCert: verifies,
      rejectUnauthorized: verifies,
    });
    // Without `tls.Server`, this is the only event for an error after the handshake.
    socket.on("_tlsError", (error: Error) => this.fail(error));
    socket.once("secure", () => {
      const error = verifies ? (socket as Verdict).ssl?.verifyError?.() : null;
      if (error === null) {
        this.establish(verifies);
        return;
      }
      // There is no alert to wait for, and its tickets would only delay the close.
      this.muted = true;
      this.output.clear();
      this.fail(error ?? null);
    });
    return socket;
  }

  private dial(secureContext: SecureContext, servername: string): TLSSocket {
    const socket = nodeTls().connect({
      socket: this.wire,
      secureContext,
      servername,
      rejectUnauthorized: true,
      checkServerIdentity: () => undefined, // The access gate checks a replica's name for both engines.
    });
    return socket.once("secureConnect", () => this.establish(true));
  }

  private establish(verified: boolean): void {
    if (this.state !== SessionState.handshake) return;
    this.certificate = (verified ? this.socket.getPeerX509Certificate() : null) ?? null;
    if (this.socket.isSessionReused()) this.fail(null);
    else this.state = SessionState.open;
    this.wake();
  }

  get hasPlaintext(): boolean {
    return !this.plaintext.empty;
  }

  get hasOutput(): boolean {
    return !this.output.empty;
  }

  get decrypting(): boolean {
    if (this.state === SessionState.ended || this.state === SessionState.failed) return false;
    return this.wire.readableLength > 0 || this.socket.readableLength > 0;
  }

  decrypt(
    source: Uint8Array,
    sourceAt: number,
    length: number,
    target: Uint8Array,
    targetAt: number,
    room: number,
  ): number {
    if (this.state === SessionState.handshake) {
      this.handshakeBytesLeft -= length;
      this.inCall = true;
      if (this.handshakeBytesLeft < 0) this.fail(new Error("excessive message size"));
      this.inCall = false;
    }
    if (length > 0 && this.state !== SessionState.failed) {
      assert(!this.hasPlaintext && !this.decrypting, "a record is read before the next is given");
      this.inCall = true;
      this.wire.push(Buffer.from(source.subarray(sourceAt, sourceAt + length)));
      // The event would come a tick later.
      if (this.socket.errored !== null) this.fail(this.socket.errored);
      this.inCall = false;
    }
    return this.plaintext.take(target, targetAt, room);
  }

  encrypt(
    source: Uint8Array,
    sourceAt: number,
    length: number,
    target: Uint8Array,
    targetAt: number,
    room: number,
  ): number {
    if (length > 0 && this.state !== SessionState.failed) {
      assert(!this.encrypting, "one write at a time");
      this.encrypting = true;
      this.inCall = true;
      this.socket.write(Buffer.from(source.subarray(sourceAt, sourceAt + length)), this.onWritten);
      this.inCall = false;
    }
    return this.output.take(target, targetAt, room);
  }

  private readonly onWritten = (error?: Error | null): void => {
    this.encrypting = false;
    if (error) this.fail(error);
    this.wake();
  };

  updateKeys(): void {
    // `node:tls` has no call for this. It follows a peer that asks for an update.
  }

  shutDown(): void {
    // `end` would send close_notify in a later tick, after the socket has closed.
  }

  peerCertificate(): X509Certificate | null {
    return this.certificate;
  }

  free(): void {
    this.freed = true;
    this.muted = true;
    this.fail(null);
    this.plaintext.clear();
    this.output.clear();
    this.socket.destroy();
  }

  private fail(error: (Error & { readonly reason?: unknown }) | null): void {
    if (this.state === SessionState.failed) return;
    this.state = SessionState.failed;
    this.encrypting = false;
    // After a semicolon, newer versions add advice about their own flags.
    if (error !== null) this.failure = String(error.reason ?? error.message).split(/[;\n]/)[0]!;
    this.wake();
  }

  private wake(): void {
    if (!this.inCall && !this.freed) this.onWake();
  }
}
