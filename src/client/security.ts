/**
 * What a client presents on each new connection: its TLS settings and its token. Fixed options are checked when the
 * client is created. Functions are called for each connection, so that renewed certificates and tokens take effect.
 * Whatever a function does, it can only fail that attempt: a client with `tls` never connects without TLS.
 */
import { ErrorCodes } from "../core/request-error.ts";
import { type ClientSocket, type ClientSocketOwner, readInto, reportTo } from "./platform.ts";
import type { Refusal, RefusalCode } from "./refusals.ts";
import { printable } from "./tls-errors.ts";
import {
  checkCredentials,
  checkToken,
  type TlsOptions,
  type TlsSettings,
  tlsSettingsOf,
} from "./tls-options.ts";
import { openTlsSocket, type TlsClient, tlsClientOf, withHostName } from "./tls-socket.ts";

export interface SecurityOptions {
  readonly tls?: TlsOptions | (() => TlsOptions) | undefined;
  readonly token?: string | (() => string) | undefined;
  /** For the gateway, whose certificate must give its callers no rights. See `helloHeader`. */
  readonly tokenOnly?: boolean | undefined;
}

/** The means for one connection. */
export interface SecureAttempt {
  /** "" for none. */
  readonly token: string;
  /** Like `ClientPlatform.connect`. The owner hears `connected` once the server is verified. */
  connect(host: string, port: number, withinMs: number, owner: ClientSocketOwner): ClientSocket;
}

/** @returns Undefined without `tls`. @throws {TypeError} when an option is invalid. */
export function securityOf({ tls, token, tokenOnly }: SecurityOptions): Security | undefined {
  if (tls !== undefined && tls !== null) return new Security(tls, token ?? undefined, tokenOnly);
  if (token === undefined || token === null) return undefined;
  throw new TypeError("token needs the option tls: without it, the network could read the token");
}

/**
 * A function may read files in the middle of their renewal. That is likely: a connection ends when its certificate
 * expires, often a whole number of renewal periods later. So calls wait this long for a function that has worked before.
 */
const renewalMsMax = 15_000;

export class Security {
  private readonly renews: boolean;
  /** When attempts began to fail. Null after one that worked. */
  private failingSinceMs: number | null = Number.NEGATIVE_INFINITY;
  private readonly settings: () => TlsSettings;
  private readonly token: () => string;
  /** Parsing a bundle of authorities takes many milliseconds, so it is repeated only when the texts change. */
  private last: { readonly settings: TlsSettings; readonly client: TlsClient } | null = null;

  constructor(
    tls: TlsOptions | (() => TlsOptions),
    token: SecurityOptions["token"],
    readonly tokenOnly = false,
  ) {
    this.renews = typeof tls === "function" || typeof token === "function";
    if (typeof tls === "function") {
      this.settings = () => tlsSettingsOf(resultOf("tls", tls));
    } else {
      const settings = tlsSettingsOf(tls);
      this.clientFor(settings);
      this.settings = () => settings;
    }
    if (typeof token === "function") {
      this.token = () => checkToken(resultOf("token", token));
    } else {
      const text = token === undefined ? "" : checkToken(token);
      this.token = () => text;
    }
  }

  /** Never throws. @param hostName - As the user gave it. */
  attempt(nowMs: number, hostName: string): SecureAttempt | Refusal {
    let code: RefusalCode = ErrorCodes.ERR_TLS;
    try {
      const client = withHostName(this.clientFor(this.settings()), hostName);
      code = ErrorCodes.ERR_UNAUTHENTICATED;
      const token = this.token();
      this.failingSinceMs = null;
      return {
        token,
        connect(host, port, withinMs, owner) {
          const onVerified = (): void => owner.connected();
          const socket = openTlsSocket(host, port, client, withinMs, onVerified, readInto(owner));
          return reportTo(owner, socket);
        },
      };
    } catch (error) {
      this.failingSinceMs ??= nowMs;
      const waits = this.renews && nowMs - this.failingSinceMs < renewalMsMax;
      return { code: waits ? null : code, text: `was not tried, because ${messageOf(error)}` };
    }
  }

  private clientFor(settings: TlsSettings): TlsClient {
    const { last } = this;
    const parts = ["ca", "cert", "key", "servername"] as const;
    if (last !== null && parts.every((part) => last.settings[part] === settings[part])) {
      // The certificate may have expired since. A server that refuses it does not always say why.
      checkCredentials({ cert: settings.cert, key: settings.key });
      return last.client;
    }
    checkCredentials(settings);
    try {
      this.last = { settings, client: tlsClientOf(settings) };
    } catch (error) {
      throw new TypeError(`tls is not accepted by OpenSSL: ${messageOf(error)}`);
    }
    return this.last.client;
  }
}

function resultOf(name: string, source: () => unknown): unknown {
  let result: unknown;
  try {
    result = source();
  } catch (error) {
    throw new Error(`the ${name} function threw: ${messageOf(error)}`);
  }
  // A promise is an invalid result. If it failed unobserved, it would also end the process.
  Promise.resolve(result).catch(() => {});
  return result;
}

function messageOf(error: unknown): string {
  const text = typeof error === "string" ? error : (error as Partial<Error> | null)?.message;
  return typeof text === "string" ? printable(text) : "no message";
}
