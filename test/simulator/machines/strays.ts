/**
 * A second cluster runs in a network of its own, and some of its machines then reach the real one. Its files are clones of
 * the real ones, as for a drill, or were formatted with the same cluster id.
 *
 *   clone or format ▶ run together, perhaps with a `recover` ▶ boot in the real network │ keep running, with its names
 *
 * A real replica may be down meanwhile, and a stray may have its address. `judge.ts` checks that no stray stops a correct file.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { second } from "../backup/loop.ts";
import { hostOf } from "../sockets.ts";
import { anyOf } from "../workload/mix.ts";
import { startStrayClient } from "./clients.ts";
import { copyFile, createFile } from "./commands.ts";
import { HostName, type Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export class Strays {
  private readonly random: Prng;
  /** The `--addresses` of the latest second cluster. */
  private hosts: readonly HostName[] = [];

  constructor(private readonly site: Site) {
    this.random = site.world.random("strays");
    startStrayClient(site, () => this.hosts.map(({ machine }) => machine));
  }

  /** @returns The machines that have reached the real network. They are switched off again. */
  async visit(realm: "drill" | "second", replica: number): Promise<Machine[]> {
    const { site, random } = this;
    const original = site.members[replica]!;
    // The stray gets further than its original if that goes down first.
    const downFrom = anyOf(random, ["start", "meeting", "never", "never"] as const);
    if (downFrom === "start") site.stop(original, false);
    await this.runApart(realm, replica);
    if (downFrom === "meeting") site.stop(original, random.chance(0.5));

    const { hosts } = this;
    this.hosts = [];
    const all = hosts.map(({ machine }) => machine);
    const strays = all.filter(({ index }) => index === replica || random.chance(0.25));
    const keepsRunning = random.chance(0.35);
    for (const machine of all)
      if (!keepsRunning || !strays.includes(machine)) site.stop(machine, false);
    for (const name of hosts) name.pointAt(site.members[name.machine.index]!);
    const name = site.hosts[replica]!;
    if (downFrom !== "never" && random.chance(0.5))
      site.nameService.records.set(name.host, [hostOf(all[replica]!.end)]);
    for (const machine of strays) {
      site.world.note(machine.name, "strays", keepsRunning ? "while it runs" : "");
      site.judge.counts.add(
        realm === "drill" ? "strays from a drill" : "strays of a second cluster",
      );
      site.boot(machine);
    }
    await this.sleep(random.range(2 * second, 9 * second));

    for (const machine of strays) {
      site.stop(machine, false);
      machine.hosts = site.hosts;
    }
    name.pointAt(original);
    site.linksChangedUs = site.queue.nowUs;
    site.boot(original);
    return strays;
  }

  private async runApart(realm: "drill" | "second", replica: number): Promise<void> {
    const { site, random } = this;
    const machines: Machine[] = [];
    for (const member of site.members)
      machines.push(
        realm === "drill" ? copyFile(site, member) : await createFile(site, member.index, 0),
      );
    this.hosts = machines.map((machine) => new HostName(site, machine));
    for (const machine of machines) this.install(machine, realm);
    await this.sleep(random.range(2 * second, 6 * second));
    if (random.chance(0.6)) return;
    const lost = random.chance(0.6) ? replica : random.below(site.replicaTotal);
    site.stop(machines[lost]!, true);
    const rebuilt = await createFile(site, lost, site.nextGeneration());
    this.install(rebuilt, realm);
    // An unfinished file passes for a new run of `recover`, which ends the seed, so most rebuilds get their time.
    for (
      let left = anyOf(random, [2, 20, 20, 20]);
      left > 0 && rebuilt.file.isRebuilding;
      left -= 1
    )
      await this.sleep(second);
    await this.sleep(random.below(3 * second));
  }

  private install(machine: Machine, realm: "drill" | "second"): void {
    const { site, hosts } = this;
    machine.file.realm = realm;
    hosts[machine.index]!.pointAt(machine);
    machine.hosts = hosts;
    machine.hasNewAddress = machine.index === site.replicaTotal - 1 || this.random.chance(0.5);
    site.boot(machine);
  }

  private sleep(delayUs: number): Promise<void> {
    return this.site.world.loop.sleep(delayUs);
  }
}
