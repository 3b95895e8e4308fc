/** Puts TLS over the sockets of a backend, for a server or for a client. See docs/internals/tls.md. */
import { assert } from "../../core/assert.ts";
import type { Credentials } from "../../wire/credentials.ts";
import type { Io, SocketIo } from "../io.ts";
import { Shared } from "./cipher-stream.ts";
import type { TlsContext, TlsEngine } from "./engine.ts";
import type { Contexts } from "./handshake.ts";
import { type TlsLimits, tlsLimits } from "./limits.ts";
import { nativeEngine } from "./native-engine.ts";
import { nodeEngine } from "./node-engine.ts";
import type {
  HandshakeFailure,
  SecureServerOptions,
  SecureSockets,
  ServerCredentials,
} from "./secure-sockets.ts";
import { TlsSockets } from "./tls-sockets.ts";

/** For tests. */
export interface TlsTuning extends Partial<TlsLimits> {
  readonly engine?: TlsEngine;
}

/** OpenSSL does not accept a certificate or key, for example because the key is too short. */
export class TlsCredentialsError extends Error {
  readonly code = "ERR_TLS_CREDENTIALS";
  override name = "TlsCredentialsError";

  constructor(
    readonly channel: keyof ServerCredentials,
    cause: unknown,
  ) {
    const { reason, message } = cause as Error & { readonly reason?: string };
    super(
      `OpenSSL does not accept the certificate or key (${reason ?? message}); use ECDSA, Ed25519 ` +
        "or RSA of at least 2,048 bits, signed with SHA-256 or better.",
    );
  }
}

/** @throws {TlsCredentialsError} */
export function secureSockets(
  io: Io,
  options: SecureServerOptions,
  tuning: TlsTuning = {},
): SecureSockets {
  const engine = tuning.engine ?? nativeEngine() ?? nodeEngine();
  const shared = new Shared(io.sockets, io.timers, { ...tlsLimits, ...tuning }, options.onFailure);
  return new ServerSockets(shared, engine, options);
}

class ServerSockets extends TlsSockets implements SecureSockets {
  readonly note: string;

  constructor(
    shared: Shared,
    private readonly engine: TlsEngine,
    { plain, credentials }: SecureServerOptions,
  ) {
    super(shared, { plain, hostNameOf: () => null }, serverContexts(engine, credentials));
    this.note = engine.name;
  }

  setCredentials(credentials: ServerCredentials): void {
    this.setContexts(serverContexts(this.engine, credentials));
  }
}

function serverContexts(engine: TlsEngine, { clients, replicas }: ServerCredentials): Contexts {
  assert(clients.cert !== undefined, "a server has a certificate");
  assert(replicas === null || replicas.ca !== undefined, "replicas verify each other");
  assert(replicas === null || replicas.cert !== undefined, "a replica has a certificate");
  return {
    clients: contextOf(engine, "clients", clients, false),
    replicas: replicas === null ? null : contextOf(engine, "replicas", replicas, true),
  };
}

function contextOf(
  engine: TlsEngine,
  channel: keyof ServerCredentials,
  credentials: Credentials,
  few: boolean,
): TlsContext {
  try {
    return engine.context(credentials, few);
  } catch (error) {
    throw new TlsCredentialsError(channel, error);
  }
}

export interface SecureClientOptions {
  /** Without a CA, the authorities that Node.js trusts are used. */
  readonly credentials: Credentials;
  /** The host name or IP address that the server at this numeric address must prove. */
  readonly hostNameOf: (host: string, port: number) => string;
  /** Called before the operation ends with `Errno.protocol`. */
  readonly onFailure: (failure: HandshakeFailure) => void;
}

/** Sockets that only connect. @throws {TlsCredentialsError} */
export function secureClientSockets(
  io: Io,
  { credentials, hostNameOf, onFailure }: SecureClientOptions,
  tuning: TlsTuning = {},
): SocketIo {
  // Only `node:tls` knows the default authorities.
  const preferred = credentials.ca === undefined ? null : (tuning.engine ?? nativeEngine());
  const clients = contextOf(preferred ?? nodeEngine(), "clients", credentials, true);
  const shared = new Shared(io.sockets, io.timers, { ...tlsLimits, ...tuning }, onFailure);
  // A certificate lists a link-local address without its interface.
  const role = {
    plain: null,
    hostNameOf: (host: string, port: number) => hostNameOf(host, port).replace(/%.*/, ""),
  };
  return new TlsSockets(shared, role, { clients, replicas: null });
}
