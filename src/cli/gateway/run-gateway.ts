/** Runs a gateway in the foreground until a signal stops it. It reloads its certificates when they change. */
import { createSecureContext } from "node:tls";
import type { ExtendedClient } from "../../client/client.ts";
import { replicasMax } from "../../core/limits.ts";
import type { Log, LogCode } from "../../core/log.ts";
import { Gateway } from "../../edges/gateway/gateway.ts";
import { isLoopback } from "../../edges/gateway/guards.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { visible } from "../../formats/terminal/visible.ts";
import type { CertificateFigures } from "../../server/metrics/certificate-metrics.ts";
import { beginLog } from "../../service/log-lines.ts";
import { Reloader } from "../../service/reloader.ts";
import { endBy, watchForStop } from "../../service/stop-signals.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { CertificateDates } from "../../wire/certificate-dates.ts";
import { readClientSecurity } from "../client-tls-options.ts";
import { CommandError } from "../command-error.ts";
import type { GatewayValues } from "../commands/gateway.ts";
import { readCredentials } from "../credential-files.ts";
import { checkDurable } from "../durable-file.ts";
import { insecureAdvice, isInsecure } from "../insecure.ts";
import { listenForMetrics } from "../metrics-option.ts";
import { userPath } from "../paths.ts";
import { withFile } from "../with-file.ts";

const fileOptions = ["tls-ca", "tls-cert", "tls-key", "https-cert", "https-key"] as const;

/** @throws {CommandError} */
function readCertificates(values: GatewayValues) {
  // No token, not even from the environment: the gateway has no identity of its own.
  const tls = readClientSecurity({ ...values, token: undefined, "token-file": undefined }, {})?.tls;
  const [cert, key] = [values["https-cert"], values["https-key"]].map(
    (path) => path && userPath(path),
  );
  const https = (cert ?? key) === undefined ? undefined : readCredentials("--https", { cert, key });
  try {
    if (https !== undefined) createSecureContext(https);
  } catch (error) {
    throw new CommandError(
      `OpenSSL cannot use --https-cert (${(error as Error).message}); issue a new one.`,
    );
  }
  const dates = Object.entries({ tls, https }).flatMap(([prefix, files]) =>
    files === undefined ? [] : [{ prefix, of: new CertificateDates(prefix, files) }],
  );
  function fault(): string | null {
    for (const { prefix, of } of dates) {
      const found = of.faultAt(Date.now());
      if (found !== null) return `certificate_invalid: --${prefix}-${found.part} ${found.text}`;
    }
    return null;
  }
  return { tls, https, fault, expiries: dates.flatMap(({ of }) => of.expiries) };
}

type Certificates = ReturnType<typeof readCertificates>;

/** @throws {CommandError} */
function checkExposure(address: string, { tls, https }: Certificates, values: GatewayValues): void {
  const insecure = isInsecure(values);
  if (isLoopback(address)) {
    if (!values["behind-proxy"] || tls !== undefined || insecure) return;
    throw new CommandError(
      "--behind-proxy: everyone who reaches the proxy could move money; serve a cluster with an access file and add " +
        `--tls-ca, so that callers need tokens, or, ${insecureAdvice}.`,
    );
  }
  if (values.file !== undefined) {
    throw new CommandError(
      `--listen: everyone who reaches '${address}' could move money, because --file knows no tokens; give only a port.`,
    );
  }
  if (tls === undefined) {
    throw new CommandError(
      `--listen: everyone who reaches '${address}' could move money; give only a port, or add --tls-ca ` +
        "for a cluster with an access file, so that callers need tokens.",
    );
  }
  if (https === undefined && !(values["behind-proxy"] && insecure)) {
    throw new CommandError(
      `--listen: tokens would reach '${address}' unencrypted; add --https-cert and --https-key, give only a port ` +
        `for a proxy on this machine, or give --behind-proxy and, ${insecureAdvice}.`,
    );
  }
}

/** Resolves with the exit code. @throws {CommandError} if it cannot start. */
export async function runGateway(values: GatewayValues, terminal: Terminal): Promise<number> {
  const { addresses, cluster, file, listen, metrics } = values;
  if (addresses.length > replicasMax) {
    throw new CommandError(
      `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
    );
  }
  const address = formatAddress(listen.host, listen.port);
  const reloader = new Reloader(fileOptions.map((name) => values[name] && userPath(values[name])));
  let current = readCertificates(values);
  checkExposure(address, current, values);
  if (file !== undefined && !values.development) checkDurable(userPath(file), { creates: true });
  const log = beginLog({ level: values["log-level"], format: values.log }, terminal);
  const timeoutMs = 1000 * values.timeout;
  const reload = (current.tls ?? current.https) && (() => reloader.reload());
  const figures = () =>
    reload && { expiries: current.expiries, reloadFailed: reloader.failure !== null };
  let endWatch = (): void => {};
  // The watch outlasts a data file, so that a signal during its opening or closing ends nothing abruptly.
  const stopped = new Promise<string>((stop) => {
    endWatch = watchForStop({ stop, abort: endBy, reload });
  });

  async function serve(ledger?: ExtendedClient, failed?: Promise<void>): Promise<void> {
    const gateway = await Gateway.start({
      addresses,
      cluster,
      ledger,
      listen,
      timeoutMs,
      log,
      tls: current.tls && (() => current.tls!),
      https: current.https,
      insecure: isInsecure(values),
      sessionsMax: values["sessions-max"],
      fault: () => current.fault(),
    }).catch((error: NodeJS.ErrnoException) => {
      if (error.syscall === undefined) throw error;
      throw new CommandError(
        `--listen: cannot listen on ${address} (${error.code}); choose a free port at an address of this machine.`,
      );
    });
    reloader.start({
      load() {
        current = readCertificates(values);
        if (current.https !== undefined) gateway.useCertificate(current.https);
        log("info", "reloaded the certificates for new connections");
      },
      onFailure: (why) =>
        log("error", `keeping the previous certificates: ${visible(why)}`, "reload_failed"),
    });
    let listener: { close(): void } | undefined;
    try {
      if (metrics !== undefined) listener = await serveMetrics(metrics, gateway, figures, log);
      terminal.out(`listening on ${gateway.url}\n`);
      const asked = stopped.then((text) => log("info", text));
      await Promise.race([asked, failed ?? asked]);
    } finally {
      reloader.stop();
      await gateway.stop(timeoutMs + 1000);
      listener?.close();
    }
  }

  const use = {
    ifMissing: null,
    consequence: "The gateway has stopped.",
    timeoutMs,
    purpose: "writes",
    note(text: string, code?: LogCode): void {
      if (code === undefined) log("info", text);
      else log("warn", text, code);
    },
  } as const;
  await (file === undefined ? serve() : withFile(file, use, serve)).finally(endWatch);
  return 0;
}

async function serveMetrics(
  address: SocketAddress,
  gateway: Gateway,
  figures: () => CertificateFigures | undefined,
  log: Log,
) {
  const { addCertificateMetrics } = await import("../../server/metrics/certificate-metrics.ts");
  const { createGatewayRegistry } = await import("../../edges/gateway/metrics.ts");
  const registry = createGatewayRegistry(gateway);
  addCertificateMetrics(registry, figures);
  return listenForMetrics({
    address,
    log,
    registry,
    live: () => null,
    ready: () => gateway.unready(),
  });
}
