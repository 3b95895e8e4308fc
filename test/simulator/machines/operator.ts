/**
 * One seed of machines. An operator works on one replica after the other, by the manual (docs/operating/replace.md) or
 * with the usual mistakes:
 *
 *   serve ▶ rebuild │ move │ restore a snapshot │ clone │ meet strays ▶ do what the messages say ▶ serve ▶ …
 *
 * A machine that the operator has given up returns at any later moment, and `weather.ts` goes on throughout.
 * `judge.ts` checks safety. This file checks that the cluster serves again, and has every op in the end.
 *
 * Disks are not damaged. These seeds have `--log`, but cannot be shrunk, and have no timeline or saved disks.
 */
import { quorumsFor } from "../../../src/consensus/membership/quorums.ts";
import { levelServed } from "../../../src/core/format-level.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { fail, second } from "../backup/loop.ts";
import { FinalState } from "../checkers/final-state.ts";
import { Money } from "../checkers/money.ts";
import { PlaceState } from "../place.ts";
import { holdLog, StateQuery } from "../state-query.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import { startClients } from "./clients.ts";
import { copyFile, createCluster, createFile, retire } from "./commands.ts";
import { HostName, type Machine } from "./machine.ts";
import type { Site } from "./site.ts";
import { Strays } from "./strays.ts";
import { Weather } from "./weather.ts";

/** Faults go on for so long while the operator waits. The cluster then has `patienceUs` without them. */
const stormUs = 15 * second;
const patienceUs = 40 * second;

/** Longer than any run. Microseconds. */
const never = 1e12;

export class Operator {
  private readonly random: Prng;
  private readonly weather: Weather;
  private readonly strays: Strays;
  /** Each brings back one machine that was given up. */
  private readonly returns = new Set<() => void>();
  private isOver = false;

  constructor(private readonly site: Site) {
    this.random = site.world.random("operator");
    this.weather = new Weather(site);
    this.strays = new Strays(site);
  }

  async run(): Promise<void> {
    const { site, random } = this;
    await this.begin();
    const tasks = [this.rebuild, this.rebuild, this.move, this.restore, this.restore, this.clone];
    tasks.push(this.meetStrays, this.meetStrays);
    while (tasks.length > 0 && !this.isOver) {
      const [task] = tasks.splice(random.below(tasks.length), 1);
      await task!.call(this, random.below(site.replicaTotal));
      await this.settle();
      if (site.levelMax !== undefined && !this.isOver && random.chance(0.15)) await this.upgrade();
    }
    this.weather.isCalm = true;
    for (const comeBack of this.returns) comeBack();
    await this.sleep(8 * second);
    await this.settle();
    if (!this.isOver) await this.compare();
  }

  private async begin(): Promise<void> {
    const { site } = this;
    site.judge.counts.add("seeds");
    if (this.random.chance(0.2)) {
      site.levelMax = levelServed.number;
      site.judge.counts.add("seeds held at level 8");
    }
    await createCluster(site);
    for (const machine of site.members) site.boot(machine);
    startClients(site);
    await this.settle();
  }

  // ── Tasks ────────────────────────────────────────────────────────────────────────────────────

  /** `recover` on another machine, which is often lost during its rebuild too. */
  private async rebuild(replica: number): Promise<void> {
    const { site, random } = this;
    for (let again = anyOf(random, [0, 1, 1, 2]); ; again -= 1) {
      const comeBack = this.abandon(site.members[replica]!);
      const machine = await this.recover(replica, random.chance(0.4));
      if (again === 0) {
        if (random.chance(0.4)) await this.meanwhile(machine, comeBack);
        return;
      }
      // A small ledger is rebuilt in milliseconds, so a random moment would seldom lie within that.
      const stage = anyOf(random, ["lostView", "view", "view", "view", null] as const);
      if (stage === null) await this.sleep(logarithmicRange(random, 5000, 2 * second));
      else await this.until(() => (machine.parts?.superblock[stage] ?? 0) > 0, 5 * second, 1000);
      if (machine.parts?.superblock.recovering !== false)
        site.judge.counts.add("rebuilds abandoned");
    }
  }

