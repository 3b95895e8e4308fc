/**
 * What calls cost in a ledger that has outgrown its cache, beside one with a tenth of the entries and wallets. One server
 * books a year (old-ledger/history.ts), and restarts on a simulated cloud volume. Each load makes a fixed number of calls,
 * 32 at once. The table has, per call:
 *
 *   reads   From the disk, without the scrubber's.
 *   waits   The reads that follow one after another. In `postBeside…`: those of others during the median post.
 *
 * Unlike the rate, these hardly depend on the machine. Needs 4 GB in the temporary folder per million entries.
 *
 * Usage: node scripts/bench.mjs old-ledger [--entries=1000000] [--cache-grid=32MiB] [--loads=PATTERN]
 */
import { ok } from "node:assert";
import { parseArgs } from "node:util";
import type { Books } from "../src/books/index.ts";
import { formatTable } from "../src/formats/terminal/output.ts";
import { projectRoot } from "../src/service/project-root.ts";
import { callInTurn, repeat } from "./books/orders.ts";
import { median } from "./cluster/load.ts";
import { textOf } from "./mix/figures.ts";
import { times } from "./mix/shop.ts";
import { Site } from "./mix/site.ts";
import { History } from "./old-ledger/history.ts";
import {
  afterStart,
  balance,
  beside,
  buy,
  type Loads,
  statement,
  warm,
} from "./old-ledger/loads.ts";

const { values } = parseArgs({
  options: {
    entries: { type: "string", default: "1000000" },
    "cache-grid": { type: "string", default: "32MiB" },
    loads: { type: "string", default: "." },
  },
});

const unlimited = { writeMs: 0, iops: 0 };
const cloud = { writeMs: 1, readMs: 1, iops: 3000, bytesPerSecond: 125e6 };
const callers = 32;
const headings = ["reads", "waits", "KiB", "calls/s"];
const chosen = (loads: Loads) =>
  Object.entries(loads).filter(([name]) => new RegExp(values.loads).test(name));

async function countsOf(site: Site) {
  return { ...(await site.limitVolumes(cloud))[0]!, seconds: performance.now() / 1000 };
}

/** Returns the figures of `headings`. */
async function perCall(site: Site, calls: number, work: () => Promise<unknown>): Promise<number[]> {
  const before = await countsOf(site);
  await work();
  const after = await countsOf(site);
  const each = (field: keyof typeof after): number => (after[field] - before[field]) / calls;
  return [each("reads"), each("waits"), each("readBytes") / 1024, 1 / each("seconds")];
}

async function postBeside(site: Site, history: History, [clients, read]: Loads[string]) {
  const books = await site.open("main");
  const readers = await Promise.all(times(clients, () => site.open("main", site.newClient())));
  const posts: number[][] = [];
  const goesOn = (): boolean => posts.length < 40;
  await Promise.all([
    ...readers.map((reader) => repeat(1, goesOn, () => read(reader, history))),
    repeat(1, goesOn, async () => posts.push(await perCall(site, 1, () => buy(books, history)))),
  ]);
  return headings.map((_, column) => median(posts.map((figures) => figures[column]!)));
}

async function measure(entries: number): Promise<Map<string, number[]>> {
  const caches = [`--cache-grid=${values["cache-grid"]}`];
  const site = new Site(projectRoot, caches, { replicas: 1, volumes: unlimited });
  const history = new History(entries);
  await site.format();
  await site.start();
  let books: Books = await site.open("main");
  await history.create(books);
  // Small ops carry the log past two checkpoints, so that the next start replays none of the history.
  await callInTurn(960, 1, () => buy(books, history));
  await site.restart();
  books = await site.open("main");
  const figures = new Map<string, number[]>();
  const run = async (loads: Loads): Promise<void> => {
    for (const [name, [calls, call]] of chosen(loads)) {
      const work = () => callInTurn(calls, callers, () => call(books, history));
      figures.set(name, await perCall(site, calls, work));
    }
  };
  await run(afterStart);
  // This fills the caches, as an hour of such calls would.
  await site.limitVolumes(unlimited);
  await callInTurn(600, callers, (call) => (call % 10 === 0 ? statement : balance)(books, history));
  await callInTurn(1000, callers, () => buy(books, history));
  await run(warm);
  for (const [name, load] of chosen(beside))
    figures.set(name, await postBeside(site, history, load));
  await site.limitVolumes(unlimited);
  await history.check(books);
  await site.finish();
  return figures;
}

const entries = Number(values.entries);
ok(entries > 0 && entries % 10_000 === 0, "--entries must be a multiple of 10,000");
const young = await measure(entries / 10);
const old = await measure(entries);
const rows = [...old].map(([name, figures]) => [
  name,
  ...[...young.get(name)!, ...figures].map(textOf),
]);
const columns = ["young", "old"].flatMap((age) => headings.map((heading) => `${age} ${heading}`));
process.stdout.write(formatTable(["load", ...columns], rows));
