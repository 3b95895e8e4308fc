/**
 * One life in progress: the real ledger, its applications, and the model beside them. Steps (steps/) act through it.
 *
 * Invariant: between two steps the cluster serves, and `model` says what it must hold.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../src/core/prng.ts";
import { lastRelease, releasedLibrary } from "../releases/modules.ts";
import { Deadlines } from "./checks/deadlines.ts";
import { checkSums } from "./checks/sums.ts";
import { atLevel, byList, type Call } from "./model/calls.ts";
import { Model } from "./model/model.ts";
import type { Situation } from "./situations.ts";
import { Application } from "./world/application.ts";
import { Clock } from "./world/clock.ts";
import { Cluster, clusterId } from "./world/cluster.ts";
import { type Interruption, type Printed, runCommand } from "./world/commands.ts";
import { FeedReader } from "./world/feed-reader.ts";
import { differences, readBalances } from "./world/observe.ts";

/** A moment between two calls, to which a restore can go back. */
export interface Mark {
  /** The length of the model's history. */
  readonly events: number;
  readonly op: number;
  readonly timeNs: bigint;
}

/** A primary needs one tick to expire plain holds, once its cluster has agreed on the time. */
const expiryTicksMax = 1000;

const ruleSituations = {
  "freeze above": "a freeze refuses an account below its name",
  "limit above": "a name's limit refuses an entry for its branch",
  "accounts below": "the accounts below a name lower its payout",
  item: "an item refuses a refund",
} as const;

export class Life {
  readonly random: Prng;
  readonly clock = new Clock();
  model = new Model();
  readonly deadlines = new Deadlines();
  cluster!: Cluster;
  level = 0;
  /** The folder of the present cluster's backup, and the moments since its first run. */
  backup: { readonly folder: string; readonly marks: Mark[] } | null = null;
  readonly posters = [new Application("checkout"), new Application("billing")] as const;
  readonly oldProgram = new Application("archive", () => releasedLibrary(lastRelease));
  /** It makes the checks' reads and seldom writes, so its session outlives a restore from a data file. */
  readonly auditor = new Application("audit");
  private readonly feedReaders = [new FeedReader(), new FeedReader("main")];
  readonly trace: string[] = [];
  readonly reached = new Set<string>();
  private readonly clusters: Cluster[] = [];
  private readonly counters = new Map<string, number>();

  /** @param sites - Two sets of ports. */
  constructor(
    seed: number,
    private readonly folder: string,
    private readonly sites: readonly (readonly number[])[],
  ) {
    this.random = new Prng(seed);
  }

