/** `pacioli benchmark`: load over TCP from this process, against a server of its own or a given one. */

import { randomInt } from "node:crypto";
import { tmpdir } from "node:os";
import { securityOf } from "../../client/security.ts";
import { clientsMaxLimit, messageBodySizeMax } from "../../core/limits.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { memoryFileSystem } from "../../native/system/page-cache.ts";
import { eventMax, Operation } from "../../protocol/operations.ts";
import { BatchLog } from "../../tools/benchmark/batch-log.ts";
import { processUsage } from "../../tools/benchmark/process-usage.ts";
import {
  complaint,
  type Report,
  reportJson,
  reportText,
  type ServerFigures,
} from "../../tools/benchmark/report.ts";
import { Runner, type RunOptions, type RunResult } from "../../tools/benchmark/runner.ts";
import { idOrders } from "../../tools/benchmark/workload.ts";
import { defaultPreset, developmentPreset } from "../../wal/data-file.ts";
import { clientTlsOptions, readClientSecurity } from "../client-tls-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { addresses, choice, flag, integer, type OptionValues, text, u128 } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";
import { commonOptions } from "../server-options.ts";
import { startTemporaryServer, type TemporaryServer } from "../temporary-server.ts";

const batchMax = eventMax(Operation.createTransfers, messageBodySizeMax);

/** With small batches a transfer takes as long as a batch: fewer of them tell as much. */
const smallBatch = 100;
const transfersDefault = 1_000_000;
const transfersDefaultSmall = 50_000;
const rateSecondsDefault = 10;

const options = {
  accounts: integer({ help: "Accounts", min: 2, max: 100_000_000, initial: 10_000 }),
  transfers: integer({
    help: "Transfers",
    min: 1,
    max: 10_000_000_000,
    defaultText: "1000000, or 50000 with a --batch below 100, or 10 seconds of --rate",
  }),
  batch: integer({
    help: "Transfers in one request",
    min: 1,
    max: batchMax,
    defaultText: `${batchMax}, or 1 with --rate`,
  }),
  rate: integer({
    help: "Offer this many transfers a second, and measure latency from when each batch was due",
    min: 1,
    max: 100_000_000,
    defaultText: "as fast as the server answers",
  }),
  clients: integer({
    help: "Clients, each with a session, a connection and one request in flight",
    min: 1,
    max: 4096,
    initial: 1,
  }),
  "id-order": choice(idOrders, {
    help: "Order of transfer ids; time generates them like the official clients",
    initial: "sequential",
  }),
  "pending-share": integer({
    help: "Percent of the transfers that are pending; each is posted in its client's next batch",
    min: 0,
    max: 100,
    initial: 0,
  }),
  "hot-accounts": integer({
    help: "Every transfer debits one of this many accounts; 0 uses all accounts",
    min: 0,
    max: 100_000_000,
    initial: 0,
  }),
  seed: integer({ help: "Seed for the workload", min: 0, max: 2 ** 53 - 1, initial: 42 }),
  addresses: addresses({
    help: "Use the server or cluster at these addresses instead of a temporary server",
  }),
  cluster: u128({ help: "Cluster id of that server", initial: 0n }),
  ...clientTlsOptions,
  directory: text({
    help: "Folder for the temporary data file",
    valueName: "PATH",
    defaultText: "the system's",
  }),
  development: flag("Format and start the temporary server with --development"),
  backend: commonOptions.backend,
  "direct-io": commonOptions["direct-io"],
  "request-grouping": commonOptions["request-grouping"],
  "clients-max": integer({
    help: "Format the temporary data file for this many sessions",
    min: 1,
    max: clientsMaxLimit,
    defaultText: "the server's, or --clients if that is more",
  }),
  latencies: text({
    help: "Write a line for every batch of transfers: client, when sent, latency, transfers",
    valueName: "FILE",
  }),
  json: flag("One JSON object instead of text"),
};

/** They say how the temporary server is made, and nothing about one that runs already. */
const ownServerOptions = [
  "directory",
  "development",
  "backend",
  "direct-io",
  "request-grouping",
  "clients-max",
] as const;

type Values = OptionValues<typeof options>;

