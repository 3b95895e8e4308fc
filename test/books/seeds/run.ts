/**
 * One seed: two programs call their books while faults follow each other. A third client without faults of its own
 * changes the charts, and reads all records at the end of each history. Servers of this release begin at the lowest level
 * that serves, and are raised to the latest between two faults.
 */
import { type Books, openBooks } from "../../../src/books/index.ts";
import { type FormatLevel, levelLatest, levelServed } from "../../../src/core/format-level.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { ErrorCodes } from "../../../src/core/request-error.ts";
import type { ReleaseName } from "../../releases/modules.ts";
import type { MemoryFileIo } from "../../wal/memory-file-io.ts";
import { all } from "../shop.ts";
import { Calls, type History } from "./calls.ts";
import { checkCalls } from "./checker.ts";
import { Host } from "./network.ts";
import { accountsOf, bookNames, entryOf, laterCurrencies, openingKey, Program } from "./program.ts";
import { World } from "./world.ts";

const chart = {
  zone: "UTC",
  currencies: { USD: 0 },
  accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
} as const;

const faultsPerSeed = 7;

export interface SeedReport {
  readonly calls: Calls;
  /** How often each rule of the checker has applied. */
  readonly rules: ReadonlyMap<string, number>;
}

/** @param release - Of the servers. @throws if the client breaks a promise or an invariant. */
export async function runSeed(seed: number, release?: ReleaseName): Promise<SeedReport> {
  const world = new World(seed, release, true);
  const run = new Run(world);
  try {
    await world.run(run.script());
  } finally {
    await world.end();
  }
  return { calls: run.calls, rules: checkCalls(run.calls) };
}

class Run {
  readonly calls = new Calls();
  private readonly random: Prng;
  private programs: Program[] = [];
  private readonly host = new Host(1000);
  private books: Books[] = [];
  private readonly backups: MemoryFileIo[] = [];
  private changes = 0;

  constructor(private readonly world: World) {
    this.random = world.random("faults");
  }

  async script(): Promise<void> {
    const { world, calls } = this;
    await world.until(() => world.cluster.level([0, 1, 2]));
    await world.sleep(2000);
    await this.openBooks();
    for (const [index, books] of this.books.entries()) {
      await books.define(chart);
      await books.post(
        openingKey,
        entryOf(accountsOf(bookNames[index]!).map((name) => `${name} USD`)),
      );
    }
    this.backups.push(await world.backUp());
    this.programs = [0, 1].map((index) => new Program(world, calls, index));
    world.afterEvent = () => {
      for (const program of this.programs) {
        if (program.failure !== null) throw program.failure;
        program.checkInvariants();
      }
    };
    for (const program of this.programs) await program.openBooks();
    let isOver = false;
    const work = Promise.all(this.programs.map((program) => program.work(() => isOver)));
    const raiseAt = world.random("raise").range(1, faultsPerSeed);
    for (let left = faultsPerSeed; left > 0; left -= 1) {
      await world.sleep(this.random.range(100, 700));
      if (left === raiseAt && world.release === undefined) await this.raise();
      await this.fault();
    }
    await world.sleep(500);
    isOver = true;
    await work;
    await this.endHistory();
  }

  private async openBooks(): Promise<void> {
    const { client } = this.world.connect(this.host);
    this.books = await Promise.all(bookNames.map((book) => openBooks(client as never, { book })));
  }

  private fault(): Promise<void> {
    const program = this.programs[this.random.below(2)]!;
    const roll = this.random.below(100);
    if (roll < 22) return this.failOver();
    if (roll < 44) return this.evict(program);
    if (roll < 64) return this.changeChart();
    if (roll < 76) return this.loseMessages(program.host);
    if (roll < 86) return this.fillDisks();
    return roll < 90 ? this.backUp() : this.restore();
  }

  /** Restarts one replica after the other, while the programs go on. A later restore may return to the lower level. */
  private async raise(): Promise<void> {
    const { world } = this;
    const { cluster } = world;
    const isAt = (level: FormatLevel) => (): boolean =>
      cluster.level([0, 1, 2]) && cluster.primary?.parts?.storage.settings.level === level;
    for (const node of cluster.nodes) {
      await world.until(isAt(levelServed));
      world.stop(node);
      node.levels = undefined;
      world.start(node);
    }
    await world.until(isAt(levelLatest));
  }

