/** Puts TLS over a server's sockets. Clients use `node:tls` directly. See docs/internals/server.md. */
import { assert } from "../../core/assert.ts";
import type { Credentials } from "../../wire/credentials.ts";
import type { Io } from "../io.ts";
import { Shared } from "./cipher-stream.ts";
import type { TlsContext, TlsEngine } from "./engine.ts";
import type { Contexts } from "./handshake.ts";
import { type TlsLimits, tlsLimits } from "./limits.ts";
import { nativeEngine } from "./native-engine.ts";
import { nodeEngine } from "./node-engine.ts";
import type { SecureServerOptions, SecureSockets, ServerCredentials } from "./secure-sockets.ts";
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
    super(shared, plain, serverContexts(engine, credentials));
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
