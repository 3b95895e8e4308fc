/** A format that has succeeded leaves a file that works. An interrupted one leaves that, or can be repeated. */
import { existsSync, rmSync } from "node:fs";
import { Loss } from "./expected.ts";
import type { Trial } from "./trial.ts";

export async function cutFormats(trial: Trial): Promise<void> {
  const { machine, random } = trial;
  if (trial.isControl) await machine.ignoreFlushes();
  let whole = Number.POSITIVE_INFINITY;
  for (let round = 0; round < 4; round += 1) {
    const ledger = trial.served(1);
    const file = ledger.files[0]!;
    // The first round counts the requests. Most of them write zeros; the last ones matter.
    const stepsMax = round === 1 ? random.range(1, whole) : whole - random.below(25);
    const { steps, succeeded } = await trial.interrupt("format", () => ledger.format(0), stepsMax);
    if (round === 0) whole = steps;
    if (!existsSync(file)) {
      if (succeeded) throw new Loss("format succeeded, and its file is gone");
      await ledger.format(0).succeed();
    }
    await ledger.audit();
    // A cut must not bring the file back.
    rmSync(file);
    await machine.sync(0);
  }
}
