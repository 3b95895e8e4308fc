/** What the modes share: a trial is one new ledger on new file systems, and the cuts that it gets. */
import type { Prng } from "../../src/core/prng.ts";
import { pick } from "../soak/draw.ts";
import { type Fate, fates } from "./disk.ts";
import { Expected } from "./expected.ts";
import { Ledger, type Load, type Serving } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { Process } from "./process.ts";

/** Where a cut fell. The first two count only with proof, which the modes describe. */
export const places = [
  "growth",
  "backup",
  "superblock",
  "start",
  "format",
  "restore",
  "other",
] as const;
export type Place = (typeof places)[number];

export class Trial {
  readonly cuts: Place[] = [];
  /** Lost or torn. */
  damagedWrites = 0;
  private readonly ledgers: Ledger[] = [];

  /** @param isControl - The disks ignore flushes at some point, and the mode must then throw a `Loss`. */
  constructor(
    readonly machine: Machine,
    readonly random: Prng,
    private readonly serving: Serving,
    readonly isControl: boolean,
  ) {}

  /** Of the first ledger: others are copies. */
  get transfers(): number {
    return this.ledgers[0]?.expected.keptCount ?? 0;
  }

  /** With one file on each of the first disks. They are not formatted yet. */
  served(replicaCount: number): Ledger {
    const ports = this.serving.ports.slice(0, replicaCount);
    const files = ports.map((_, disk) => this.machine.pathOn(disk, "ledger.pacioli"));
    return this.add(new Ledger(this.machine, files, { ...this.serving, ports }, new Expected()));
  }

  embedded(file: string, expected = new Expected()): Ledger {
    return this.add(new Ledger(this.machine, [file], null, expected));
  }

  /** Resolves when some calls are acknowledged. The load goes on until the cut. */
  async openAndLoad(ledger: Ledger, load: Load): Promise<void> {
    const { machine, random } = this;
    await machine.watch.within("the ledger to open", ledger.open());
    await machine.watch.within("acknowledgements", ledger.load(load, random, random.range(1, 20)));
  }

  /** Lets the held disks complete so many requests, unless `last` comes first. Returns how many they completed. */
  async steps(count: number, last?: Promise<unknown>): Promise<number> {
    for (let done = 0; done < count; done += 1) {
      if ((await this.machine.step(last)) === null) return done;
    }
    return count;
  }

  /**
   * Runs a command that creates a file, and cuts the power after so many requests, or as soon as it has succeeded.
   */
  async interrupt(place: Place, start: () => Process, stepsMax: number): Promise<Interrupted> {
    await this.machine.hold();
    const command = start();
    command.codes = [0];
    const steps = await this.steps(stepsMax, command.ended);
    await this.cut(() => (command.result === 0 ? "other" : place));
    return { steps, succeeded: command.result === 0 };
  }

  /** @param placeOf - Called when the file systems are mounted again. */
  async cut(placeOf: () => Place): Promise<void> {
    // The control loses every write, so its file systems are consistent and its loss is certain.
    const fate: Fate = this.isControl ? "none" : pick(this.random, fates);
    const damaged = await this.machine.cut(fate);
    this.abandon();
    this.cuts.push(placeOf());
    this.damagedWrites += damaged;
    this.machine.log(`--- cut at '${this.cuts.at(-1)}': kept ${fate}, damaged ${damaged} writes`);
  }

  abandon(): void {
    for (const ledger of this.ledgers) ledger.abandon();
  }

  private add(ledger: Ledger): Ledger {
    this.ledgers.push(ledger);
    return ledger;
  }
}

interface Interrupted {
  readonly steps: number;
  readonly succeeded: boolean;
}
