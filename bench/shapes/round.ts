/** One round of one build, on new files (../mix/turns.ts). Its last message is `Figures[]`. */
import { ok } from "node:assert";
import { readFileSync } from "node:fs";
import { processUsage } from "../../src/tools/benchmark/process-usage.ts";
import type { Order } from "../books/orders.ts";
import type { Connection } from "../gateway/load.ts";
import { Site } from "../mix/site.ts";
import { nextTurn } from "../mix/turns.ts";
import { inLists, listsAtOnce, postList, type Shape, shapes, Till } from "./till.ts";

export interface RoundOptions {
  readonly folder: string;
  readonly names: readonly string[];
  readonly entries: number;
}

export interface Figures {
  readonly name: string;
  readonly perSecond: number;
  readonly mainUs: number;
  readonly replicasUs: number;
  readonly callerUs: number;
}

const { folder, names, entries }: RoundOptions = JSON.parse(process.argv[2]!);
const site = new Site(folder, ["--cache-grid=512MiB"]);
const till = new Till(10_000);

process.on("disconnect", () => process.exit());

async function postOverHttp(idle: Connection[], list: Order[], { atomic = false }: Shape) {
  const connection = idle.pop()!;
  const body = JSON.stringify({
    atomic,
    entries: list.map(({ key, entry }) => ({ key, ...entry })),
  });
  const answer = await connection.send("POST", "/v1/books/main/entries", body);
  ok(answer.body.match(/"status":201/g)?.length === list.length, answer.body);
  idle.push(connection);
}

function usage({ http }: Shape) {
  const mainUs = ({ pid }: { pid: number | undefined }): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, "utf8"), 10) / 1000;
  return {
    seconds: performance.now() / 1000,
    mainsUs: site.replicas.programs.map(mainUs),
    replicasUs: 1e6 * site.replicas.cpuS,
    callerUs: 1e6 * processUsage(http ? site.gateway!.pid! : process.pid)!.cpuS,
  };
}

async function measure(name: string): Promise<Figures> {
  const shape = shapes[name]!;
  await nextTurn();
  await shape.prepare?.(books);
  const idle = shape.http ? await site.connect(listsAtOnce) : [];
  const make = (number: number) => shape.make(till, number);
  const send = (list: Order[]) =>
    shape.http ? postOverHttp(idle, list, shape) : postList(books, list, shape);
  await inLists(0, entries, make, send);
  const before = usage(shape);
  await inLists(entries, entries, make, send);
  const after = usage(shape);
  for (const connection of idle) connection.destroy();
  return {
    name,
    perSecond: entries / (after.seconds - before.seconds),
    // The primary's is the busiest.
    mainUs:
      Math.max(...after.mainsUs.map((us, replica) => us - before.mainsUs[replica]!)) / entries,
    replicasUs: (after.replicasUs - before.replicasUs) / entries,
    callerUs: (after.callerUs - before.callerUs) / entries,
  };
}

await site.format();
await site.start();
const books = await site.open("main");
await till.create(books, 2 * entries);
const figures: Figures[] = [];
for (const name of names) figures.push(await measure(name));
await till.check(books);
await site.finish();
process.send!(figures);
