// Writes the tables of options and of metrics into the manual, from their definitions in the built product.
//
// A page has each table between the lines `<!-- generated:NAME -->` and `<!-- end -->`. A table that no page has is an
// error, so no command and no metric is left out silently.
// Usage: npm run build && node scripts/operating-tables.mjs [--check]
import { readFileSync, writeFileSync } from "node:fs";
import { commands } from "../dist/cli/run.js";
import { createFeedRegistry } from "../dist/edges/feeds/metrics.js";
import { FeedStatus } from "../dist/edges/feeds/runner.js";
import { createGatewayRegistry } from "../dist/edges/gateway/metrics.js";
import { createBackupRegistry } from "../dist/server/metrics/backup-metrics.js";
import { ServerMetrics } from "../dist/server/metrics/server-metrics.js";

const row = (cells) => `| ${cells.map((text) => text.replaceAll("|", "\\|")).join(" | ")} |`;
const table = (head, rows) => [head, head.map(() => "---"), ...rows].map(row).join("\n");

const optionsOf = (command) => commands.find(({ name }) => name === command).options;

/** The options for reaching a cluster, which many commands share, have one table. */
const clientOptions = Object.entries(optionsOf("repl")).filter(([name]) =>
  /^(addresses$|cluster$|tls-|token)/.test(name),
);
const isClient = (options) => clientOptions.every(([name]) => name in options);
const ownOptions = (options) =>
  Object.entries(options).filter(
    ([name]) => !isClient(options) || !clientOptions.some(([shared]) => shared === name),
  );

/** The help shows the default of the system that it runs on, but the page must be the same everywhere. */
const defaultsBySystem = { "direct-io": "on; on macOS and Windows off" };

/** Quoted commands and values, options and variables become code. */
const withCode = (text) =>
  text.replace(
    /\B'(\w[^']*)'\B|--[a-z][a-z-]*(?:=\w+)?|\bPACIOLI_\w+(?:=1)?/g,
    (word, quoted) => `\`${quoted ?? word}\``,
  );

function optionRow([name, { valueName, help, defaultText, required }]) {
  const initial = required ? "required" : (defaultsBySystem[name] ?? defaultText);
  return [
    `\`--${name}${valueName && `=${valueName}`}\``,
    withCode(initial === "" ? help : `${help} [${initial}]`),
  ];
}

const optionTable = (options) => table(["Option", "Meaning [default]"], options.map(optionRow));

/** These commands have a table of their options. The others leave them to their help. */
const detailed = ["format", "start", "backup", "feed"];

const commandRow = ({ name, summary }) => [`\`${name}\``, withCode(summary)];

const replica = new ServerMetrics("none.pacioli").registry.getMetricsAsArray();
const backup = createBackupRegistry(() => ({})).getMetricsAsArray();
const feed = createFeedRegistry(new FeedStatus()).getMetricsAsArray();
const gateway = createGatewayRegistry({}).getMetricsAsArray();

const has = (metrics, { name }) => metrics.some((metric) => metric.name === name);
const isCommon = (metric) =>
  /^pacioli_(certificate|reload)_/.test(metric.name) ||
  [replica, backup, feed, gateway].every((metrics) => has(metrics, metric));

const metricRow = ({ name, labelNames, type, help }) => [
  `\`${name}${labelNames.length > 0 ? `{${labelNames}}` : ""}\``,
  `${help}${type === "histogram" ? " A histogram." : ""}`,
];
const metricTable = (metrics) => table(["Metric", "Meaning"], metrics.map(metricRow));
const ownMetrics = (metrics) => metricTable(metrics.filter((metric) => !isCommon(metric)));

const tablesByPage = {
  "command-line.md": {
    commands: table(["Command", "Purpose"], commands.map(commandRow)),
    client: optionTable(clientOptions),
    ...Object.fromEntries(detailed.map((name) => [name, optionTable(ownOptions(optionsOf(name)))])),
  },
  "monitoring.md": {
    common: metricTable(replica.filter(isCommon)),
    replica: ownMetrics(replica),
    backup: ownMetrics(backup),
    feed: ownMetrics(feed),
    gateway: ownMetrics(gateway),
  },
};

for (const [page, tables] of Object.entries(tablesByPage)) {
  const path = new URL(`../docs/operating/${page}`, import.meta.url);
  const before = readFileSync(path, "utf8");
  let after = before;
  for (const [name, text] of Object.entries(tables)) {
    const place = new RegExp(`(?<=<!-- generated:${name} -->\n).*?(?=<!-- end -->)`, "s");
    if (!place.test(after)) throw new Error(`${page} has no place for the table '${name}'`);
    after = after.replace(place, () => `\n${text}\n\n`);
  }
  if (after === before) continue;
  if (process.argv.includes("--check")) {
    console.error(`docs/operating/${page} is stale: run node scripts/operating-tables.mjs`);
    process.exitCode = 1;
  } else writeFileSync(path, after);
}