export const benchmarkCommand = defineCommand({
  name: "benchmark",
  summary: "Measure throughput and latency",
  description:
    "Creates accounts and transfers over TCP as fast as the server answers or at --rate, " +
    "checks that every event was created and that debits equal credits, and prints throughput and the latency of " +
    "batches. Without --addresses it formats and starts its own server on a temporary data " +
    "file and removes it afterwards.",
  options,
  positionals: [],
  examples: [
    "pacioli benchmark",
    "pacioli benchmark --transfers=5000000 --json",
    "pacioli benchmark --batch=1 --clients=32 --request-grouping=off",
    "pacioli benchmark --addresses=3001 --pending-share=50 --id-order=random",
    "pacioli benchmark --addresses=3001,3002,3003",
    "pacioli benchmark --addresses=3001,3002,3003 --rate=500 --clients=16",
    "pacioli benchmark --addresses=3001 --tls-ca=ca.pem --tls-cert=client.pem --tls-key=client.key",
  ],
  async run(values, _positionals, terminal, parsed) {
    if (values["hot-accounts"] > values.accounts) {
      throw new CommandError(
        `--hot-accounts=${values["hot-accounts"]} is more than --accounts=${values.accounts}.`,
      );
    }
    const { rate, batch = rate === undefined ? batchMax : 1 } = values;
    const unpaced = batch < smallBatch ? transfersDefaultSmall : transfersDefault;
    const transfers =
      values.transfers ?? (rate === undefined ? unpaced : rate * rateSecondsDefault);
    const load = {
      cluster: values.cluster,
      accounts: values.accounts,
      transfers,
      batch,
      rate,
      clients: values.clients,
      idOrder: values["id-order"],
      pendingShare: values["pending-share"],
      hotAccounts: values["hot-accounts"],
      seed: values.seed,
    };
    if (values.addresses === undefined) {
      if (parsed.given.has("cluster")) {
        throw new CommandError("--cluster requires --addresses; a temporary server is cluster 0.");
      }
      const secure = Object.keys(clientTlsOptions).find((name) => parsed.given.has(name));
      if (secure !== undefined) {
        throw new CommandError(`--${secure} requires --addresses; a temporary server has no TLS.`);
      }
      return onTemporaryServer(load, values, terminal);
    }
    const misplaced = ownServerOptions.find((name) => parsed.given.has(name));
    if (misplaced !== undefined) {
      throw new CommandError(
        `--${misplaced} configures the temporary server and cannot be used with --addresses.`,
      );
    }
    const secure = readClientSecurity(values);
    if (load.clients > 1) {
      // Registering too many would evict the cluster's other clients first.
      const { askCluster } = await import("../../tools/status/cluster-status.ts");
      for (const { report } of await askCluster(values.addresses, values.cluster, secure))
        checkClients(load.clients, report?.sessions?.max ?? clientsMaxLimit);
    }
    const security = securityOf(secure ?? {});
    // Ids that no earlier run against this server can have used.
    const idSpace = Date.now() * 1000 + randomInt(1000);
    const runOptions = { ...load, addresses: values.addresses, security, idSpace };
    const report = await measure(runOptions, undefined, values, terminal);
    return finish(report, values.json, terminal);
  },
});

type Load = Omit<RunOptions, "addresses" | "idSpace">;

function checkClients(clients: number, sessions: number): void {
  if (clients <= sessions) return;
  throw new CommandError(
    `each client needs a session, and the server has only ${sessions} (--clients-max); give --clients=${sessions} or less.`,
  );
}

async function onTemporaryServer(load: Load, values: Values, terminal: Terminal): Promise<number> {
  const development = values.development ? ["--development"] : [];
  const usual = (values.development ? developmentPreset : defaultPreset).clientsMax;
  const sessions = values["clients-max"] ?? Math.max(usual, load.clients);
  checkClients(load.clients, sessions);
  const directory = values.directory === undefined ? tmpdir() : userPath(values.directory);
  // Many systems keep their temporary folder in memory, where a server starts only with --development.
  const memory = values.development ? null : memoryFileSystem(directory);
  if (memory !== null) {
    terminal.error(
      `'${directory}' is in memory (${memory}), so the server runs with --development; to measure a disk, give --directory.\n`,
    );
  }
  const server = await startTemporaryServer({
    directory,
    formatOptions: [...development, `--clients-max=${sessions}`],
    startOptions: [
      ...(memory === null ? development : ["--development"]),
      `--backend=${values.backend}`,
      `--direct-io=${values["direct-io"] ? "on" : "off"}`,
      `--request-grouping=${values["request-grouping"] ? "on" : "off"}`,
    ],
  });
  // Ctrl-C must not leave the server and its file behind.
  const onSignal = (): void => {
    void server.stop().then(() => process.exit(130));
  };
  process.once("SIGINT", onSignal);
  process.once("SIGTERM", onSignal);
  try {
    const runOptions = { ...load, addresses: [server.address], idSpace: 0 };
    return finish(await measure(runOptions, server, values, terminal), values.json, terminal);
  } finally {
    process.off("SIGINT", onSignal);
    process.off("SIGTERM", onSignal);
    await server.stop();
  }
}

async function measure(
  runOptions: RunOptions,
  server: TemporaryServer | undefined,
  values: Values,
  terminal: Terminal,
): Promise<Report> {
  const log = values.latencies === undefined ? null : new BatchLog(userPath(values.latencies));
  const progress = new Progress(terminal);
  let phaseStartMs = 0;
  let cpuBeforeS = 0;
  let figures: ServerFigures | undefined;
  const runner = new Runner(runOptions, {
    onPhase(phase) {
      phaseStartMs = performance.now();
      const usage = server === undefined ? undefined : processUsage(server.pid);
      if (server === undefined || usage === undefined) return;
      if (phase === "transfers") cpuBeforeS = usage.cpuS;
      if (phase === "balances") {
        figures = { startMs: server.startMs, cpuS: usage.cpuS - cpuBeforeS, usage };
      }
    },
    onProgress(phase, done, all) {
      progress.show(phase, done, all, done / ((performance.now() - phaseStartMs) / 1000));
    },
    onBatch(client, sentMs, latencyMs, events) {
      log?.add(client, sentMs, latencyMs, events);
    },
  });
  let result: RunResult;
  try {
    result = await runner.run();
  } finally {
    progress.clear();
    log?.finish();
  }
  return { options: runOptions, result, server: figures };
}

function finish(report: Report, json: boolean, terminal: Terminal): number {
  terminal.out(json ? reportJson(report) : reportText(report));
  const wrong = complaint(report);
  if (wrong === undefined) return 0;
  terminal.error(`pacioli: ${wrong}\n`);
  return 1;
}
