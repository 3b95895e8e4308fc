/** Runs a connector in the foreground until a signal stops it. It reloads its files when they change. */
import { tlsClientOf } from "../client/tls-socket.ts";
import type { Log } from "../core/log.ts";
import { Connector, type Route } from "../edges/connector/connector.ts";
import type { Identity } from "../edges/connector/tunnel.ts";
import type { Terminal } from "../formats/terminal/terminal.ts";
import { visible } from "../formats/terminal/visible.ts";
import { beginLog, type LogOptions } from "../service/log-lines.ts";
import { endBy, watchForStop } from "../service/stop-signals.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import type { ClientCredentials } from "./client-credentials.ts";
import type { ClientSecurity } from "./client-tls-options.ts";
import { listenForMetrics } from "./metrics-option.ts";

/** The same as our client's. Milliseconds. */
const handshakeTimeoutMs = 5000;

interface RunOptions {
  readonly routes: readonly Route[];
  readonly connectionsMax: number;
  readonly logging: LogOptions;
  readonly credentials: ClientCredentials;
  readonly metrics: SocketAddress | undefined;
}

/** Resolves with the exit code. @throws {CommandError} if it cannot start. */
export async function runConnector(options: RunOptions, terminal: Terminal): Promise<number> {
  const { routes, connectionsMax, credentials, metrics } = options;
  const { reloader } = credentials;
  const identity = identityOf(credentials.current);
  const log = beginLog(options.logging, terminal);
  const connector = new Connector(identity, { connectionsMax, handshakeTimeoutMs, log });
  credentials.watch(
    (security) => {
      connector.identity = identityOf(security);
      log("info", "reloaded the certificates and token for new connections");
    },
    (why) =>
      log("error", `keeping the previous certificates and token: ${visible(why)}`, "reload_failed"),
  );
  let listener: { close(): void } | undefined;
  let endWatch = (): void => {};
  const stopped = new Promise<string>((stop) => {
    endWatch = watchForStop({ stop, abort: endBy, reload: () => reloader.reload() });
  });
  try {
    // No line is printed unless all ports are open.
    let lines = "";
    for (const route of routes) {
      const local = formatAddress(route.listen.host, await connector.listen(route));
      lines += `listening on ${local} for ${formatAddress(route.replica.host, route.replica.port)}\n`;
    }
    if (metrics !== undefined) listener = await serveMetrics(metrics, credentials, log);
    terminal.out(lines);
    log("info", await stopped);
    return 0;
  } finally {
    listener?.close();
    reloader.stop();
    connector.close();
    endWatch();
  }
}

async function serveMetrics(address: SocketAddress, credentials: ClientCredentials, log: Log) {
  const { createRegistry } = await import("../service/metrics/registry.ts");
  const { addCertificateMetrics } = await import("../server/metrics/certificate-metrics.ts");
  const registry = createRegistry();
  addCertificateMetrics(registry, () => credentials);
  function ready(): string | null {
    const fault = credentials.dates.faultAt(Date.now());
    return fault && `certificate_invalid: --tls-${fault.part} ${fault.text}`;
  }
  return listenForMetrics({ address, log, registry, live: () => null, ready });
}

function identityOf({ tls, token }: ClientSecurity): Identity {
  return { tls: tlsClientOf(tls), token };
}
