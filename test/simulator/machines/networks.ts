/**
 * One seed of names. The files stay where they are, and the network changes around them:
 *
 *   serve ▶ up to three faults ▶ up to 40 s ▶ names are right, and packets flow ▶ measure ▶ a false alarm ▶ …
 *
 * It checks the promise of docs/internals/server.md in simulated time:
 * - After the faults, all replicas hear each other within 5 s, and every client is answered within 15 s.
 * - A false alarm, such as a busy replica or a name that leads to the wrong one, replaces no healthy connection.
 */
import { CloseCause } from "../../../src/bus/causes.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { Completion } from "../../../src/io/io.ts";
import { fail, second } from "../backup/loop.ts";
import { lastingHost } from "../socket-state.ts";
import { portOf } from "../sockets.ts";
import { logarithmicRange } from "../streams.ts";
import { anyOf } from "../workload/mix.ts";
import { Workload } from "../workload/workload.ts";
import { createCluster } from "./commands.ts";
import { LibraryClient } from "./library-client.ts";
import type { Machine } from "./machine.ts";
import { machinesMax, type Site } from "./site.ts";

const replicasWithinUs = 5 * second;
const clientsWithinUs = 15 * second;
const rounds = 8;

/** The ends of machines that are none of ours. */
const strangers = { mute: machinesMax - 1, closing: machinesMax - 2, refusing: machinesMax - 3 };

export class Networks {
  private readonly random: Prng;
  private readonly clients: LibraryClient[] = [];
  /** The end that has each address. Packets to any other address vanish. */
  private readonly routes = new Map<string, number>();
  /** By replica: its address, and other addresses of its name that never work. */
  private readonly addresses: string[] = [];
  private readonly deadAddresses: string[][] = [];
  private addressCount = 0;

  constructor(private readonly site: Site) {
    this.random = site.world.random("networks");
  }

  async run(): Promise<void> {
    const { site, random } = this;
    await this.begin();
    for (let round = 0; round < rounds; round += 1) {
      const faults = [this.move, this.swap, this.partition, this.forget, this.sickenNames];
      for (let left = random.range(1, 3); left > 0; left -= 1) {
        anyOf(random, faults).call(this);
        await this.sleep(logarithmicRange(random, second / 10, 2 * second));
      }
      if (random.chance(0.5)) this.bootAll();
      await this.sleep(logarithmicRange(random, second / 10, 40 * second));
      if (!this.lastAnswersAreRight) site.nameService.cure();
      await this.heal();
      site.nameService.cure();
      if (random.chance(0.4)) await this.falseAlarm();
    }
  }

  private async begin(): Promise<void> {
    const { site, random } = this;
    site.judge.counts.add("seeds of names");
    site.sockets.route = (host) => {
      const end = this.routes.get(host);
      return end === undefined ? null : { end, port: portOf(end) };
    };
    this.startStranger(strangers.mute, false);
    this.startStranger(strangers.closing, true);
    await createCluster(site);
    for (const { index, end } of site.members) {
      this.addresses[index] = this.newAddress(end);
      this.deadAddresses[index] = Array.from({ length: anyOf(random, [0, 0, 1, 3]) }, () =>
        this.newAddress(anyOf(random, [null, null, strangers.refusing, strangers.closing])),
      );
    }
    this.correctNames();
    const workload = new Workload(
      random,
      { accounts: 12, eventsMax: 3 },
      site.judge.history.ledger,
    );
    for (const end of [machinesMax, machinesMax + 1]) {
      this.clients.push(new LibraryClient(site, end, workload, random));
      site.canary?.installSession?.(this.clients.at(-1)!.session);
    }
    await this.heal();
  }

  private startStranger(end: number, closes: boolean): void {
    const { sockets } = this.site.sockets.open(lastingHost(end));
    const { listener } = sockets.listen("", portOf(end));
    const accept = new Completion(({ result }) => {
      if (closes) sockets.closeSocket(new Completion(() => {}), result);
      sockets.accept(accept, listener);
    });
    sockets.accept(accept, listener);
  }

  private newAddress(end: number | null): string {
    this.addressCount += 1;
    const address = `fd00::${this.addressCount}`;
    if (end !== null) this.routes.set(address, end);
    return address;
  }

  // ── Faults ───────────────────────────────────────────────────────────────────────────────────

  /** A machine will return at a new address. Its name keeps the old one, which may go to a stranger, or has none. */
  private move(): void {
    const { site, random } = this;
    const machine = anyOf(random, site.members);
    const old = this.addresses[machine.index]!;
    const heir = anyOf(random, [null, null, ...Object.values(strangers)]);
    site.world.countFault("address-change", `${machine.name}, whose address goes to ${heir}`);
    this.takeDown(machine);
    if (heir === null) this.routes.delete(old);
    else this.routes.set(old, heir);
    this.addresses[machine.index] = this.newAddress(machine.end);
    if (random.chance(0.3)) site.nameService.records.delete(site.hosts[machine.index]!.host);
  }

  private swap(): void {
    const { addresses } = this;
    const [a, b] = this.twoMembers();
    this.site.world.countFault("address-swap", `${a.name} and ${b.name}`);
    [addresses[a.index], addresses[b.index]] = [addresses[b.index]!, addresses[a.index]!];
    for (const machine of [a, b]) {
      this.takeDown(machine);
      this.routes.set(addresses[machine.index]!, machine.end);
    }
  }