  private async failOver(): Promise<void> {
    const { world } = this;
    await world.until(() => world.cluster.level([0, 1, 2]));
    const primary = world.cluster.primary!;
    world.stop(primary);
    await world.until(() => world.cluster.primary !== null);
    world.start(primary);
  }

  /** New clients come until the program has lost its session. Meanwhile, its requests execute without replies. */
  private async evict(program: Program): Promise<void> {
    const { world } = this;
    const { host } = program;
    const untilUs = world.nowUs + this.random.below(3_000_000);
    program.onList = () => {
      host.isDeaf = true;
    };
    await world.until(() => host.isDeaf || world.nowUs > untilUs);
    program.onList = null;
    host.isDeaf = true;
    await world.sleep(this.random.range(20, 100));
    const { client } = program.queue.session["fields"];
    while (world.cluster.primary?.parts?.sessions.find(client, 0) !== -1) {
      const { queue } = world.connect(this.host);
      await world.until(() => queue.session.established);
      queue.close(ErrorCodes.ERR_CLIENT_CLOSED);
    }
    host.isDeaf = false;
  }

  /** A restored ledger may get its currencies in another order. */
  private async changeChart(): Promise<void> {
    const index = this.random.below(2);
    const currency = laterCurrencies[this.random.below(laterCurrencies.length)]!;
    const change = { book: bookNames[index]!, from: this.calls.now(), to: 0 };
    const accounts = { [`extra${this.changes++}`]: { type: "asset" as const } };
    await this.despiteEvictions(() =>
      this.books[index]!.define({ currencies: { [currency]: 0 }, accounts }),
    );
    this.calls.chartChanges.push({ ...change, to: this.calls.now() });
  }

  private async despiteEvictions(write: () => Promise<unknown>): Promise<void> {
    await write().catch((error) => {
      if (error.code !== ErrorCodes.ERR_CLIENT_EVICTED) throw error;
      return this.despiteEvictions(write);
    });
  }

  private async loseMessages(host: Host): Promise<void> {
    host.loss = 0.15;
    for (let left = 3; left > 0; left -= 1) {
      await this.world.sleep(this.random.below(400));
      this.world.network.cut((socket) => socket.host === host && this.random.chance(0.5));
    }
    host.loss = 0;
  }

  private async fillDisks(): Promise<void> {
    this.world.disksAreFull = true;
    await this.world.sleep(this.random.range(300, 1500));
    this.world.disksAreFull = false;
  }

  private async backUp(): Promise<void> {
    this.backups.push(await this.world.backUp());
  }

  /** From the newest file, sessions go on. The programs are cut off while the old history is read. */
  private async restore(): Promise<void> {
    const { world, calls, random } = this;
    const hosts = this.programs.map(({ host }) => host);
    for (const host of hosts) host.isCutOff = true;
    world.network.cut(({ host }) => hosts.includes(host));
    await world.sleep(50);
    await this.endHistory();
    if (random.chance(0.4)) await this.backUp();
    this.backups.length = random.chance(0.7)
      ? this.backups.length
      : random.range(1, this.backups.length);
    world.restore(this.backups.at(-1)!, random.chance(0.3));
    const from = calls.now();
    calls.histories.at(-1)!.to = from;
    calls.histories.push({ from, to: Number.POSITIVE_INFINITY, records: [] });
    if (random.chance(0.5)) await this.changeChart();
    for (const host of hosts) host.isCutOff = false;
  }

  private async endHistory(): Promise<void> {
    // Whatever has reached the primary executes before this write.
    await this.despiteEvictions(() =>
      this.books[0]!.post("barrier", { lines: [] }, { dryRun: true }),
    );
    const records = (await Promise.all(this.books.map((books) => all(books.records())))).flat();
    records.sort((a, b) => (a.recorded < b.recorded ? -1 : 1));
    this.calls.histories.at(-1)!.records = records.flatMap((record): History["records"] => {
      if (record.type === "lock") return [{ key: record.through, adds: [] }];
      if (record.type !== "entry") return [];
      const adds = record.lines.map(
        ({ credit, amount }) => `${credit} ${amount.replace(/^1 /, "")}`,
      );
      return [{ key: record.key === openingKey ? adds[0]! : record.key, adds }];
    });
  }
}
