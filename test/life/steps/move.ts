/**
 * `pacioli move`, in passes, while the old cluster serves. `--check` may succeed only for a finished move between equal
 * ledgers. A move copies no books, and no used-up ids.
 */
import { levelLatest } from "../../../src/core/format-level.ts";
import { makeAccount, makeTransfer } from "../../reference/make.ts";
import type { Call } from "../model/calls.ts";
import { work } from "../workload.ts";
import { Application } from "../world/application.ts";
import { countIn } from "../world/commands.ts";
import type { Step } from "./step.ts";

export const moveStep: Step = {
  name: "move",
  weight: 40,
  isPossible: ({ model }) => model.books.size === 0,
  async run(life) {
    const { random, cluster: old, model } = life;
    const target = await life.emptyCluster(levelLatest.number);
    const move = ["move", `--from=${old.ports.join()}`, ...target.options];
    const passesCheck = async () => (await life.attempt([...move, "--check"])).status === 0;
    if (random.chance(0.5)) {
      const { status } = await life.attempt(move, { atRequest: random.range(5, 16) });
      life.reach("a move is interrupted", status !== 0);
      await work(life, 4);
    }
    await life.command(move);
    life.check(!(await passesCheck()), "--check fails for an unfinished move");
    await work(life, random.range(0, 8));

    const printed = await life.command([...move, "--finish"]);
    const said = [/equal on both sides: (\S+) accounts/, /equal on both.* and (\S+) transfers/];
    life.checkEqual(
      said.map((pattern) => countIn(printed, pattern)),
      [model.plain.accounts.size, model.plain.changes.length],
      "a move counts what it has compared",
    );
    life.check(await passesCheck(), "--check passes for a finished move");
    model.apply({ kind: "free-ids" });
    life.level = levelLatest.number;
    await life.adopt(target, model);

    const forgotten = new Application("forgotten");
    forgotten.useAddresses(old.ports);
    const writes: Call[] = [
      { kind: "transfers", chain: [makeTransfer(BigInt(life.next("transfer")), 1n, 2n, 5n)] },
      { kind: "accounts", accounts: [makeAccount(BigInt(life.next("account")))] },
    ];
    for (const write of random.chance(0.5) ? writes : writes.reverse()) {
      await forgotten.send([write]).finally(() => forgotten.close());
      life.check(!(await passesCheck()), "--check fails after a write to the old cluster");
      const exchanged = ["move", `--from=${target.ports.join()}`, ...old.options, "--check"];
      life.check(
        (await life.attempt(exchanged)).status !== 0,
        "--check fails with exchanged sides",
      );
      await life.perform([write]);
      life.check(await passesCheck(), "--check passes once the new cluster has that write");
    }
    await old.stop();
  },
};
