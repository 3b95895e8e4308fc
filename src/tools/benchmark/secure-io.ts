/** The benchmark's backend with TLS: the layer that servers use, in the role of a client. */

import { UserError } from "../../core/user-error.ts";
import type { Io, SocketIo } from "../../io/io.ts";
import { secureClientSockets, TlsCredentialsError } from "../../io/tls/open-tls.ts";
import { Reason } from "../../io/tls/reasons.ts";
import type { HandshakeFailure } from "../../io/tls/secure-sockets.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import type { Credentials } from "../../wire/credentials.ts";

/** A replica that restarts or reloads causes these too. */
const passing: readonly string[] = [Reason.closed, Reason.closedAtOnce, Reason.slow];

export interface SecureTarget {
  readonly tls: Credentials & { readonly servername?: string | undefined };
  /** The addresses as the user wrote them, and the same with numeric hosts. */
  readonly given: readonly SocketAddress[];
  readonly resolved: readonly SocketAddress[];
}

/**
 * @param onFatal - Waiting would not help: a certificate is refused, or every address has failed.
 * @throws {UserError}
 */
export function secureIo(io: Io, target: SecureTarget, onFatal: (sentence: string) => void): Io {
  const { tls, given, resolved } = target;
  const keys = resolved.map(({ host, port }) => formatAddress(host, port));
  const failed = new Set<string>();
  const onFailure = ({ address, reason }: HandshakeFailure): void => {
    failed.add(address);
    if (passing.includes(reason) && !keys.every((key) => failed.has(key))) return;
    onFatal(`TLS with ${address} failed: ${reason}; check the --tls-… options of both sides.`);
  };
  const hostNameOf = (host: string, port: number): string =>
    tls.servername ?? given[keys.indexOf(formatAddress(host, port))]!.host;
  let sockets: SocketIo;
  try {
    sockets = secureClientSockets(io, { credentials: tls, hostNameOf, onFailure });
  } catch (error) {
    io.stop(() => {});
    throw error instanceof TlsCredentialsError ? new UserError(error.message) : error;
  }
  const { name, files, timers, compute, stats } = io;
  const [start, stop] = [io.start.bind(io), io.stop.bind(io)];
  return { name, files, sockets, timers, compute, stats, start, stop };
}
