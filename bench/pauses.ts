/**
 * How long clients wait when a machine of three is sick, full or restarted. One client of ours posts 2,000 entries a
 * second, whether or not it gets answers. A pause is the longest time without an answer.
 *
 *   warm up ─▶ the fault begins ─▶ the backlog is done ─▶ measure the rate ─▶ the fault ends ─▶ all are ready
 *              └──────────────── pause, and view changes ────────────────┘    └──── pause on return ────┘
 *
 * Disks are slowed inside the portable backend. At the end, the book must have every entry once.
 *
 * Usage: node scripts/bench.mjs pauses [OPTIONS]
 *   --trials=N        of each fault; default 5
 *   --only=FAULT,...  a wrong name lists them
 *   --rate=N          entries a second; default 2000
 *   --official        the pauses are those of an official client, with 200 calls a second beside that load
 *   --json            prints every trial instead of the table
 *   --log             prints each trial's pauses among what the replicas logged
 */
import { strictEqual } from "node:assert";
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { type Books, openBooks } from "../src/books/index.ts";
import { createClient } from "../src/client/index.ts";
import { formatCount } from "../src/formats/terminal/output.ts";
import { ApplicationOrders, openWallets } from "./books/orders.ts";
import { median } from "./cluster/load.ts";
import { Calls } from "./pauses/calls.ts";
import { Cluster } from "./pauses/cluster.ts";
import { type Fault, faults, followersOf } from "./pauses/faults.ts";
import { officialCalls } from "./pauses/official.ts";

const { values } = parseArgs({
  options: {
    trials: { type: "string", default: "5" },
    rate: { type: "string", default: "2000" },
    only: { type: "string" },
    official: { type: "boolean", default: false },
    json: { type: "boolean", default: false },
    log: { type: "boolean", default: false },
  },
});
const only = values.only?.split(",") ?? Object.keys(faults);
const [trials, entriesPerSecond] = [Number(values.trials), Number(values.rate)];
if (!only.every((name) => Object.hasOwn(faults, name)) || !(trials >= 1 && entriesPerSecond >= 1)) {
  const names = Object.keys(faults).join(", ");
  console.error(`--trials and --rate take numbers from 1. --only takes ${names}.`);
  process.exit(1);
}

/** Reads, or calls of the official client. */
const watchedPerSecond = 200;
/** Milliseconds. The warm-up is up to a third longer, so that faults meet the replicas' timers at any phase. */
const [warmUpMs, settleMs, rateMs, returnMs] = [1500, 2000, 2000, 500];
/** Only for a cluster that is stuck. */
const trialMsMax = 300_000;

interface Trial {
  readonly pauseMs: number;
  /** Entries, while the fault lasts. */
  readonly perSecond: number;
  readonly viewChanges: number;
  /** Null if nothing is left to end. */
  readonly returnPauseMs: number | null;
}

// The client warns of replicas that do not answer, which is the normal case here.
process.removeAllListeners("warning");
const cluster = await Cluster.format();
await cluster.prepare(faults[only[0]!]!.needs);
const connect = (): Promise<Books> =>
  openBooks(createClient({ cluster_id: 0n, replica_addresses: cluster.ports.map(String) }));
// On one client, a read of the fees would wait for the posts before it.
const [writer, reader] = [await connect(), await connect()];
const orders = new ApplicationOrders(1000);
await openWallets(writer, orders, 1000);
const official = values.official ? await officialCalls(cluster.ports) : null;

let areLarge = false;

function post(): Promise<unknown> {
  const { key, entry } = orders.next();
  if (areLarge) entry.memo = randomBytes(3000).toString("base64");
  return writer.post(key, entry);
}

async function withLargeEntries(work: () => Promise<unknown>): Promise<void> {
  areLarge = true;
  await work();
  areLarge = false;
}

async function trial(fault: Fault): Promise<Trial> {
  await cluster.prepare(fault.needs);
  const writes = new Calls(entriesPerSecond, post);
  const read = () => reader.balance("income:fees", "USD");
  const call = fault.ofReads ? (official?.read ?? read) : official?.write;
  const watched = call === undefined ? writes : new Calls(watchedPerSecond, call);
  const note = (text: string) => watched.log.push(`${new Date().toISOString()} --- ${text}`);
  await writes.untilServed();
  await sleep(warmUpMs * (1 + Math.random() / 3));
  const primary = await cluster.untilReady();
  await writes.untilServed();

  cluster.beginLog();
  watched.takePauseMs();
  note(`${fault.title}; replica ${primary} leads`);
  const scene = { cluster, primary, followers: followersOf(primary), withLargeEntries };
  const end = await fault.begin(scene);
  await sleep(settleMs);
  await watched.untilServed();
  const [before, beganMs] = [writes.answered, performance.now()];
  await sleep(rateMs);
  const perSecond = (1000 * (writes.answered - before)) / (performance.now() - beganMs);
  await watched.untilServed();
  const during = { pauseMs: watched.takePauseMs(), perSecond, viewChanges: cluster.viewChanges };

  if (end !== null) {
    note("the fault ends");
    end();
    await cluster.untilReady();
    note("all are ready");
    await sleep(returnMs);
    await writes.untilServed();
  }
  const returnPauseMs = end === null ? null : watched.takePauseMs();
  await Promise.all([writes.stop(), watched.stop()]);
  if (values.log) console.error([...cluster.log, ...watched.log].sort().join("\n"));
  return { ...during, returnPauseMs };
}

const results: Record<string, Trial[]> = {};
for (const [name, fault] of Object.entries(faults)) {
  if (!only.includes(name)) continue;
  results[name] = [];
  while (results[name].length < trials) {
    const limit = setTimeout(() => {
      throw new Error(`'${name}' does not end:\n${cluster.log.sort().join("\n")}`);
    }, trialMsMax);
    const result = await trial(fault);
    clearTimeout(limit);
    results[name].push(result);
    const rounded = (_: string, value: unknown) =>
      typeof value === "number" ? Math.round(value) : value;
    console.error(`${name}: ${JSON.stringify(result, rounded)}`);
  }
}
strictEqual((await reader.balance("income:fees", "USD")).posted, orders.fees);

function row(name: string, done: readonly Trial[]): string {
  const cell = (of: keyof Trial, worst: typeof Math.max, format: (value: number) => string) => {
    const all = done.flatMap((each) => each[of] ?? []);
    return all.length === 0 ? "" : `${format(median(all))} / ${format(worst(...all))}`;
  };
  const seconds = (ms: number): string => (ms / 1000).toFixed(2);
  const cells = [
    faults[name]!.title,
    cell("pauseMs", Math.max, seconds),
    cell("perSecond", Math.min, (rate) => formatCount(10 * Math.round(rate / 10))),
    cell("viewChanges", Math.max, String),
    cell("returnPauseMs", Math.max, seconds),
  ];
  return `| ${cells.join(" | ")} |`;
}

const table = [
  "| Median / worst | Pause, s | Then entries a second | View changes | Pause on return, s |",
  "| --- | ---: | ---: | ---: | ---: |",
  ...Object.entries(results).map(([name, done]) => row(name, done)),
];
// The exit ends the replicas and removes their files.
process.stdout.write(`${values.json ? JSON.stringify(results) : table.join("\n")}\n`, () =>
  process.exit(),
);