  private takeDown(machine: Machine): void {
    const vanishes = this.random.chance(0.7);
    if (vanishes) this.site.sockets.forget(machine.end);
    this.site.stop(machine, vanishes);
  }

  /** Any links, also those of clients, and also in one direction. */
  private partition(): void {
    const { site, random } = this;
    const share = anyOf(random, [0.2, 0.5, 1]);
    site.world.countFault("partition", `${100 * share} % of the links`);
    for (const from of this.ends)
      for (const to of this.ends) if (random.chance(share)) site.network.cutLink(from, to);
  }

  /** A firewall loses its state. */
  private forget(): void {
    const { site, random } = this;
    const ends = random.chance(0.3) ? this.ends : [anyOf(random, this.ends)];
    site.world.countFault("silent-links", `of ${ends.join(" ")}`);
    for (const end of ends) site.sockets.forget(end);
  }

  private sickenNames(): void {
    const sickness = anyOf(this.random, ["slow", "down", "forgetful"] as const);
    this.site.world.countFault("name-servers", sickness);
    this.site.nameService.sicken(sickness);
  }

  // ── Checks ───────────────────────────────────────────────────────────────────────────────────

  private async heal(): Promise<void> {
    const { site } = this;
    const { members, queue, world } = site;
    site.network.restoreLinks();
    this.correctNames();
    this.bootAll();
    world.note("!", "healed");
    const sinceUs = queue.nowUs;
    await this.within(sinceUs, replicasWithinUs, () =>
      members.flatMap((machine) =>
        members
          .filter((peer) => peer !== machine && (machine.heardUs[peer.index] ?? 0) <= sinceUs)
          .map((peer) => `${machine.name} has not heard ${peer.name}`),
      ),
    );
    await this.within(sinceUs, clientsWithinUs, () =>
      this.clients
        .filter(({ answeredUs }) => answeredUs <= sinceUs)
        .map(({ end, session }) => `client ${end} has no answer (${session.trouble})`),
    );
    site.judge.counts.add("networks healed in time");
  }

  private async within(sinceUs: number, limitUs: number, faults: () => string[]): Promise<void> {
    const { queue, world } = this.site;
    for (let [fault] = faults(); fault !== undefined; [fault] = faults()) {
      if (queue.nowUs - sinceUs >= limitUs)
        fail(`${fault}, ${limitUs / second} s after the network has healed`);
      await this.sleep(second / 20);
    }
    world.note("seed", "in time", `${queue.nowUs - sinceUs} of ${limitUs} us`);
  }

  private async falseAlarm(): Promise<void> {
    const { site, random } = this;
    await this.sleep(3 * second);
    const [one, other] = this.twoMembers();
    const lastsUs = random.range(2 * second, 8 * second);
    if (random.chance(0.5)) {
      site.world.countFault("pause", `${one.name} for ${lastsUs} us`);
      one.pause(lastsUs);
    } else {
      site.world.countFault("wrong-name", `that of ${one.name} leads to ${other.name}`);
      site.stop(one, false);
      site.nameService.records.set(site.hosts[one.index]!.host, [this.addresses[other.index]!]);
    }
    const before = this.links();
    const replaced = (): number => other.messageBus?.counters.closes[CloseCause.replaced] ?? 0;
    const replacedBefore = replaced();
    await this.sleep(lastsUs + second);
    for (const [link, connection] of this.links()) {
      if ((before.get(link) ?? connection) !== connection)
        fail(`the healthy connection of ${link} was replaced`);
    }
    // A client learns where a name leads from a ping, which displaces its right connection once.
    if (replaced() - replacedBefore > 6 * this.clients.length)
      fail(`the connections of clients at ${other.name} keep displacing each other`);
    site.judge.counts.add("false alarms");
    await this.heal();
  }

  /** The connection between each two processes. A state sync ends a process. */
  private links(): Map<string, string> {
    const { running } = this.site;
    const links = new Map<string, string>();
    for (const from of running) {
      for (const to of running) {
        const connection = from.messageBus?.connectionTo(to.index);
        if (!connection) continue;
        const link = `${from.name} (start ${from.starts}) to ${to.name} (start ${to.starts})`;
        links.set(link, `${connection.index}.${connection.generation}`);
      }
    }
    return links;
  }

  private correctNames(): void {
    const { hosts, nameService } = this.site;
    for (const [index, { host }] of hosts.entries())
      nameService.records.set(host, [...this.deadAddresses[index]!, this.addresses[index]!]);
  }

  private bootAll(): void {
    for (const machine of this.site.members) if (!machine.enabled) this.site.boot(machine);
  }

  /** Whether every process has heard the present address of each replica that it dials, and so needs no name server. */
  private get lastAnswersAreRight(): boolean {
    const { hosts, members } = this.site;
    return hosts.every(
      ({ host, machine }, index) =>
        machine.enabled &&
        [...members.slice(0, index), ...this.clients].every(({ names }) =>
          names!.of(host).hosts.includes(this.addresses[index]!),
        ),
    );
  }

  private get ends(): number[] {
    return [...this.site.members, ...this.clients].map(({ end }) => end);
  }

  private twoMembers(): [Machine, Machine] {
    const { members } = this.site;
    const [one] = members.splice(this.random.below(members.length), 1);
    return [one!, anyOf(this.random, members)];
  }

  private sleep(delayUs: number): Promise<void> {
    return this.site.world.loop.sleep(delayUs);
  }
}
