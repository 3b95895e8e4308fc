/** Runs `pacioli backup`: connects the recorder to the replicas or the data file, the log, the signals and the metrics. */

import { once } from "node:events";
import { backupDefaults, joinEveryMsFor } from "../../backup/defaults.ts";
import { clusterWords } from "../../backup/identity.ts";
import { Recorder, type RecorderOptions } from "../../backup/recorder.ts";
import { folderAt } from "../../backup/system-host.ts";
import { firstLookups } from "../../dial/first-lookups.ts";
import { formatJson } from "../../formats/terminal/output.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { visible } from "../../formats/terminal/visible.ts";
import { beginLog, type LogOptions } from "../../service/log-lines.ts";
import { endBy, watchForStop } from "../../service/stop-signals.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import { ClientCredentials } from "../client-credentials.ts";
import type { ClientTlsValues } from "../client-tls-options.ts";
import { CommandError } from "../command-error.ts";
import { listenForMetrics } from "../metrics-option.ts";
import { Progress } from "../progress.ts";
import { withOpened } from "../with-file.ts";
import { backupView } from "./backup-status.ts";
import { NetworkLink } from "./network-link.ts";

type Passed =
  | "cluster"
  | "follow"
  | "intervalMs"
  | "baseEveryMs"
  | "baseBytesPerSecond"
  | "scrubBytesPerSecond"
  | "keepMs";

export interface BackupSettings extends Pick<RecorderOptions, Passed> {
  readonly folder: string;
  /** One of these two is given. */
  readonly addresses: readonly SocketAddress[] | undefined;
  readonly file: string | undefined;
  readonly tls: ClientTlsValues;
  readonly metrics: SocketAddress | undefined;
  readonly logging: LogOptions;
  readonly json: boolean;
}

/** Resolves with the exit code. */
export async function runBackup(settings: BackupSettings, terminal: Terminal): Promise<number> {
  if (settings.file === undefined) return record(settings, terminal);
  const { openForBackup, recorderLink } = await import("../../embedded/backup.ts");
  const use = { ifMissing: "check --file", consequence: "The backup is not complete." };
  return withOpened(settings.file, use, openForBackup, (access) =>
    record(settings, terminal, recorderLink(access)),
  );
}

/** @param local - The way to a ledger in this process, which replaces the network. */
async function record(
  settings: BackupSettings,
  terminal: Terminal,
  local?: Pick<RecorderOptions, "cluster" | "links">,
): Promise<number> {
  const { folder, follow, addresses = [] } = settings;
  // A token in the environment is meant for a cluster.
  const credentials = local ? undefined : ClientCredentials.read(settings.tls);
  const security = credentials?.current ?? null;
  const progress = new Progress(terminal);
  const write = beginLog(settings.logging, terminal);
  const log: typeof write = (level, text, code) => {
    progress.clear();
    write(level, visible(text), code);
  };
  const cluster = clusterWords(settings.cluster);
  const links = addresses.map((address) => new NetworkLink(address, cluster, security));
  const stopping = new AbortController();
  const recorder = new Recorder({
    ...settings,
    folder: folderAt(folder),
    links,
    ...local,
    log,
    joinEveryMs: joinEveryMsFor(settings.baseEveryMs),
    patienceMs: backupDefaults.patienceMs,
    signal: stopping.signal,
    onProgress: (done, all) => progress.show("copying", done, all, 0),
  });
  credentials?.watch(
    (renewed) => {
      for (const link of links) link.reload(renewed);
      log("info", "reloaded the certificates");
    },
    (why) => log("error", `keeping the old certificates: ${why}`, "reload_failed"),
  );
  const endWatch = watchForStop({
    stop(text) {
      log("info", text);
      stopping.abort();
    },
    abort: endBy,
    reload: credentials && (() => credentials.reloader.reload()),
  });
  let closeMetrics = (): void => {};
  try {
    if (settings.metrics !== undefined)
      closeMetrics = await serveMetrics(settings.metrics, recorder, credentials, log);
    if (follow) log("info", `following the cluster into '${folder}'`);
    else await Promise.race([firstLookups(addresses), once(stopping.signal, "abort")]);
    const complete = await recorder.run();
    progress.clear();
    if (!follow && !complete) {
      throw new CommandError(
        "the backup was stopped before it was complete; run it again to continue.",
      );
    }
  } finally {
    progress.clear();
    credentials?.reloader.stop();
    endWatch();
    closeMetrics();
    for (const link of links) link.close();
  }
  if (follow) return 0;
  const { text, json, isSound } = backupView(recorder.catalog!, recorder.writtenBytes);
  terminal.out(settings.json ? formatJson(json) : text);
  return isSound ? 0 : 1;
}

async function serveMetrics(
  address: SocketAddress,
  recorder: Recorder,
  credentials: ClientCredentials | undefined,
  log: ReturnType<typeof beginLog>,
): Promise<() => void> {
  const { createBackupRegistry } = await import("../../server/metrics/backup-metrics.ts");
  const registry = createBackupRegistry(() => ({
    restorableSeconds: Number(recorder.restorable / 1_000_000n) / 1000,
    isHealthy: recorder.trouble === null,
    failures: recorder.failures,
    problems: recorder.problemsFound,
    gaps: recorder.gaps,
    certificates: credentials,
    writtenBytes: recorder.writtenBytes,
  }));
  const probes = { live: () => null, ready: () => recorder.trouble };
  const listener = await listenForMetrics({ address, log, registry, ...probes });
  return () => listener.close();
}
