/**
 * Three replicas with production files. The files last for the whole benchmark, because formatting takes longer than a
 * trial. The processes are replaced as a trial needs it.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { mainScript } from "../../src/cli/paths.ts";
import { Prng } from "../../src/core/prng.ts";
import { askCluster } from "../../src/tools/status/cluster-status.ts";
import type { StatusReport } from "../../src/wire/status-message.ts";
import { FaultyNetwork } from "../../test/support/processes/faulty-network.ts";
import { slowableDisk } from "../../test/support/processes/sickness.ts";
import { Launcher } from "../cluster/launcher.ts";
import { Program } from "../peers/processes.ts";

export const replicas = [0, 1, 2];

/** What a fault needs. The others run without it, because proxies and the portable backend cost time. */
export type Equipment = "nothing" | "slowable disks" | "faulty links";

const pollMs = 100;

export const pacioli = (...words: string[]): Promise<string> =>
  new Program([process.execPath, mainScript, ...words]).output();

export class Cluster {
  readonly programs: readonly Program[];
  readonly files: readonly string[];
  readonly ports: readonly number[];
  /** Those that have run since `beginLog`. */
  private logged: { readonly replica: number; readonly program: Program }[] = [];
  private logBegan = "";
  private equipment: Equipment | null = null;

  private constructor(
    private readonly launcher: Launcher,
    readonly network: FaultyNetwork,
  ) {
    this.programs = launcher.programs;
    this.files = launcher.files;
    this.ports = launcher.ports;
  }

  static async format(): Promise<Cluster> {
    const launcher = await Launcher.format([process.execPath, mainScript], replicas.length);
    return new Cluster(launcher, await FaultyNetwork.open(launcher.ports, new Prng(42)));
  }

  /** A replica that was slow rests for 30 s or more, which would change the next trial. A new process does not. */
  async prepare(equipment: Equipment): Promise<void> {
    const isSame = equipment === this.equipment;
    const ailing = isSame ? (await this.ask()).filter(({ ailment }) => ailment) : [];
    const replaced = isSame ? ailing.map(({ replica }) => replica) : replicas;
    if (this.equipment !== null) await Promise.all(replaced.map((each) => this.stop(each)));
    this.equipment = equipment;
    for (const replica of replaced) this.start(replica);
    await this.untilReady();
    // On a busy machine, the start itself may have been slow.
    while ((await this.ask()).some(({ ailment }) => ailment)) await sleep(pollMs);
  }

  start(replica: number): void {
    const { equipment } = this;
    const program = this.launcher.start(replica, {
      ...(equipment === "faulty links" && { addresses: this.network.addressesOf(replica) }),
      ...(equipment === "slowable disks" && {
        words: [slowableDisk.startOption],
        disk: slowableDisk,
      }),
    });
    this.logged.push({ replica, program });
  }

  stop(replica: number, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    return this.launcher.stop(replica, signal);
  }

  async ask(): Promise<StatusReport[]> {
    const addresses = this.ports.map((port) => ({ host: "127.0.0.1", port }));
    return (await askCluster(addresses, 0n)).flatMap(({ report }) => report ?? []);
  }

  /** Waits until all are ready in one view, and returns its primary. */
  async untilReady(): Promise<number> {
    for (; ; await sleep(pollMs)) {
      const reports = await this.ask();
      const view = reports[0]?.view ?? 0;
      const agreeing = reports.filter((each) => each.condition === "ready" && each.view === view);
      if (agreeing.length === replicas.length) return view % replicas.length;
    }
  }

  /** Writes wait as soon as two replicas lack room, so the third may never use up its own. */
  async untilWritesWait(): Promise<void> {
    while ((await this.ask()).filter(({ condition }) => condition === "disk_full").length < 2)
      await sleep(pollMs);
  }

  beginLog(): void {
    this.logged = this.programs.map((program, replica) => ({ replica, program }));
    this.logBegan = new Date().toISOString();
  }

  /** The lines of all replicas since `beginLog`. Each begins with its time. */
  get log(): string[] {
    return this.logged.flatMap(({ replica, program }) =>
      program.text
        .split("\n")
        .filter((line) => /^\d{4}-/.test(line) && line >= this.logBegan)
        .map((line) => line.replace(" ", ` ${replica}: `)),
    );
  }

  /** Since `beginLog`. A handover may skip views, so their numbers would count too many. */
  get viewChanges(): number {
    return new Set(this.log.flatMap((line) => /from view \d+ to (\d+)/.exec(line)?.[1] ?? [])).size;
  }
}