  /** Stop, copy, retire, start. Sometimes the original is not retired, and its machine boots again. */
  private async move(replica: number): Promise<void> {
    const { site, random } = this;
    const old = site.members[replica]!;
    site.stop(old, random.chance(0.2));
    const moved = copyFile(site, old);
    // The file goes on at the new machine, and what stays behind is the copy.
    [moved.file, old.file] = [old.file, moved.file];
    if (random.chance(0.75)) {
      await retire(old);
      site.judge.counts.add("files retired");
      if (!moved.file.isMistake) site.judge.counts.add("correct moves");
    }
    await this.sleep(exponential(random, second));
    this.install(moved, random.chance(0.5));
    this.returnLater(old, () => site.boot(old));
  }

  /** The replica's machine is lost, often with its zone, and the operator starts a snapshot in its place. */
  private async restore(replica: number): Promise<void> {
    const { site, random } = this;
    const original = site.members[replica]!;
    const snapshot = await this.snapshot(original);
    const zone = random.chance(0.75) ? this.zoneOf(original) : [original];
    // The others may be away just before, for maintenance. They then lack the zone's last ops.
    const away = site.members.filter((other) => !zone.includes(other) && zone.length > 1);
    for (const machine of away) site.stop(machine, false);
    await this.sleep(random.range(second, 4 * second));
    for (const machine of zone) site.stop(machine, true);
    site.judge.counts.add("snapshots started");
    this.install(snapshot, false);
    for (const machine of away) site.boot(machine);
    await this.sleep(random.range(2 * second, 8 * second));
    for (const machine of zone) if (machine !== original) site.boot(machine);
    if (random.chance(0.3)) this.returnLater(original, () => site.boot(original));
  }

  /** A snapshot starts while its original runs, often across a partition. */
  private async clone(replica: number): Promise<void> {
    const { site, random } = this;
    const original = site.members[replica]!;
    const clone = await this.snapshot(original);
    const reconnect = random.chance(0.5) ? site.cutOff(this.zoneOf(original)) : null;
    clone.hasNewAddress = replica === site.replicaTotal - 1 || random.chance(0.5);
    site.judge.counts.add("clones started");
    site.boot(clone);
    await this.sleep(random.range(2 * second, 10 * second));
    reconnect?.();
    await this.sleep(exponential(random, 2 * second));
  }

  /** A machine of a drill is often forgotten, and boots again later. */
  private async meetStrays(replica: number): Promise<void> {
    const { site, random } = this;
    const realm = random.chance(0.7) ? "drill" : "second";
    for (const stray of await this.strays.visit(realm, replica))
      if (random.chance(0.3)) this.returnLater(stray, () => site.boot(stray));
  }

  private async upgrade(): Promise<void> {
    this.site.levelMax = undefined;
    for (const machine of this.site.members) await this.restart(machine);
    await this.settle();
  }

  // ── Steps ────────────────────────────────────────────────────────────────────────────────────

  /** Returns a while later, in which the original has gone on. */
  private async snapshot(original: Machine): Promise<Machine> {
    const { site, random } = this;
    const isStopped = random.chance(0.3);
    if (isStopped) site.stop(original, false);
    const snapshot = copyFile(site, original);
    if (isStopped) site.boot(original);
    await this.sleep(
      random.chance(0.25) ? random.below(5 * second) : random.range(5 * second, 12 * second),
    );
    return snapshot;
  }

  /** This member, and as many others as it needs to commit. */
  private zoneOf(member: Machine): Machine[] {
    const { members, replicaTotal } = this.site;
    const zone = new Set([member]);
    const size = Math.min(quorumsFor(replicaTotal).replication, replicaTotal - 1);
    while (zone.size < size) zone.add(anyOf(this.random, members));
    return [...zone];
  }

  /** Stops a rebuilt machine for a while. Only its peers' memory then protects it from the one before. */
  private async meanwhile(machine: Machine, action: () => void): Promise<void> {
    const { site, random } = this;
    await this.until(() => this.isReady(machine), 5 * second);
    if (!this.isReady(machine)) return;
    site.stop(machine, false);
    action();
    await this.sleep(random.range(3 * second, 6 * second));
    site.boot(machine);
  }

