/** A ledger gains features: a higher format level, and books. Neither may change what it holds. */
import { levelLatest } from "../../../src/core/format-level.ts";
import { booksLevel } from "../life.ts";
import { card, listsLevel } from "../model/calls.ts";
import { addCurrency, Caller, topUp } from "../workload.ts";
import { restart } from "./backup.ts";
import type { Step } from "./step.ts";

export const raiseStep: Step = {
  name: "raise",
  weight: 24,
  isPossible: ({ level }) => level < levelLatest.number,
  async run(life) {
    const { random } = life;
    const { number: latest } = levelLatest;
    const hadLists = life.level >= listsLevel;
    life.level = random.chance(0.7) ? latest : random.range(life.level + 1, latest);
    await restart(life);
    await life.awaitLevel();
    life.reach("a ledger with books is raised", life.model.books.size > 0);
    life.reach(
      "books get lists by a raise",
      life.model.books.size > 0 && !hadLists && life.level >= listsLevel,
    );
    await life.awaitExpiries();
  },
};

export const booksStep: Step = {
  name: "books",
  weight: 20,
  isPossible: ({ level, model }) => level >= booksLevel && model.books.size === 0,
  async run(life) {
    // A restore never goes back to before a book, whose readers would have nothing left to read.
    life.backup = null;
    for (const book of ["main", "shop", "payroll"].slice(0, life.random.range(2, 3))) {
      await addCurrency(new Caller(life, undefined, { book }));
      await new Caller(life, undefined, { book }).update({ min: "0" }, card);
      for (let count = 0; count < 3; count += 1) await topUp(new Caller(life, undefined, { book }));
    }
  },
};