  get applications(): Application[] {
    return [...this.posters, this.oldProgram, this.auditor];
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]!;
  }

  /** Counts from 1 for each name, and never goes back, whatever a restore discards. */
  next(name: string): number {
    this.counters.set(name, (this.counters.get(name) ?? 0) + 1);
    return this.counters.get(name)!;
  }

  newPath(name: string): string {
    return join(this.folder, `${this.next("path")}-${name}`);
  }

  newFiles(count = this.cluster.files.length): string[] {
    return Array.from({ length: count }, (_, replica) => this.newPath(`${replica}.pacioli`));
  }

  note(text: string): void {
    this.trace.push(text.replaceAll(`${this.folder}/`, ""));
  }

  reach(situation: Situation, isReached = true): void {
    if (isReached) this.reached.add(situation);
  }

  /** @param rule - The same text for every failure of this kind. */
  check(holds: boolean, rule: string, ...details: readonly string[]): void {
    if (!holds) throw new Error([rule, ...details.slice(0, 8)].join("\n  "));
  }

  checkEqual(actual: unknown, expected: unknown, rule: string): void {
    this.check(`${actual}` === `${expected}`, rule, `expected ${expected}`, `got      ${actual}`);
  }

  async attempt(args: readonly string[], interruption?: Interruption): Promise<Printed> {
    const printed = await runCommand(args, interruption);
    const end = `${printed.interrupted ? "interrupted, " : ""}exit ${printed.status}`;
    const lines = printed.text.split("\n").filter(Boolean).slice(0, 30);
    const text = lines.map((line) => `\n      ${line.slice(0, 240)}`).join("");
    this.note(`  $ pacioli ${args.join(" ")} (${end})${text}`);
    this.check(!printed.text.includes("this is a bug"), `${args[0]} does not crash`);
    return printed;
  }

  async command(args: readonly string[]): Promise<Printed> {
    const printed = await this.attempt(args);
    this.check(printed.status === 0, `${args[0]} succeeds`);
    return printed;
  }

  /** Starts a cluster of one beside the present one. */
  async emptyCluster(level: number): Promise<Cluster> {
    const files = this.newFiles(1);
    const format = [
      `--cluster=${clusterId}`,
      "--development",
      "--clients-max=24",
      `--level-max=${level}`,
    ];
    await this.command(["format", ...format, ...files]);
    return this.start(files, this.sites.find((site) => site !== this.cluster?.site)!, level);
  }

  start(files: readonly string[], site = this.cluster.site, level = this.level): Promise<Cluster> {
    this.clusters.push(new Cluster(files, site));
    return this.clusters.at(-1)!.start(level);
  }

  /** The applications go on with this cluster, which must hold what the model says. It needs a new backup. */
  async adopt(cluster: Cluster, model: Model, reader = this.auditor): Promise<void> {
    if (cluster !== this.cluster) this.backup = null;
    if (model.hour < this.model.hour) model.apply({ kind: "wait", hour: this.model.hour });
    this.cluster = cluster;
    this.model = model;
    for (const application of this.applications) application.useAddresses(cluster.ports);
    await this.awaitLevel();
    await this.awaitExpiries(reader);
  }

  /** After a start. A restored ledger may be from before a raise, which then happens again. */
  async awaitLevel(): Promise<void> {
    const { cluster, level } = this;
    for (const first = cluster.ticks; cluster.level < level; await sleep(5))
      this.check(cluster.ticks < first + 3000, "the cluster raises its level");
  }

  /** Sends the calls at once, and compares their answers with the model's. */
  async perform(calls: readonly Call[], application: Application = this.posters[0]): Promise<void> {
    const answers = await application.send(calls);
    const outcomes = byList(calls, (call) => call).flatMap((group) =>
      this.model.callTogether(group.map((call) => atLevel(call, this.cluster.level))),
    );
    for (const [index, call] of calls.entries()) {
      const { status, moved, verdict, bySum = false, byRule } = outcomes[index]!;
      if (byRule !== undefined) this.reach(ruleSituations[byRule]);
      this.reach("a shared limit refuses an entry", bySum);
      this.reach(
        "a shared limit refuses the last release",
        bySum && application === this.oldProgram,
      );
      this.reach("a list is refused", status === "other_refused");
      this.reach("a branch refuses an entry", status === "expectation_failed");
      this.reach("a guard is refused as backwards", verdict?.fault === "backwards");
      this.reach("a guard's max refuses a hold", verdict?.fault === "max" && "hold" in call);
      if (index < 3) this.note(`    ${callText(call)}: ${status}`);
      const answer = answers[index]!;
      this.checkEqual(answer.status, status, "a call gets the model's answer");
      if (status === "ok") this.deadlines.note(call, answer.timesNs ?? []);
      if (answer.moved) this.checkEqual(answer.moved, moved, "an entry books the model's lines");
    }
    this.mark();
  }

  async wait(hours: number): Promise<void> {
    const hour = this.model.hour + hours;
    this.note(`    wait until hour ${hour}`);
    this.clock.setHour(hour);
    const { entries, transfers } = this.model.apply({ kind: "wait", hour }).expired!;
    this.reach("a hold of a book expires", entries.length > 0);
    this.reach("a plain hold expires", transfers.length > 0);
    // The holds of books have ended for the very next call.
    if (transfers.length > 0) await this.awaitExpiries();
    if (entries.length > 0) await checkSums(this);
  }

  /** Brings the readers up to date that have something to read, and returns them. */
  async readFeeds(): Promise<FeedReader[]> {
    const { auditor, model } = this;
    const readers = this.feedReaders.filter(
      ({ book }) => book === undefined || model.books.has(book),
    );
    for (const reader of readers) {
      const hadEvents = reader.events.length > 0;
      const how = await auditor.connected(() => reader.catchUp(auditor.client));
      this.reach(`a feed reader has ${how}`, hadEvents);
      if (how !== "continued") this.note(`    the reader of ${reader.book ?? "all"} has ${how}`);
    }
    return readers;
  }

  mark(): void {
    const { model, cluster, clock } = this;
    this.backup?.marks.push({
      events: model.history.length,
      op: cluster.op,
      timeNs: clock.nowNs(),
    });
  }

  /** Waits for the balances that the model has. */
  async awaitExpiries(reader = this.auditor): Promise<void> {
    const { cluster, model } = this;
    for (const first = cluster.ticks; ; await sleep(5)) {
      const facts = await reader.connected(() => readBalances(reader, model.books.keys()));
      const wrong = differences(model.balances(), facts);
      if (wrong.length === 0) return;
      const mayExpire = wrong.every((line) => line.startsWith("account"));
      const isPatient = mayExpire && cluster.ticks < first + expiryTicksMax;
      this.check(isPatient, "balances equal the model's", ...wrong);
    }
  }

  async close(): Promise<void> {
    for (const application of this.applications) application.close();
    await Promise.all(this.clusters.map((cluster) => cluster.stop())).finally(() =>
      this.clock.close(),
    );
  }
}

function callText(call: Call): string {
  const text = JSON.stringify(call, (_, value: unknown) => {
    if (value === 0 || value === 0n) return undefined;
    return typeof value === "bigint" ? `${value}` : value;
  });
  return text.replaceAll('"', "").slice(0, 320);
}
