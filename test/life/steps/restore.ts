/**
 * `pacioli restore` from a backup or from a copy of a data file. The model keeps its history up to that moment, and
 * holds then expire by the present clock.
 */
import { copyFileSync, existsSync, rmSync } from "node:fs";
import type { Life } from "../life.ts";
import { Model, type Past } from "../model/model.ts";
import { bookItems, plainItems } from "../model/resubmitted.ts";
import { addCurrency, Caller, missingCurrencies, ruleChanges, topUp, work } from "../workload.ts";
import { countIn } from "../world/commands.ts";
import { backUpCalls, restart } from "./backup.ts";
import type { Step } from "./step.ts";

export interface LeftOut {
  readonly later: readonly Past[];
  readonly transfersPath: string;
  readonly booksPath: string;
}

export async function goBack(
  life: Life,
  toLatest: boolean,
  favoured = ruleChanges,
): Promise<LeftOut> {
  const { folder, marks } = await backUpCalls(life, favoured);
  const { history } = life.model;
  const mark = toLatest ? marks.at(-1)! : life.pick(marks.slice(-40));
  const files = life.newFiles();
  // The time of several replicas is only near this process's clock.
  const byTime = life.random.chance(0.5) && files.length === 1 && mark !== marks.at(-1);
  const until = toLatest ? [] : [`--until=${byTime ? mark.timeNs : mark.op}`];
  const args = ["restore", `--from=${folder}`, ...until, ...files];
  await life.cluster.stop();
  if (life.random.chance(0.2)) {
    await life.attempt(args, { atLine: /^restored/ });
    life.check(files.every(existsSync), "a restore has made all files when it says so");
    for (const file of files) rmSync(file);
    life.reach("a restore is interrupted");
  }
  const printed = await life.command(args);

  const later = history.slice(mark.events);
  const rows = plainItems(later).flatMap(({ event }) => event.chain).length;
  const records = bookItems(later).length;
  const said = [/wrote (\S+) later transfers/, /wrote (\S+) later records/].map((pattern) =>
    countIn(printed, pattern),
  );
  life.checkEqual(said, [rows, records], "a restore counts what it leaves out");
  life.reach("a restore leaves calls out", rows + records > 0);
  life.reach(
    "a restore leaves a shared limit out",
    later.some(({ event }) => event.kind === "share"),
  );
  life.deadlines.forget(later.map(({ event }) => event));
  await life.adopt(await life.start(files), Model.of(history.slice(0, mark.events)));
  const transfersPath = `${files[0]}.later-transfers.csv`;
  return { later, transfersPath, booksPath: `${transfersPath}.books.jsonl` };
}

export const restoreStep: Step = {
  name: "restore",
  weight: 4,
  run: async (life) => void (await goBack(life, life.random.chance(0.4))),
};

/** The auditor only reads after the copy. So it stays connected, with a chart that the restored ledger never had. */
export const copyStep: Step = {
  name: "copy",
  weight: 4,
  isPossible: ({ cluster }) => cluster.files.length === 1,
  async run(life) {
    const { auditor } = life;
    const copy = life.newPath("copy.pacioli");
    await restart(life, () => copyFileSync(life.cluster.files[0]!, copy));
    const kept = [...life.model.history];
    const book = "main";
    const main = life.model.books.get(book);
    const missing = main === undefined ? [] : missingCurrencies(main);
    if (missing.length > 0) await addCurrency(new Caller(life, undefined, { book }));
    const lost = missing.find((code) => main!.currencies.has(code));
    await work(life, life.random.range(0, 6));
    await life.awaitExpiries();
    await life.cluster.stop();

    const files = life.newFiles();
    await life.command(["restore", `--from=${copy}`, ...files]);
    const { connections } = auditor;
    const cluster = await life.start(files);
    // A poster waits for the expiries, because the auditor's reads would renew its chart.
    await life.adopt(cluster, Model.of(kept), life.posters[0]);
    if (lost === undefined) return;
    await life.perform([{ kind: "define", book, currencies: missing.reverse() }]);
    await topUp(new Caller(life, auditor, { book, currency: lost }));
    life.reach("a client with an outdated chart posts", auditor.connections === connections);
  },
};
