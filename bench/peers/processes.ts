/** Child processes and folders that do not outlive the benchmark, however it ends. */
import { type ChildProcess, type SpawnOptions, spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { basename, join } from "node:path";

const textCharsMax = 16 * 1024;
/** Only for a server that hangs. */
const startLimitMs = 300_000;

const running = new Map<ChildProcess, NodeJS.Signals>();
const folders = new Set<string>();

/** Kills what still runs, and removes the folders. */
export function cleanUp(): void {
  for (const [child, signal] of running) child.kill(signal);
  for (const folder of folders) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  folders.clear();
}

process.on("exit", cleanUp);
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

export function temporaryFolder(parent: string): string {
  const folder = mkdtempSync(join(parent, "pacioli-peers-"));
  folders.add(folder);
  return folder;
}

export class Program {
  /** The end of what it printed, on both streams. */
  text = "";
  private readonly child: ChildProcess;
  private readonly ended: Promise<number | string>;
  private onText: () => void = () => {};

  /** @param killSignal - Ends it at once, together with its own children. */
  constructor(
    private readonly command: readonly string[],
    options: SpawnOptions = {},
    killSignal: NodeJS.Signals = "SIGKILL",
  ) {
    // scripts/bench.mjs names this build's addon, which another build must not load.
    const { PACIOLI_ADDON_PATH: _addon, ...env } = process.env;
    const child = spawn(command[0]!, command.slice(1), {
      env,
      ...options,
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.child = child;
    running.set(child, killSignal);
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.setEncoding("utf8").on("data", (some: string) => {
        this.text = (this.text + some).slice(-textCharsMax);
        this.onText();
      });
    }
    this.ended = new Promise<number | string>((resolve) => {
      child.on("error", (error) => resolve(error.message));
      child.on("close", (code, signal) => resolve(code ?? signal!));
    }).finally(() => running.delete(child));
  }

  get pid(): number | undefined {
    return this.child.pid;
  }

  /** Waits for its end. @returns What it printed. @throws Unless it succeeded. */
  async output(): Promise<string> {
    const status = await this.ended;
    if (status !== 0) throw this.failure(`ended with ${status}`);
    return this.text;
  }

  /** Waits until it has printed this. */
  printed(words: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(this.failure("did not start")), startLimitMs).unref();
      this.onText = () => {
        if (!this.text.includes(words)) return;
        this.onText = () => {};
        clearTimeout(timer);
        resolve();
      };
      void this.ended.then((status) => reject(this.failure(`ended with ${status}`)));
    });
  }

  /** Rejects when it ends. Clients would wait for a crashed server forever. */
  async crash(): Promise<never> {
    throw this.failure(`ended with ${await this.ended}`);
  }

  /** Sends a signal that it survives. */
  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    this.child.kill(signal);
    const status = await this.ended;
    if (status !== 0 && status !== signal) throw this.failure(`ended with ${status}`);
  }

  private failure(what: string): Error {
    const name = this.command.map((word) => basename(word)).join(" ");
    return new Error(`'${name}' ${what}:\n${this.text}`);
  }
}