  /** @returns A function that brings the machine back early. */
  private abandon(machine: Machine): () => void {
    const { site, random } = this;
    const fate = anyOf(random, ["off", "cut off", "suspended"]);
    if (fate === "off" || machine.isDown) {
      site.stop(machine, true);
      return this.returnLater(machine, () => site.boot(machine));
    }
    const reconnect = site.cutOff([machine]);
    if (fate === "suspended") machine.pause(never);
    return this.returnLater(machine, () => {
      reconnect();
      if (machine.paused) machine.resume();
    });
  }

  private returnLater(machine: Machine, action: () => void): () => void {
    const { site } = this;
    const comeBack = (): void => {
      if (!this.returns.delete(comeBack)) return;
      site.world.note(machine.name, "returns");
      site.judge.counts.add("abandoned machines returned");
      action();
    };
    this.returns.add(comeBack);
    site.callbacks.after(logarithmicRange(this.random, second, 40 * second), comeBack);
    return comeBack;
  }

  private async recover(replica: number, hasNewAddress: boolean): Promise<Machine> {
    const { site } = this;
    await this.sleep(second + exponential(this.random, second));
    const machine = await createFile(site, replica, site.nextGeneration());
    site.world.note(machine.name, "recover");
    site.judge.counts.add("files recovered");
    this.install(machine, hasNewAddress);
    return machine;
  }

  /** The machine gets its replica's host name, or else a new one that the other members learn in `settle`. */
  private install(machine: Machine, hasNewAddress: boolean): void {
    const { site } = this;
    const name = site.hosts[machine.index]!;
    // The others may still be waiting to learn this name.
    const isKnown = site.members.every(({ hosts }) => hosts[machine.index] === name);
    if (hasNewAddress) site.hosts = site.hosts.with(machine.index, new HostName(site, machine));
    else name.pointAt(machine);
    machine.hosts = site.hosts;
    machine.hasNewAddress = hasNewAddress || !isKnown;
    if (machine.hasNewAddress) site.judge.counts.add("starts with a new address");
    site.boot(machine);
  }

  private async restart(machine: Machine): Promise<void> {
    const { site } = this;
    site.stop(machine, false);
    machine.hosts = site.hosts;
    site.boot(machine);
    await this.until(() => this.isReady(machine), 5 * second);
  }

  // ── Waiting ──────────────────────────────────────────────────────────────────────────────────

  /** Ends a change of address, answers refusals, and waits until every member has its vote and executes new ops. */
  private async settle(): Promise<void> {
    const { site, weather } = this;
    const { judge, queue } = site;
    const outdated = site.members.filter(({ hosts }) => hosts !== site.hosts);
    if (outdated.length > 0) {
      await this.until(() => site.members.every((each) => this.isReady(each)), 5 * second);
      for (const machine of outdated) await this.restart(machine);
      if (this.random.chance(0.5))
        for (const machine of site.members) machine.hasNewAddress = false;
    }
    const wasCalm = weather.isCalm;
    let { head } = judge.history;
    for (let sinceUs = queue.nowUs; !this.isOver; await this.sleep(second / 10)) {
      if (judge.hasLoss) this.isOver = true;
      else if (await this.answerRefusals()) [sinceUs, head] = [queue.nowUs, judge.history.head];
      const late = site.members.find(
        (each) => !this.isReady(each) || each.parts!.replica.commitMin <= head,
      );
      if (late === undefined) break;
      if (queue.nowUs < sinceUs + stormUs) continue;
      weather.isCalm = true;
      this.switchOffStrays();
      if (queue.nowUs > sinceUs + stormUs + patienceUs / 2 && (await this.settleQuarrel()))
        [sinceUs, head] = [queue.nowUs, judge.history.head];
      const text = `${late.name} does not serve again`;
      if (queue.nowUs > sinceUs + stormUs + patienceUs && !judge.excusesStall(text)) fail(text);
    }
    weather.isCalm = wasCalm;
    if (!this.isOver) judge.onSettled();
  }

  private isReady(machine: Machine): boolean {
    const { state, paused, parts } = machine;
    if (state !== PlaceState.up || paused || parts!.superblock.recovering) return false;
    return this.site.members.every(
      (peer) => peer === machine || this.site.judge.admits(peer, machine),
    );
  }

