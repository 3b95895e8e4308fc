/**
 * Runs the same loads against Pacioli, PostgreSQL and, if its binary is given, TigerBeetle. Each load gets a fresh
 * database. The databases alternate, and each round begins with another one. Prints medians over the rounds, also of p99,
 * of the slowest batch, and of the CPU time per transfer or request. A first load meets servers that have just started.
 *
 * Usage: node scripts/bench.mjs peers [OPTIONS]
 *   --rows=A,B          only these rows: full, queries, restart, long, after-long, full-4, 253, single, single-32,
 *                       cluster, cluster-warm, cluster-single, cluster-single-warm, pending, hot, random (together:
 *                       plain); chains, page-cold, balance, statement, page, mixed, cold, uncached, cluster-chains,
 *                       cluster-balance, cluster-chains-warm (together: shop)
 *   --rounds=N          default 3
 *   --scale=X           multiplies the numbers of transfers; 0.01 shows that everything works
 *   --seconds=X         how long each row of reads in `shop` is timed; default 3
 *   --rest=X            seconds to wait after each database; default 0. A virtual machine can stall its disk while it
 *                       returns the memory of an ended process to its host, which would slow the next database.
 *                       Requests of 150 to 400 ms, two seconds apart, are the sign. To confirm it, look for
 *                       `page_reporting_process` in `perf record -a -e 'workqueue:workqueue_execute_*'`.
 *   --postgres=FOLDER   the folder of `initdb` and `postgres`, or `none`; default: on the PATH, or Debian's
 *   --tigerbeetle=PATH  also measures this binary
 *   --generator=NAME    `own` (default), or `tigerbeetle` for that binary's generator of `plain`, without PostgreSQL
 *   --pacioli=FOLDER    compares with the built clone in this folder, with the first Node.js; may be repeated
 *   --node=PATH         runs Pacioli with this Node.js instead of the current one; may be repeated
 *   --directory=PATH    where the data files go; default: the system's temporary folder
 *   --json=FILE         also writes the figures of every round to this file
 */
import { execFileSync } from "node:child_process";
import { existsSync, writeFileSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatJson } from "../src/formats/terminal/output.ts";
import { projectRoot } from "../src/service/project-root.ts";
import { ownGenerator, tigerBeetleGenerator } from "./peers/generators.ts";
import { findPostgres, postgresContender } from "./peers/postgres.ts";
import { cleanUp } from "./peers/processes.ts";
import { replicasContender } from "./peers/replicas.ts";
import { Results } from "./peers/results.ts";
import {
  type Contender,
  type Figure,
  type Row,
  rowKeys,
  type Scenario,
  type ShopScenario,
  selectScenarios,
} from "./peers/scenarios.ts";
import { Shop } from "./peers/shop.ts";

/** About what a transfer of the shop takes in Pacioli's data file. */
const transferBytes = 400;

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: rowKeys.join(",") },
    rounds: { type: "string", default: "3" },
    scale: { type: "string", default: "1" },
    seconds: { type: "string", default: "3" },
    rest: { type: "string", default: "0" },
    postgres: { type: "string" },
    tigerbeetle: { type: "string" },
    generator: { type: "string", default: "own" },
    pacioli: { type: "string", multiple: true, default: [] },
    node: { type: "string", multiple: true, default: [] },
    directory: { type: "string", default: tmpdir() },
    json: { type: "string" },
  },
});

function versionOf(program: string, argument: string): string {
  return /[0-9][0-9.]*/.exec(execFileSync(program, [argument], { encoding: "utf8" }))?.[0] ?? "";
}

