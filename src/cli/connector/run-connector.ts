/** Runs a connector in the foreground until a signal stops it. It reloads its files when they change. */
import { tlsClientOf } from "../../client/tls-socket.ts";
import { beginLog, type LogOptions } from "../../service/log-lines.ts";
import type { Reloader } from "../../service/reloader.ts";
import { endBy, watchForStop } from "../../service/stop-signals.ts";
import { formatAddress } from "../../wire/addresses.ts";
import type { ClientSecurity } from "../client-tls-options.ts";
import type { Terminal } from "../command.ts";
import { visible } from "../visible.ts";
import { Connector, type Route } from "./connector.ts";
import type { Identity } from "./tunnel.ts";

/** The same as our client's. Milliseconds. */
const handshakeTimeoutMs = 5000;

interface RunOptions {
  readonly routes: readonly Route[];
  readonly connectionsMax: number;
  readonly logging: LogOptions;
  /** Reads the files. @throws {CommandError} */
  readonly readSecurity: () => ClientSecurity;
  readonly reloader: Reloader;
}

/** Resolves with the exit code. @throws {CommandError} if it cannot start. */
export async function runConnector(options: RunOptions, terminal: Terminal): Promise<number> {
  const { routes, connectionsMax, readSecurity, reloader } = options;
  const identity = identityOf(readSecurity());
  const log = beginLog(options.logging, terminal);
  const connector = new Connector(identity, { connectionsMax, handshakeTimeoutMs, log });
  reloader.start({
    load() {
      connector.identity = identityOf(readSecurity());
      log("info", "reloaded the certificates and token for new connections");
    },
    onFailure: (why) =>
      log("error", `keeping the previous certificates and token: ${visible(why)}`, "reload_failed"),
  });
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
    terminal.out(lines);
    log("info", await stopped);
    return 0;
  } finally {
    reloader.stop();
    connector.close();
    endWatch();
  }
}

function identityOf({ tls, token }: ClientSecurity): Identity {
  return { tls: tlsClientOf(tls), token };
}