  /** @returns Whether a member has got a new file. */
  private async answerRefusals(): Promise<boolean> {
    const { site } = this;
    // Those that wrong files have outvoted serve again once the operator has found these.
    for (const machine of site.members) {
      if (machine.lastWords === null || !machine.file.wasOutvoted) continue;
      for (const other of site.running) if (!site.members.includes(other)) site.stop(other, true);
      machine.lastWords = null;
      site.boot(machine);
    }
    const refused = site.members.filter(({ lastWords }) => lastWords !== null);
    const [machine] = refused;
    if (machine === undefined) return false;
    if (!machine.lastWords!.includes("pacioli recover"))
      fail(`${machine.name} has stopped, and does not say what to do: ${machine.lastWords}`);
    const lost = this.lostWithout(refused);
    if (lost !== null) {
      site.judge.onQuorumLost(lost);
      this.isOver = true;
      return false;
    }
    if (machine.lastWords!.includes("stop the other process")) {
      for (const other of site.running) if (other.index === machine.index) site.stop(other, false);
    }
    await this.recover(machine.index, false);
    return true;
  }

  /** The members without a vote, if too few others are left for `recover`. */
  private lostWithout(machines: readonly Machine[]): Machine[] | null {
    const { members, replicaTotal } = this.site;
    const lost = members.filter((each) => machines.includes(each) || each.file.isRebuilding);
    const spare = Math.max(1, replicaTotal - quorumsFor(replicaTotal).viewChange);
    return lost.length > spare ? lost : null;
  }

  /** Answers a lasting `peer_wrong_file` about a member. @returns Whether there was one. */
  private async settleQuarrel(): Promise<boolean> {
    const { site } = this;
    const machine = site.judge.misledMember();
    if (machine === null) {
      await this.endPause();
      return false;
    }
    site.judge.counts.add("quarrels after a wrong file had passed");
    if (this.lostWithout([machine]) !== null) {
      site.judge.counts.add("quorums lost to such a quarrel");
      this.isOver = true;
      return true;
    }
    site.stop(machine, false);
    await this.recover(machine.index, false);
    return true;
  }

  /** A replica whose objector has gone for good stays paused. Its message says to stop the copy, and to restart it. */
  private async endPause(): Promise<void> {
    const { site } = this;
    const machine = site.members.find(
      ({ state, parts }) =>
        state === PlaceState.up &&
        parts!.superblock.process.isVetted &&
        !parts!.replica.watch.isVetted,
    );
    if (machine === undefined) return;
    site.judge.counts.add("pauses ended by a restart");
    for (const other of site.running) if (!site.members.includes(other)) site.stop(other, true);
    await this.restart(machine);
  }

  /** A member that works with an old machine or an undetected copy may never reach the right one. */
  private switchOffStrays(): void {
    const { site } = this;
    const { members, judge } = site;
    for (const machine of site.running) {
      if (!members.includes(machine) && members.some((peer) => judge.admits(peer, machine)))
        site.stop(machine, true);
    }
  }

  private async compare(): Promise<void> {
    const { site } = this;
    const { history } = site.judge;
    site.world.clientsRest = true;
    for (const machine of site.machines)
      if (!site.members.includes(machine) && !machine.isDown) site.stop(machine, true);
    await this.sleep(second);
    const rests = ({ state, parts }: Machine): boolean =>
      state === PlaceState.up &&
      parts!.replica.op === history.head &&
      parts!.replica.commitMin === history.head;
    const chosen = (): Machine | undefined => site.members.find(rests);
    await this.until(() => chosen() !== undefined, patienceUs);
    if (site.judge.hasLoss) return;
    const member = chosen() ?? fail(`no member comes to rest at op ${history.head}`);
    holdLog(member);
    const query = new StateQuery(member, () => site.queue.runNext());
    new FinalState(history.ledger, new Money(fail), fail).compare(
      member.name,
      query.run.bind(query),
    );
  }

  private async until(holds: () => boolean, atMostUs: number, pollUs = second / 10): Promise<void> {
    const { queue } = this.site;
    for (const endUs = queue.nowUs + atMostUs; !holds() && queue.nowUs < endUs;)
      await this.sleep(pollUs);
  }

  private sleep(delayUs: number): Promise<void> {
    return this.site.world.loop.sleep(delayUs);
  }
}
