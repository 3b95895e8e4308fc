/**
 * Runs a whole cluster on this machine, for experiments, until a signal stops it. Each replica is a child process whose
 * output lines are prefixed with its index. Killing one replica leaves the others running, so that users can watch the
 * cluster handle it.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Readable } from "node:stream";
import type { Terminal } from "../formats/terminal/terminal.ts";
import { askToStop, childServerOptions } from "../service/child-server.ts";
import { projectRoot } from "../service/project-root.ts";
import { leftOutText } from "../service/server-output.ts";
import { endBy, startedByClusterVariable, watchForStop } from "../service/stop-signals.ts";
import { CommandError } from "./command-error.ts";
import { mainScript, npm, quoted } from "./paths.ts";
import { shortageText } from "./shortage.ts";

/** Replicas that have not stopped after this time are killed. Milliseconds. */
const stopLimitMs = 30_000;

interface LocalClusterOptions {
  /** Data files, by index. */
  readonly files: readonly string[];
  /** As `--addresses` takes them. */
  readonly addresses: string;
  /** More options of `start`. */
  readonly startOptions: readonly string[];
  /** Options that differ between replicas, by index. */
  readonly ownOptions?: readonly (readonly string[])[];
}

type Child = ChildProcessByStdio<null, Readable, Readable>;

class LocalCluster {
  private readonly children: (Child | null)[] = [];
  private listening = 0;
  private stopping = false;
  private failure: string | null = null;
  private stopTimer: NodeJS.Timeout | undefined;
  private readonly endWatch: () => void;

  constructor(
    private readonly options: LocalClusterOptions,
    private readonly terminal: Terminal,
    private readonly onListening: () => void,
    private readonly onEnded: (failure: string | null) => void,
  ) {
    terminal.beginServing?.((count) => `${leftOutText(count)}\n`);
    try {
      for (const [replica, file] of options.files.entries()) {
        this.children.push(this.start(file, replica));
      }
    } catch (error) {
      this.kill(); // If one replica cannot be spawned, stop the others.
      throw error;
    }
    this.endWatch = watchForStop({
      stop: (text) => {
        terminal.error(`${text}\n`);
        this.stop();
      },
      abort: (signal) => {
        this.kill();
        endBy(signal);
      },
    });
  }

  private optionsOf(replica: number): string[] {
    const { addresses, startOptions, ownOptions } = this.options;
    const own = ownOptions?.[replica] ?? [];
    return [`--addresses=${addresses}`, "--development", ...startOptions, ...own];
  }

  private start(file: string, replica: number): Child {
    const args = ["start", ...this.optionsOf(replica), file];
    const options = childServerOptions();
    const child = spawn(process.execPath, [mainScript, ...args], {
      ...options,
      // In its own process group: the terminal's Ctrl-C reaches only this process, which passes it on.
      detached: true,
      env: { ...options.env, [startedByClusterVariable]: "1" },
    }) as Child;
    let listened = false;
    child.on("error", (error) => {
      const why = shortageText(error) ?? `${error.message}.`;
      this.failure ??= `replica ${replica} did not start: ${why}`;
      this.onEnd(replica, listened, "");
    });
    // A failed spawn has no pipes, whatever the types say.
    if (child.pid === undefined) return child;
    prefixLines(child.stdout, (line) => {
      if (!listened && line.startsWith("listening on ")) {
        listened = true;
        this.listening += 1;
      }
      this.terminal.out(`${replica} | ${line}\n`);
      if (listened && this.listening === this.children.length) {
        this.listening += 1; // Report only once.
        this.onListening();
      }
    });
    prefixLines(child.stderr, (line) => this.terminal.error(`${replica} | ${line}\n`));
    child.on("close", (code, signal) => {
      this.onEnd(replica, listened, code === 0 ? "" : ` (${signal ?? `exit code ${code}`})`);
    });
    return child;
  }

  /** @param how - "" after a clean stop; otherwise the cause in parentheses, with a leading space. */
  private onEnd(replica: number, listened: boolean, how: string): void {
    if (this.children[replica] === null) return;
    this.children[replica] = null;
    if (!this.stopping) {
      if (listened) this.tellEnd(replica, how);
      else this.fail(`replica ${replica} did not start${how}; see its output above.`);
    } else if (how !== "") {
      this.failure ??= `replica ${replica} did not stop cleanly${how}.`;
    }
    if (this.children.some((child) => child !== null)) return;
    if (!this.stopping) this.failure ??= "every replica has exited.";
    clearTimeout(this.stopTimer);
    this.endWatch();
    this.onEnded(this.failure);
  }

  /** Reports that a replica has exited, and how to restart it. The others keep running. */
  private tellEnd(replica: number, how: string): void {
    const given = this.optionsOf(replica).join(" ");
    this.terminal.error(
      `replica ${replica} has exited${how}; to start it again, in another terminal in '${projectRoot}':\n` +
        `  ${npm} run --silent pacioli -- start ${given} ${quoted(this.options.files[replica]!)}\n`,
    );
  }

  private fail(text: string): void {
    this.failure ??= text;
    this.stop();
  }

  private stop(): void {
    if (this.stopping) return;
    this.stopping = true;
    for (const child of this.children) if (child !== null) askToStop(child);
    this.stopTimer = setTimeout(() => this.kill(), stopLimitMs);
  }

  private kill(): void {
    for (const child of this.children) child?.kill("SIGKILL");
  }
}

/** Calls back once per line. The last line may lack a line ending. */
function prefixLines(stream: Readable, onLine: (line: string) => void): void {
  let rest = "";
  stream.setEncoding("utf8");
  stream.on("data", (chunk: string) => {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop()!;
    for (const line of lines) onLine(line);
  });
  stream.on("end", () => {
    if (rest !== "") onLine(rest);
  });
}

/**
 * Resolves with the exit code once every replica has stopped.
 *
 * @param onListening - Called once every replica listens.
 * @throws {CommandError} when a replica did not start or stop as it should.
 */
export function runLocalCluster(
  options: LocalClusterOptions,
  terminal: Terminal,
  onListening: () => void,
): Promise<number> {
  return new Promise((resolve, reject) => {
    new LocalCluster(options, terminal, onListening, (failure) => {
      if (failure === null) resolve(0);
      else reject(new CommandError(failure));
    });
  });
}
