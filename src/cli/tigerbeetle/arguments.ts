/**
 * Translates TigerBeetle's options into ours, before the parser sees them. No line that our parser accepts changes its
 * meaning. An option that only tunes their engine is dropped with a notice. One that promises something is never dropped.
 */
import { randomBytes } from "node:crypto";
import { CommandError } from "../command-error.ts";

/** Returns our arguments for the option, or null if it has no effect here. */
type Rule = (value: string | undefined, name: string) => readonly string[] | null;

function valued(rule: (value: string) => ReturnType<Rule>): Rule {
  return (value, name) => {
    if (value) return rule(value);
    throw new CommandError(`--${name} needs a value: --${name}=VALUE.`);
  };
}

function switched(ours: ReturnType<Rule>): Rule {
  return (value = "true", name) => {
    if (value === "true" || value === "false") return value === "true" ? ours : [];
    throw new CommandError(`--${name} takes no value; write --${name}.`);
  };
}

/** @param neutral - The value that asks for nothing. */
function refused(advice: string, neutral = "false"): Rule {
  return (value, name) => {
    if (value === neutral) return [];
    throw new CommandError(`TigerBeetle's --${name} does not exist here; ${advice}.`);
  };
}

const renamed = (ours: string): Rule => valued((value) => [`--${ours}=${value}`]);
const tuning = valued(() => null);
const idle = switched(null);
const implied = switched([]);
const otherLoad = "see 'pacioli benchmark --help' for the workloads";

/** By command. A key lists names, separated by spaces. */
const rules: Readonly<Record<string, Readonly<Record<string, Rule>>>> = {
  format: { "log-debug": idle },
  // The new file contacts the cluster when it starts.
  recover: { "log-debug": idle, addresses: valued(() => []) },
  version: { verbose: implied },
  repl: { "log-debug verbose": idle },
  start: {
    experimental: implied,
    "log-debug log-trace": switched(["--log-level=debug"]),
    "cache-transfers cache-transfers-pending memory-lsm-manifest memory-lsm-compaction": tuning,
    "limit-pipeline-requests limit-request timeout-prepare-ms timeout-grid-repair-message-ms":
      tuning,
    "commit-stall-probability commit-stall-lag-min commit-stall-lag-max commit-stall-multiple-max":
      tuning,
    "replicate-star": idle,
    "aof aof-file": refused("keep a copy of the log with 'pacioli backup --follow'"),
    "aof-recovery": refused("use 'pacioli restore'"),
    "statsd trace": refused("use --metrics, which serves Prometheus"),
    "limit-storage": refused("give the data file a volume or a quota of that size"),
  },
  benchmark: {
    "account-count": renamed("accounts"),
    "account-count-hot": renamed("hot-accounts"),
    "transfer-count": renamed("transfers"),
    "transfer-batch-count transfer-batch-size": renamed("batch"),
    "transfer-pending": switched(["--pending-share=30"]),
    "validate no-history": implied,
    "cache-accounts cache-transfers cache-transfers-pending cache-grid": tuning,
    "account-batch-count account-batch-size query-count": tuning,
    "log-debug log-debug-replica": idle,
    "account-distribution": refused("use --hot-accounts", "uniform"),
    "transfer-hot-percent": refused(otherLoad, "100"),
    "transfer-batch-delay": refused(otherLoad, "0ms"),
    "imported checksum-performance": refused(otherLoad),
    "print-batch-timings statsd trace": refused("use --latencies=FILE"),
    file: refused("use --directory"),
  },
};

export interface Translated {
  readonly args: readonly string[];
  /** For the user, if options were dropped. */
  readonly notice: string | undefined;
}

/** @throws {CommandError} */
export function translate(command: string, given: readonly string[]): Translated {
  const end = given.includes("--") ? given.indexOf("--") : given.length;
  const options = given.slice(0, end);
  if (!Object.hasOwn(rules, command) || options.includes("--help") || options.includes("-h")) {
    return { args: given, notice: undefined };
  }
  const table = Object.entries(rules[command]!);
  const args: string[] = [];
  const dropped: string[] = [];
  for (const arg of options) {
    const [, name = "", value] = /^--([^=]+)(?:=(.*))?$/s.exec(arg) ?? [];
    const rule = table.find(([names]) => names.split(" ").includes(name))?.[1];
    if (rule === undefined) {
      args.push(arg === "--id-order=tbid" ? "--id-order=time" : arg);
      continue;
    }
    const ours = rule(value, name);
    if (ours === null) dropped.push(`--${name}`);
    // Their --log-trace needs --log-debug beside it, and both mean the same here.
    else args.push(...ours.filter((one) => !args.includes(one)));
  }
  const notices =
    dropped.length === 0 ? [] : [`ignoring ${dropped.join(", ")}: no effect in Pacioli`];
  const has = (option: string): boolean => args.some((arg) => arg.split("=")[0] === option);
  // Their line always has --replica-count. Without it, --cluster was more likely forgotten.
  if (command === "format" && has("--replica-count") && !has("--cluster")) {
    const cluster = `--cluster=${BigInt(`0x${randomBytes(16).toString("hex")}`)}`;
    args.unshift(cluster);
    notices.push(`the cluster id is random; give its other replicas and its clients ${cluster}`);
  }
  return { args: [...args, ...given.slice(end)], notice: notices.join("; ") || undefined };
}
