/** Cuts under a ledger that serves. Each start checks the transfers of the round before. */
import type { Ledger, Load } from "./ledger.ts";
import type { Trial } from "./trial.ts";

const lightLoad: Load = { sizes: [1, 1, 30, 300], pauseMsMax: 30 };
const heavyLoad: Load = { sizes: [1, 8000], pauseMsMax: 0 };

/** A file first grows for its first block, which lands in the new space at once. It grows again after 24 MiB. */
export async function cutServing(trial: Trial, ledger: Ledger): Promise<void> {
  for (const replica of ledger.files.keys()) await ledger.format(replica).succeed();
  if (trial.isControl) {
    await cutAnywhere(trial, ledger);
  } else {
    await cutGrowths(trial, ledger, lightLoad);
    await cutAnywhere(trial, ledger);
    await cutStart(trial, ledger);
    await cutSuperblock(trial, ledger);
    // It costs more than all the other cuts.
    if (trial.random.chance(1 / 6)) await cutGrowths(trial, ledger, heavyLoad);
  }
  await ledger.audit();
}

async function cutAnywhere(trial: Trial, ledger: Ledger): Promise<void> {
  if (trial.isControl) await trial.machine.ignoreFlushes();
  await trial.openAndLoad(ledger, lightLoad);
  await trial.machine.hold();
  await trial.steps(trial.random.range(1, 100));
  await trial.cut(() => "other");
}

/** An update writes four copies, and flushes each. */
async function cutSuperblock(trial: Trial, ledger: Ledger): Promise<void> {
  const { machine, random } = trial;
  await trial.openAndLoad(ledger, lightLoad);
  await machine.hold();
  for (let copies = random.range(1, 4); copies > 0;) {
    if ((await machine.step())?.superblockWaits) copies -= 1;
  }
  await trial.cut(() => "superblock");
}

async function cutStart(trial: Trial, ledger: Ledger): Promise<void> {
  await trial.machine.hold();
  const stepsMax = trial.random.range(1, 20 * ledger.files.length);
  const steps = await trial.steps(stepsMax, ledger.open());
  await trial.cut(() => (steps === stepsMax ? "start" : "other"));
}

/** A growth that a cut has undone is repeated, by the next start or the next load. */
async function cutGrowths(trial: Trial, ledger: Ledger, load: Load): Promise<void> {
  for (let tries = 0; tries < 3; tries += 1) if (!(await cutGrowth(trial, ledger, load))) return;
}

/**
 * Looks at the files' sizes between any two requests, and cuts a few requests after one has grown. The cut counts as
 * one during growth only if the file is then smaller again: the growth had begun, and was not yet durable.
 */
async function cutGrowth(trial: Trial, ledger: Ledger, load: Load): Promise<boolean> {
  const { machine, random } = trial;
  const before = ledger.sizesBytes;
  await machine.hold();
  ledger
    .open()
    .then(() => ledger.load(load, random, 0))
    .catch((error) => machine.watch.fail(error));
  while (ledger.sizesBytes.every((size, replica) => size === before[replica])) await machine.step();
  // An allocation is durable after about five requests. Writing zeros takes forty.
  await trial.steps(random.below((random.chance(0.8) ? 4 : 40) * ledger.files.length));
  const grown = ledger.sizesBytes;
  const isUndone = (): boolean => ledger.sizesBytes.some((size, at) => size < grown[at]!);
  await trial.cut(() => (isUndone() ? "growth" : "other"));
  return isUndone();
}
