/** What `feed` and `amqp` share as processes: the client, the log, the metrics and the signals. */
import { createClient } from "../../client/client.ts";
import { replicasMax } from "../../core/limits.ts";
import type { Log } from "../../core/log.ts";
import { LedgerLink } from "../../edges/feeds/ledger-link.ts";
import { type Batch, FeedStatus, type Job, Runner } from "../../edges/feeds/runner.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { beginLog } from "../../service/log-lines.ts";
import { endBy, watchForStop } from "../../service/stop-signals.ts";
import { formatAddress } from "../../wire/addresses.ts";
import { ClientCredentials } from "../client-credentials.ts";
import { CommandError } from "../command-error.ts";
import { listenForMetrics } from "../metrics-option.ts";
import type { JobValues } from "./job-options.ts";

const connectTimeoutMsMax = 10_000;

/** @param timeoutMs - Of each request to the ledger. */
export async function runJob<Cursor, B extends Batch<Cursor>>(
  values: JobValues,
  terminal: Terminal,
  timeoutMs: number,
  jobOf: (link: LedgerLink, log: Log) => Job<Cursor, B>,
): Promise<void> {
  if (values.addresses.length > replicasMax)
    throw new CommandError(
      `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
    );
  const credentials = ClientCredentials.read(values);
  const security = credentials?.watchForClient();
  const link = new LedgerLink(() =>
    createClient({
      cluster_id: values.cluster,
      replica_addresses: values.addresses.map(({ host, port }) => formatAddress(host, port)),
      readFrom: values["read-from"],
      // It must end first, because only its error names the cause.
      connectTimeoutMs: Math.min(connectTimeoutMsMax, timeoutMs - 100),
      timeoutMs,
      ...security,
    }),
  );
  const log = beginLog({ level: values["log-level"], format: values.log }, terminal);
  const status = new FeedStatus();
  const stopping = new AbortController();
  const endWatch = watchForStop({
    stop(text) {
      log("info", text);
      stopping.abort();
    },
    abort: endBy,
    reload: credentials && (() => credentials.reloader.reload()),
  });
  let listener: { close(): void } | undefined;
  try {
    const job = jobOf(link, log);
    if (values.metrics !== undefined) {
      const { createFeedRegistry } = await import("../../edges/feeds/metrics.ts");
      const { addCertificateMetrics } = await import("../../server/metrics/certificate-metrics.ts");
      const registry = createFeedRegistry(status);
      if (credentials !== undefined) addCertificateMetrics(registry, () => credentials);
      const probes = { live: () => null, ready: () => status.problem };
      listener = await listenForMetrics({ address: values.metrics, log, registry, ...probes });
    }
    await new Runner(job, status, log, stopping.signal).run();
    log("info", `events delivered: ${status.events}`);
  } finally {
    listener?.close();
    link.close();
    credentials?.reloader.stop();
    endWatch();
  }
}
