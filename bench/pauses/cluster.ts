/**
 * Three replicas with production files. The files last for the whole benchmark, because formatting takes longer than a
 * trial. The processes are replaced as a trial needs it.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { mainScript } from "../../src/cli/paths.ts";
import { Prng } from "../../src/core/prng.ts";
import { askCluster } from "../../src/tools/status/cluster-status.ts";
import type { StatusReport } from "../../src/wire/status-message.ts";
import { freePorts } from "../../test/support/ports.ts";
import { FaultyNetwork } from "../../test/support/processes/faulty-network.ts";
import { slowableDisk } from "../../test/support/processes/sickness.ts";
import { Program, temporaryFolder } from "../peers/processes.ts";

export const replicas = [0, 1, 2];

/** What a fault needs. The others run without it, because proxies and the portable backend cost time. */
export type Equipment = "nothing" | "slowable disks" | "faulty links";

const pollMs = 100;

export const pacioli = (...words: string[]): Promise<string> =>
  new Program([process.execPath, mainScript, ...words]).output();

export class Cluster {
  readonly programs: Program[] = [];
  private readonly stopped = new WeakSet<Program>();
  /** Those that have run since `beginLog`. */
  private logged: { readonly replica: number; readonly program: Program }[] = [];
  private logBegan = "";
  private equipment: Equipment | null = null;

  private constructor(
    readonly files: readonly string[],
    readonly ports: readonly number[],
    readonly network: FaultyNetwork,
  ) {}

  static async format(): Promise<Cluster> {
    const folder = temporaryFolder(tmpdir());
    const files = replicas.map((replica) => join(folder, `${replica}.pacioli`));
    for (const [replica, file] of files.entries()) {
      await pacioli("format", "--cluster=0", `--replica=${replica}`, "--replica-count=3", file);
    }
    const ports = await freePorts(replicas.length);
    return new Cluster(files, ports, await FaultyNetwork.open(ports, new Prng(42)));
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
    const slowable = this.equipment === "slowable disks";
    const linked = this.equipment === "faulty links";
    const program = new Program(
      [
        process.execPath,
        ...(slowable ? [slowableDisk.nodeOption] : []),
        mainScript,
        "start",
        `--addresses=${linked ? this.network.addressesOf(replica) : this.ports}`,
        ...(slowable ? [slowableDisk.startOption] : []),
        this.files[replica]!,
      ],
      // So that a slow disk takes many calls at once, as it does through io_uring.
      slowable ? { env: { ...process.env, UV_THREADPOOL_SIZE: "64" } } : {},
    );
    this.programs[replica] = program;
    this.logged.push({ replica, program });
    // The unhandled rejection ends the benchmark.
    void program.crash().catch((error: unknown) => {
      if (!this.stopped.has(program)) throw error;
    });
  }

  stop(replica: number, signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    this.stopped.add(this.programs[replica]!);
    return this.programs[replica]!.stop(signal);
  }

  async ask(): Promise<StatusReport[]> {
    const addresses = this.ports.map((port) => ({ host: "127.0.0.1", port }));
    return (await askCluster(addresses, 0n)).flatMap(({ report }) => report ?? []);
  }

  /** Waits until all report this condition in one view, and returns its primary. */
  async untilAll(wanted: StatusReport["condition"]): Promise<number> {
    for (; ; await sleep(pollMs)) {
      const reports = await this.ask();
      const view = reports[0]?.view ?? 0;
      const agreeing = reports.filter((each) => each.condition === wanted && each.view === view);
      if (agreeing.length === replicas.length) return view % replicas.length;
    }
  }

  untilReady(): Promise<number> {
    return this.untilAll("ready");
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
