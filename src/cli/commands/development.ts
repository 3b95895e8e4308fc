/** `pacioli development`, which `npm start` runs: a ledger for experiments, created if it is missing. */

import { existsSync, mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { quorumsFor } from "../../consensus/membership/quorums.ts";
import { replicasMax } from "../../core/limits.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { savedCopyText } from "../../native/system/saved-copy.ts";
import { clientReleaseMax, clientReleaseMin, releaseText } from "../../protocol/release.ts";
import { formatFile } from "../../server/format-file.ts";
import { beginLog } from "../../service/log-lines.ts";
import { projectRoot } from "../../service/project-root.ts";
import { defaultHost, defaultPort, formatAddress } from "../../wire/addresses.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { Confinement } from "../confinement.ts";
import { checkFreeAddress } from "../free-address.ts";
import { gatewayDefaults } from "../gateway/defaults.ts";
import { LocalGateway } from "../gateway/local-gateway.ts";
import { insecureAdvice, insecureOption, isInsecure } from "../insecure.ts";
import { runLocalCluster } from "../local-cluster.ts";
import { metricsOption } from "../metrics-option.ts";
import { addresses, flag, integer, type Option, type OptionValues, text } from "../options.ts";
import { isClone, npm, quoted, userPath } from "../paths.ts";
import { commonOptions, commonSettings, oneAddress } from "../server-options.ts";

const clientReleases = `${releaseText(clientReleaseMin)} to ${releaseText(clientReleaseMax)}`;

interface Place {
  /** The address in the form that clients accept: a bare port means this machine. */
  readonly address: string;
  readonly what: string;
}

function hint({ address, what }: Place): string {
  const argument = address === String(defaultPort) ? "" : ` ${address}`;
  return `
This is ${what}.
Stop it with Ctrl-C. Try it from another terminal, in ${projectRoot}:

  node examples/first-transfer.mjs${argument}

or with an official TigerBeetle client of release ${clientReleases}: cluster id 0, ${address.includes(",") ? "addresses" : "address"} ${address}.
`;
}

const httpPort = integer({
  help: "Port of the console and the HTTP API on 127.0.0.1, or off",
  min: 0,
  max: 65_535,
  initial: gatewayDefaults.developmentPort,
});
const httpOption: Option<number | "off"> = {
  ...httpPort,
  valueName: "PORT",
  parse: (text, name) => (text === "off" ? text : httpPort.parse(text, name)),
};

const options = {
  port: integer({ help: "Port on 127.0.0.1", min: 0, max: 65_535, initial: defaultPort }),
  addresses: addresses({ help: "Listen on this address instead: HOST:PORT or [IPv6]:PORT" }),
  file: text({ help: "Data file", valueName: "PATH", initial: "data/development.pacioli" }),
  replicas: integer({
    help: "Run this many replicas, one process each, on consecutive ports from --port",
    min: 1,
    max: replicasMax,
    initial: 1,
  }),
  directory: text({
    help: "Folder for the data files of several replicas",
    valueName: "PATH",
    defaultText: "data/development-N",
  }),
  http: httpOption,
  demo: flag("Open a separate ledger with a year of generated marketplace books"),
  metrics: { ...metricsOption, help: `${metricsOption.help}; replicas take consecutive ports` },
  insecure: insecureOption(
    "Allow --addresses beyond loopback, and a proxy before the console, although every caller has all rights",
  ),
  ...commonOptions,
};

type Values = OptionValues<typeof options>;

const demoFile = "data/demo.pacioli";

/** Entries cannot be erased, so generated ones never go into data that may be somebody's own. @throws {CommandError} */
function checkDemoPlace(path: string): void {
  if (!existsSync(path)) return;
  throw new CommandError(
    `--demo would add generated entries to '${path}'; omit --demo to open it, or name a new place.`,
  );
}

export const developmentCommand = defineCommand({
  name: "development",
  summary: "Run a local server or cluster for development; creates missing data files",
  description:
    "Starts a server for cluster 0 on a small data file, which it creates if needed. With " +
    "--replicas it starts a cluster and prefixes each replica's output with its index. This is " +
    "what 'npm start' runs.",
  options,
  positionals: [],
  examples: [
    "npm start",
    "npm start -- --demo",
    "npm start -- --port=3002",
    "npm start -- --replicas=3",
    "pacioli development --file=try.pacioli",
  ],
  async run(given, _positionals, terminal, parsed) {
    const values = given.demo && !parsed.given.has("file") ? { ...given, file: demoFile } : given;
    if (values.addresses !== undefined && parsed.given.has("port")) {
      throw new CommandError("give --port or --addresses, not both.");
    }
    const logging = { level: values["log-level"], format: values.log };
    const log = beginLog(logging, { error: (line) => terminal.error(line) }, undefined, false);
    const http = values.port === 0 && !parsed.given.has("http") ? 0 : values.http;
    const gateway = new LocalGateway(http, isInsecure(values), terminal, log);
    if (values.replicas > 1) {
      const misplaced = (["file", "addresses"] as const).find((name) => parsed.given.has(name));
      if (misplaced !== undefined) {
        throw new CommandError(
          `--${misplaced} is for one server; with --replicas, use --directory and --port.`,
        );
      }
      return runSeveral(values, terminal, gateway).finally(() => gateway.stop());
    }
    if (values.directory !== undefined) {
      throw new CommandError("--directory requires --replicas; for one server, use --file.");
    }
    return runOne(values, terminal, gateway).finally(() => gateway.stop());
  },
});

async function runOne(values: Values, terminal: Terminal, gateway: LocalGateway): Promise<number> {
  const { host, port } = oneAddress(values.addresses ?? [{ host: defaultHost, port: values.port }]);
  const confinement = isInsecure(values)
    ? null
    : new Confinement(`use 'pacioli start' with --tls-ca, or, ${insecureAdvice}`);
  await confinement?.check([{ host, port }]);
  const path = userPath(values.file);
  if (values.demo && values.file !== demoFile) checkDemoPlace(path);
  if (!existsSync(path)) {
    await checkFreeAddress({ host, port });
    const saved = savedCopyText(path);
    makeFolder(dirname(path), "--file");
    const levelMax = values["level-max"];
    await formatFile({ ...developmentFormat, path, replica: 0, replicaCount: 1, levelMax });
    terminal.error(`formatted '${path}'\n`);
    if (saved !== null) terminal.error(`${saved}\n`);
  }
  const { serve } = await import("../serve.ts");
  const server = serve(
    {
      path,
      addresses: [{ host, port }],
      standbys: [],
      confinement,
      ...commonSettings(values),
      development: true,
      cacheGridBytes: undefined,
      cacheAccountsBytes: undefined,
      metrics: values.metrics,
    },
    { level: values["log-level"], format: values.log },
    terminal,
    (listening) => {
      const local = host === defaultHost;
      const address = local ? String(listening) : formatAddress(host, listening);
      const what = "a development server: cluster 0, small caches, data in one file";
      terminal.out(hint({ address, what }));
      gateway.start(
        [{ host: { "0.0.0.0": defaultHost, "::": "::1" }[host] ?? host, port: listening }],
        values.demo,
      );
    },
  );
  try {
    return await server;
  } catch (error) {
    if (!(error instanceof Error) || !isInUse(error.message)) throw error;
    const own = port === defaultPort || port === 0 ? defaultPort + 1 : port;
    const file = values.file.replace(/(\.pacioli)?$/, `-${own}.pacioli`);
    throw new CommandError(`${error.message} ${beside(`--port=${own} --file=${quoted(file)}`)}`);
  }
}

/** Every message about a data file that another process has open contains this text. */
const isInUse = (text: string): boolean => text.includes("' is in use by ");

/** @param options - Options that keep a second server from conflicting with the first. */
function beside(options: string): string {
  const start = isClone ? `${npm} start --` : "pacioli development";
  return `To run another server at the same time, give it its own port and data: ${start} ${options}`;
}

const developmentFormat = { cluster: 0n, development: true };

async function runSeveral(
  values: Values,
  terminal: Terminal,
  gateway: LocalGateway,
): Promise<number> {
  const { replicas, port } = values;
  if (port === 0 || port + replicas - 1 > 65_535) {
    throw new CommandError(
      `--port=${port} leaves too few ports for ${replicas} replicas; give one from 1 to ${65_536 - replicas}.`,
    );
  }
  const ownOptions = metricsOptions(values);
  const place = values.directory ?? `data/${values.demo ? "demo" : "development"}-${replicas}`;
  const folder = userPath(place);
  const indexes = Array.from({ length: replicas }, (_, replica) => replica);
  const files = indexes.map((replica) => join(folder, `${replica}.pacioli`));
  if (values.demo && values.directory !== undefined) files.forEach(checkDemoPlace);
  await formatMissing(files, folder, port, values["level-max"], terminal);
  const ports = indexes.map((replica) => port + replica).join();
  let inUse = false;
  const cluster = runLocalCluster(
    {
      files,
      addresses: ports,
      ownOptions,
      startOptions: [
        `--backend=${values.backend}`,
        `--direct-io=${values["direct-io"] ? "on" : "off"}`,
        `--request-grouping=${values["request-grouping"] ? "on" : "off"}`,
        `--log-level=${values["log-level"]}`,
        `--log=${values.log}`,
        ...(["level-max", "changed-accounts"] as const).flatMap((name) =>
          values[name] === undefined ? [] : [`--${name}=${values[name]}`],
        ),
      ],
    },
    {
      ...terminal,
      error(text) {
        inUse ||= isInUse(text);
        terminal.error(text);
      },
    },
    () => {
      const what = `a development cluster of ${replicas} replicas: cluster 0, small caches, data in '${folder}'`;
      terminal.out(hint({ address: ports, what }));
      gateway.start(
        indexes.map((replica) => ({ host: defaultHost, port: port + replica })),
        values.demo,
      );
    },
  );
  try {
    return await cluster;
  } catch (error) {
    if (!inUse || !(error instanceof CommandError)) throw error;
    const own = port === defaultPort ? port + 10 : port;
    const directory = `${place}-${own}`;
    const options = `--replicas=${replicas} --port=${own} --directory=${quoted(directory)}`;
    throw new CommandError(`${error.message} ${beside(options)}`);
  }
}

/**
 * Each replica's `--metrics`. Port 0 lets each pick a free port.
 * @throws {CommandError}
 */
function metricsOptions({ metrics, replicas, port: first }: Values): string[][] {
  if (metrics === undefined) return [];
  const { host, port } = metrics;
  if (port !== 0 && (port + replicas - 1 > 65_535 || Math.abs(port - first) < replicas)) {
    throw new CommandError(
      `--metrics needs ${replicas} consecutive ports that the replicas do not use; give another port, such as 9301.`,
    );
  }
  return Array.from({ length: replicas }, (_, replica) => [
    `--metrics=${formatAddress(host, port === 0 ? 0 : port + replica)}`,
  ]);
}

/**
 * Creates all files or none: a single new file would make its replica forget its promises.
 * @throws {CommandError}
 */
async function formatMissing(
  files: readonly string[],
  folder: string,
  port: number,
  levelMax: number | undefined,
  terminal: Terminal,
): Promise<void> {
  const missing = [...files.keys()].filter((replica) => !existsSync(files[replica]!));
  if (missing.length === 0) return;
  if (missing.length < files.length) throw new CommandError(missingText(missing, files, folder));
  for (const replica of files.keys()) {
    await checkFreeAddress({ host: defaultHost, port: port + replica });
  }
  makeFolder(folder, "--directory");
  for (let replica = 0; replica < files.length; replica += 1) {
    const path = files[replica]!;
    await formatFile({ ...developmentFormat, path, replica, replicaCount: files.length, levelMax });
    terminal.error(`formatted '${path}'\n`);
  }
}

/**
 * The message for missing files. The other files still hold all data if fewer than a replication quorum are missing.
 * @param missing - Indexes of the replicas.
 */
function missingText(missing: readonly number[], files: readonly string[], folder: string): string {
  if (missing.length >= quorumsFor(files.length).replication) {
    return (
      `${missing.length} of the ${files.length} data files in '${folder}' are missing, too many to rebuild ` +
      "from the others; put them back if they were moved, or delete the folder to start over and lose its data."
    );
  }
  const commands = missing.map((replica) => {
    const options = `--cluster=0 --replica=${replica} --replica-count=${files.length} --development`;
    return `  ${npm} run --silent pacioli -- recover ${options} ${quoted(files[replica]!)}\n`;
  });
  return (
    `'${files[missing[0]!]}' is missing, but other files of its cluster exist and hold its ` +
    `data; to recover it, run in '${projectRoot}':\n` +
    `${commands.join("")}Then start the cluster again. (Or delete '${folder}' to start over ` +
    "and lose the data.)"
  );
}

/** @throws {CommandError} */
function makeFolder(path: string, option: string): void {
  if (existsSync(path)) return;
  // One level at a time: Node's recursive mkdir loops forever below /proc, where nothing can be created.
  makeFolder(dirname(path), option);
  try {
    mkdirSync(path);
  } catch (error) {
    throw new CommandError(
      `the folder '${path}' cannot be created (${(error as NodeJS.ErrnoException).code}); ` +
        `choose another with ${option}.`,
    );
  }
}