function chooseContenders(): Contender[] {
  const binary = values.tigerbeetle === undefined ? undefined : resolve(values.tigerbeetle);
  let generator = ownGenerator;
  if (values.generator !== "own") {
    if (values.generator !== "tigerbeetle" || binary === undefined) {
      throw new Error("'--generator' takes 'own', or 'tigerbeetle' together with '--tigerbeetle'");
    }
    generator = tigerBeetleGenerator(binary);
  }

  const contenders: Contender[] = [];
  if (binary !== undefined) {
    const name = `TigerBeetle ${versionOf(binary, "version")}`;
    contenders.push(
      replicasContender({ name, isPeer: true, limitsCache: false, command: [binary], generator }),
    );
  }
  if (generator === ownGenerator && values.postgres !== "none") {
    const programs = values.postgres ?? findPostgres();
    if (programs === undefined) {
      throw new Error("install PostgreSQL (apt-get install postgresql), or give '--postgres=none'");
    }
    contenders.push(postgresContender(resolve(programs)));
  }
  for (const build of [projectRoot, ...values.pacioli]) {
    const script = join(resolve(build), "dist", "command", "main.js");
    if (!existsSync(script)) throw new Error(`'${build}' is not a built clone of Pacioli`);
    const nodes = values.node.length > 0 ? values.node : [process.execPath];
    for (const node of build === projectRoot ? nodes : nodes.slice(0, 1)) {
      const place = build === projectRoot ? "" : ` in ${build}`;
      const name = `Pacioli${place}, Node.js ${versionOf(node, "--version")}`;
      if (contenders.some((each) => each.name === name)) throw new Error(`${name} is given twice`);
      contenders.push(
        replicasContender({
          name,
          isPeer: build !== projectRoot,
          limitsCache: true,
          command: [node, script],
          generator,
        }),
      );
    }
  }
  return contenders;
}

async function timed(work: () => Promise<void>): Promise<Figure> {
  const startMs = performance.now();
  await work();
  return { value: performance.now() - startMs };
}

async function play(scenario: Scenario, contender: Contender, results: Results): Promise<void> {
  const { first, second, queries, restart } = scenario;
  const add = (row: Row, figure: Figure): void =>
    console.error(results.add(row, contender, figure));
  const database = await contender.create(resolve(values.directory), scenario.replicas);
  await database.start();
  const figures = await database.load(first.load, queries !== undefined);
  add(first, figures.transfers);
  if (queries !== undefined) add(queries, figures.queries!);
  if (second !== undefined) add(second, (await database.load(second.load, false)).transfers);
  if (restart !== undefined) {
    add(restart.stop, await timed(() => database.stop()));
    add(restart.start, await timed(() => database.start()));
  }
  await database.stop();
  cleanUp();
}

async function playShop(
  scenario: ShopScenario,
  contender: Contender,
  results: Results,
): Promise<void> {
  const { orders, readings, again } = scenario;
  const database = await contender.create(resolve(values.directory), scenario.replicas);
  const add = async (row: Row, work: Promise<Figure>): Promise<void> =>
    console.error(results.add(row, contender, await database.watch(work)));
  await database.start();
  const shop = new Shop(database.connect, orders.transfers, database.cpuS);
  await add(orders, shop.load());
  for (const reading of readings) {
    if (reading.restart === "tenth" && !contender.limitsCache) break;
    if (reading.restart !== undefined) {
      const tenthMiB = Math.ceil((orders.transfers * transferBytes) / 10 / 2 ** 20);
      await database.stop();
      await database.start(reading.restart === "tenth" ? tenthMiB : undefined);
    }
    await add(reading, shop.read(reading, Number(values.seconds)));
  }
  if (again !== undefined) await add(again, shop.loadAgain());
  await database.stop();
  cleanUp();
}

async function main(): Promise<void> {
  const [rounds, scale] = [Number(values.rounds), Number(values.scale)];
  if (!Number.isSafeInteger(rounds) || rounds < 1) throw new Error("'--rounds' takes a count");
  if (!Number.isFinite(scale) || scale <= 0) throw new Error("'--scale' takes a positive number");
  if (!(Number(values.seconds) > 0)) throw new Error("'--seconds' takes a positive number");
  if (!(Number(values.rest) >= 0)) throw new Error("'--rest' takes a number of seconds");
  const scenarios = selectScenarios(values.rows.split(","), scale);
  const contenders = chooseContenders();
  const results = new Results(contenders);
  // A failure or Ctrl-C in the last round must not lose the earlier ones.
  process.on("exit", () => {
    if (results.rows.length > 0) writeSync(1, results.table());
    if (values.json !== undefined) writeFileSync(values.json, formatJson(results.rows));
  });
  for (let round = 0; round < rounds; round += 1) {
    console.error(`round ${round + 1} of ${rounds}`);
    for (const scenario of scenarios) {
      const able = contenders.filter(({ replicasMax }) => scenario.replicas <= replicasMax);
      for (let turn = 0; turn < able.length; turn += 1) {
        const contender = able[(round + turn) % able.length]!;
        if ("orders" in scenario) await playShop(scenario, contender, results);
        else await play(scenario, contender, results);
        await sleep(1000 * Number(values.rest));
      }
    }
  }
}

try {
  await main();
} catch (error) {
  console.error(`peers: ${(error as Error).message}`);
  // Clients of a failed server would keep retrying.
  process.exit(1);
}
