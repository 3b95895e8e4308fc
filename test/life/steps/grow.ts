/** A ledger gains features: a higher format level, books, and shared limits. None may change what it holds. */
import { copyFileSync, renameSync } from "node:fs";
import { levelLatest } from "../../../src/core/format-level.ts";
import { card } from "../model/calls.ts";
import { addCurrency, Caller, share, shareFully, topUp, work } from "../workload.ts";
import { backUp, restart } from "./backup.ts";
import type { Step } from "./step.ts";

export const raiseStep: Step = {
  name: "raise",
  weight: 24,
  isPossible: ({ level }) => level < levelLatest.number,
  async run(life) {
    life.level = levelLatest.number;
    await restart(life);
    await life.awaitLevel();
    life.reach("a ledger with books is raised", life.model.books.size > 0);
    await life.awaitExpiries();
  },
};

export const shareStep: Step = {
  name: "share",
  weight: 10,
  isPossible: ({ model }) =>
    [...model.books.values()].some(({ sharing }) => sharing !== "in force"),
  async run(life) {
    const open = [...life.model.books].filter(([, { sharing }]) => sharing !== "in force");
    const [book, { sharing }] = life.pick(open);
    const caller = new Caller(life, undefined, { book });
    if (sharing === undefined) await share(caller);
    if (life.backup !== null) await backUp(life);
    // No server runs while its file is copied, so the copies are what a crash of all would leave.
    const { files } = life.cluster;
    for (const file of files) copyFileSync(file, `${file}.crashed`);
    await life.cluster.stop();
    for (const file of files) renameSync(`${file}.crashed`, file);
    await life.cluster.start(life.level);
    life.reach("the servers crash during a count");
    await work(life, life.random.range(0, 4));
    await share(caller);
  },
};

export const booksStep: Step = {
  name: "books",
  weight: 20,
  isPossible: ({ model }) => model.books.size === 0,
  async run(life) {
    // A restore never goes back to before a book, whose readers would have nothing left to read.
    life.backup = null;
    for (const book of ["main", "shop", "payroll"].slice(0, life.random.range(2, 3))) {
      await addCurrency(new Caller(life, undefined, { book }));
      await new Caller(life, undefined, { book }).update({ min: "0" }, card);
      for (let count = 0; count < 3; count += 1) await topUp(new Caller(life, undefined, { book }));
      if (life.random.chance(0.4)) await shareFully(new Caller(life, undefined, { book }));
    }
  },
};
