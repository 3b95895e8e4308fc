/**
 * The machines of one seed, their service managers, and the network between them: the real bus over byte streams.
 * Any number of machines may have a file of one replica. The operator's list names one of them for each.
 */
import type { Message } from "../../../src/bus/message-pool.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { assert } from "../../../src/core/assert.ts";
import type { Prng } from "../../../src/core/prng.ts";
import type { ComposeOptions } from "../../../src/server/compose.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { fail, second } from "../backup/loop.ts";
import type { World } from "../backup/world.ts";
import type { MachineCanary } from "../canaries/machines.ts";
import type { Callbacks, EventQueue } from "../event-queue.ts";
import { thisRelease } from "../levels/release.ts";
import { Network } from "../network.ts";
import type { PlaceOwner } from "../place.ts";
import { endOf, portOf, Sockets } from "../sockets.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import type { FileRecord } from "./file-record.ts";
import { Judge } from "./judge.ts";
import { type HostName, Machine } from "./machine.ts";
import { NameService } from "./name-service.ts";

/** The ends of the network from here on are clients. */
export const machinesMax = 64;
/** One more works on a second cluster. */
export const clientCount = 3;

/** A service manager gives up after so many failed starts in a row, until its machine boots again. */
const failuresMax = 3;

export class Site implements PlaceOwner {
  readonly queue: EventQueue;
  readonly callbacks: Callbacks;
  readonly network: Network;
  readonly sockets: Sockets;
  readonly nameService: NameService;
  readonly replicaTotal: number;
  readonly judge: Judge;
  readonly fail = fail;
  /** By address. */
  readonly machines: Machine[] = [];
  /** The operator's current `--addresses`. */
  hosts: readonly HostName[] = [];
  /** The `--level-max` of every start. */
  levelMax: number | undefined;
  linksChangedUs = 0;
  /** Each keeps its machines from all others, also from later ones. */
  private readonly partitions = new Set<ReadonlySet<Machine>>();
  private readonly random: Prng;
  private generations = 0;

  constructor(
    readonly world: World,
    readonly canary: MachineCanary | undefined,
  ) {
    this.queue = world.loop.queue;
    this.callbacks = world.loop.callbacks;
    this.replicaTotal = world.format.replicaCount;
    this.random = world.random("services");
    const random = world.random("network");
    const delayMinUs = logarithmicRange(random, 50, 5000);
    const faultless = { loss: 0, duplication: 0, reordering: 0, corruption: 0, linkMessagesMax: 0 };
    const links = { ...faultless, delayMinUs, delayMeanUs: delayMinUs };
    this.network = new Network(this.queue, random, links, [], machinesMax + clientCount + 1);
    this.sockets = new Sockets(this.queue, this.network, random);
    // A name keeps its port, whichever machine it leads to.
    this.sockets.route = (host) => ({ end: endOf(host), port: portOf(endOf(host)) });
    this.nameService = new NameService(this.callbacks, world.random("names"));
    this.judge = new Judge(this);
  }

  /** The machines that the operator's list names. */
  get members(): Machine[] {
    return this.hosts.map(({ machine }) => machine);
  }

  get running(): Machine[] {
    return this.machines.filter(({ isDown }) => !isDown);
  }

  /** For each run of `recover`. */
  nextGeneration(): number {
    this.generations += 1;
    return this.generations;
  }

  /** Its disk is empty, and its service is off. */
  add(file: FileRecord): Machine {
    assert(this.machines.length < machinesMax, "every machine has an address");
    const machine = new Machine(this, this.machines.length, file);
    this.machines.push(machine);
    this.judge.watchDisk(machine);
    return machine;
  }

  end(): void {
    for (const machine of this.machines) {
      if (!machine.isDown) machine.crash(false);
      machine.disk.discard();
    }
  }

  // ── Services ─────────────────────────────────────────────────────────────────────────────────

  boot(machine: Machine): void {
    machine.enabled = true;
    machine.failures = 0;
    if (!machine.isDown) return;
    machine.clock.reboot(this.random.below(60 * second));
    this.start(machine);
  }

  /** It stays down until `boot`. */
  stop(machine: Machine, power: boolean): void {
    machine.enabled = false;
    this.world.note(machine.name, power ? "switched off" : "stopped");
    if (!machine.isDown) machine.crash(power);
  }

  crash(machine: Machine, power: boolean, downUs: number): void {
    if (machine.isDown) return;
    machine.crash(power);
    const { generation } = machine;
    this.callbacks.after(downUs, () => {
      if (machine.generation === generation && machine.enabled && machine.isDown)
        this.start(machine);
    });
  }

  exit(machine: Machine, text: string): void {
    this.world.note(machine.name, "gave up", text);
    machine.lastWords = text;
    machine.failures += 1;
    if (machine.failures >= failuresMax) machine.enabled = false;
    this.crash(machine, this.random.chance(0.2), exponential(this.random, second));
  }

  private start(machine: Machine): void {
    const composeReplica = (options: ComposeOptions): ReplicaParts =>
      thisRelease.composeReplica({
        ...options,
        createBus: (...given) => this.judge.watchBus(machine, options.createBus(...given)),
        onCommitted: (prepare) => this.judge.onExecuted(machine, prepare),
      });
    const release = { ...thisRelease, composeReplica };
    machine.launch = { release, levelMax: this.levelMax, changedPagesMax: undefined };
    this.world.note(machine.name, "start", machine.hasNewAddress ? "--new-address" : "");
    this.judge.onStart(machine);
    machine.start();
  }

  // ── The network ──────────────────────────────────────────────────────────────────────────────

  /** Clients still reach both sides. @returns A function that ends this partition. */
  cutOff(machines: readonly Machine[]): () => void {
    const side = new Set(machines);
    const names = machines.map(({ name }) => name).join(" ");
    this.world.note("!", "cut off", names);
    this.partitions.add(side);
    this.cutLinks();
    return () => {
      if (!this.partitions.delete(side)) return;
      this.world.note("!", "reachable", names);
      this.cutLinks();
    };
  }

  private cutLinks(): void {
    this.linksChangedUs = this.queue.nowUs;
    this.network.restoreLinks();
    for (const side of this.partitions) {
      for (let other = 0; other < machinesMax; other += 1) {
        if (side.has(this.machines[other]!)) continue;
        for (const { end } of side) {
          this.network.cutLink(end, other);
          this.network.cutLink(other, end);
        }
      }
    }
  }

  // ── What places tell ─────────────────────────────────────────────────────────────────────────

  onComposed(machine: Machine, parts: ReplicaParts): void {
    this.judge.onComposed(machine, parts);
    this.canary?.install(parts);
    this.canary?.installMachine?.(machine);
  }

  onOpened(machine: Machine): void {
    this.judge.onOpened(machine);
  }

  onDelivered(machine: Machine, message: Message): void {
    this.judge.onDelivered(machine, message);
    if (message.command === Command.ping || message.command === Command.pong)
      machine.heardUs[message.bytes[frame.at.replica]!] = this.queue.nowUs;
  }

  onMoved(machine: Machine): void {
    this.soon(machine, () => this.crash(machine, false, 1000));
  }

  onFatal(machine: Machine, text: string): void {
    this.judge.onStopped(machine, text);
    this.soon(machine, () => this.exit(machine, text));
  }

  private soon(machine: Machine, action: () => void): void {
    const { generation } = machine;
    this.callbacks.after(0, () => {
      if (machine.generation === generation) action();
    });
  }

  note(machine: Machine, event: string, detail: string): void {
    this.world.note(machine.name, event, detail);
  }

  onBusLog(): void {}
}
