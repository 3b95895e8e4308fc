/**
 * Formats, starts and stops the replicas of a temporary cluster through its command line, which every release of Pacioli
 * shares with TigerBeetle.
 *
 * Invariants:
 * - Files and ports last as long as the launcher. Processes may be replaced.
 * - A server that ends without `stop` rejects `crashed`, because its clients would wait forever. Unless the owner
 *   handles that, it ends the benchmark.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { processUsage } from "../../src/tools/benchmark/process-usage.ts";
import { freePorts } from "../../test/support/ports.ts";
import { Program, temporaryFolder } from "../peers/processes.ts";

/** Of a built checkout or an unpacked release. */
export const commandOf = (build: string): string[] => [
  process.execPath,
  join(build, "scripts", "pacioli.mjs"),
];

export interface StartOptions {
  /** For a replica that reaches the others through proxies. */
  readonly addresses?: string | readonly (number | string)[] | undefined;
  /** Options of `start`. */
  readonly words?: readonly string[];
  /** A slow or simulated disk: the option of Node.js that loads it, and its environment variables. */
  readonly disk?: { readonly nodeOption: string; readonly variables?: NodeJS.ProcessEnv };
}

export class Launcher {
  /** The latest process of each replica. */
  readonly programs: Program[] = [];
  readonly crashed: Promise<never>;
  private onCrash!: (error: unknown) => void;
  private readonly stopped = new WeakSet<Program>();

  private constructor(
    private readonly command: readonly string[],
    readonly files: readonly string[],
    readonly ports: readonly number[],
  ) {
    this.crashed = new Promise((_, reject) => {
      this.onCrash = reject;
    });
  }

  /** @param command - The program, and its arguments before `format` or `start`. */
  static async format(
    command: readonly string[],
    count: number,
    parent = tmpdir(),
  ): Promise<Launcher> {
    const folder = temporaryFolder(parent);
    const files = Array.from({ length: count }, (_, replica) => join(folder, `replica-${replica}`));
    const format = [...command, "format", "--cluster=0", `--replica-count=${count}`];
    await Promise.all(
      files.map((file, at) => new Program([...format, `--replica=${at}`, file]).output()),
    );
    return new Launcher(command, files, await freePorts(count));
  }

  /** Starts a replica that is not running. */
  start(replica: number, { addresses = this.ports, words = [], disk }: StartOptions = {}): Program {
    const start = ["start", `--addresses=${addresses}`, ...words, this.files[replica]!];
    const env = disk && {
      ...process.env,
      ...disk.variables,
      NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} ${JSON.stringify(disk.nodeOption)}`,
      // So that the disk gets many calls at once, as it would through io_uring.
      UV_THREADPOOL_SIZE: "64",
    };
    const program = new Program([...this.command, ...start], env && { env });
    this.programs[replica] = program;
    void program.crash().catch((error: unknown) => {
      if (!this.stopped.has(program)) this.onCrash(error);
    });
    return program;
  }

  /** Resolves when all listen. They may not have replayed their journals or chosen a primary by then. */
  async startAll(optionsOf: (replica: number) => StartOptions): Promise<void> {
    await Promise.all(
      this.files.map((_, at) => this.start(at, optionsOf(at)).printed("listening on")),
    );
  }

  stop(replica: number, signal: NodeJS.Signals): Promise<void> {
    const program = this.programs[replica]!;
    this.stopped.add(program);
    return program.stop(signal);
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.programs.map((_, replica) => this.stop(replica, "SIGTERM")));
  }

  /** Of the running replicas together. NaN where the system does not tell. */
  get cpuS(): number {
    return this.programs.reduce(
      (sum, { pid }) => sum + (processUsage(pid!)?.cpuS ?? Number.NaN),
      0,
    );
  }
}
