/**
 * A run: first a control for each mode, then trials until there are enough cuts.
 *
 * Invariant: it passes only if every control has found a loss, and no trial has found anything.
 *
 * A control runs on disks that ignore flushes. In a trial, the unflushed writes that survive a cut are none, a random
 * half, or a random half of their 512-byte sectors. Every acknowledged transfer must then be in the ledger, and in each
 * backup that began later and succeeded. A run needs about 2 GiB of memory.
 *
 * Books, drive firmware and the reboot are not covered. Nor is ext4's own superblock torn, because ext4 cannot be
 * mounted then. Loop devices have no forced unit access, so each durable write flushes the whole cache and can hide a
 * missing sync. The crash tests in test/replica/ cover that case.
 */
import { Prng } from "../../src/core/prng.ts";
import { deck } from "../soak/draw.ts";
import { Watch } from "../soak/watch.ts";
import { freePorts } from "../support/ports.ts";
import { Loss } from "./expected.ts";
import { type FileSystem, Machine } from "./machine.ts";
import { type ModeName, modes } from "./modes.ts";
import type { Options } from "./options.ts";
import { Tally } from "./tally.ts";
import { Trial } from "./trial.ts";

/** Ways to reach the disk. Without the addon, a file grows by writing zeros. */
const backends = [
  { name: "default", args: [], environment: {} },
  { name: "page cache", args: ["--direct-io=off"], environment: {} },
  { name: "portable", args: ["--backend=portable"], environment: {} },
  { name: "no addon", args: [], environment: { PACIOLI_NO_ADDON: "1" } },
] as const;
type Backend = (typeof backends)[number];

const backendsOf = (mode: ModeName): readonly Backend[] =>
  backends.filter(({ args }) => mode !== "embedded" || args.length === 0);

class Run {
  readonly tally = new Tally();
  private readonly random: Prng;

  constructor(
    private readonly machine: Machine,
    private readonly options: Options,
    private readonly ports: readonly number[],
  ) {
    this.random = new Prng(options.seed);
  }

  async perform(): Promise<void> {
    const { options, tally } = this;
    for (const mode of new Set(options.modes)) await this.control(mode);
    const decks = options.modes.map((mode) => deck(this.random, backendsOf(mode)));
    for (let turn = 0; tally.cuts < options.cutsMin || tally.aimed < options.aimedMin; turn += 1) {
      if (tally.cuts > 2 * options.cutsMin + 50)
        throw new Error(`only ${tally.aimed} cuts fell during growth or a backup`);
      const [round, index] = [Math.floor(turn / decks.length), turn % decks.length];
      const mode = options.modes[index]!;
      const fileSystem = options.fileSystems[(round + index) % options.fileSystems.length]!;
      const backend = decks[index]!();
      const trial = await this.trial(mode, fileSystem, backend, false);
      tally.add(`${mode} on ${fileSystem}`, trial);
      const what = `${mode} on ${fileSystem}, ${backend.name}`;
      console.log(`${`${tally.cuts}`.padStart(5)} cuts  ${what}: ${trial.cuts.join(" ")}`);
    }
  }

  private async control(mode: ModeName): Promise<void> {
    try {
      await this.trial(mode, this.options.fileSystems[0]!, backends[0], true);
    } catch (error) {
      if (!(error instanceof Loss)) throw error;
      console.log(`   control  ${mode}, on disks that ignore flushes: ${error.message}`);
      return;
    }
    throw new Error(`the control of '${mode}' lost nothing on disks that ignore flushes`);
  }

  private async trial(
    mode: ModeName,
    fileSystem: FileSystem,
    backend: Backend,
    isControl: boolean,
  ): Promise<Trial> {
    const { machine, random, ports } = this;
    machine.log(`=== ${mode} on ${fileSystem}, ${isControl ? "control" : backend.name}`);
    await machine.renew(fileSystem, modes[mode].diskCount);
    machine.environment = backend.environment;
    const trial = new Trial(machine, random, { ports, args: backend.args }, isControl);
    await modes[mode].run(trial).finally(() => trial.abandon());
    machine.watch.assertSound();
    return trial;
  }
}

/** In the namespaces of isolation.ts. Resolves with the exit code. */
export async function run(options: Options, folder: string): Promise<number> {
  const watch = new Watch();
  const stopped = new Error("stopped");
  process.stdin.on("end", () => watch.fail(stopped)).resume();
  process.on("uncaughtException", (error) => watch.fail(new Error(error.stack)));
  console.log(`seed ${options.seed}, logs in ${folder}`);
  const machine = new Machine(watch, folder, options.seed);
  const current = new Run(machine, options, await freePorts(3));
  const failure = await current.perform().then(
    () => null,
    (error: Error) => error,
  );
  watch.fail(stopped);
  console.log(`\n${current.tally}\n`);
  if (failure === null) console.log("power-cuts: passed: nothing lost.");
  else if (failure === stopped) console.error("power-cuts: stopped.");
  else console.error(`power-cuts: failed: ${failure.message}`);
  await machine.close(failure !== null && failure !== stopped);
  return failure === null ? 0 : 1;
}
