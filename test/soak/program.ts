/** The processes of a soak. Each appends to a log file, and one that ends unasked fails the soak. */
import { type ChildProcess, spawn } from "node:child_process";
import { appendFileSync, cpSync, existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { projectRoot } from "../../src/service/project-root.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { killAtCleanUp, temporaryFolder } from "../support/processes/server.ts";
import { slowableDisk } from "../support/processes/sickness.ts";
import type { Watch } from "./watch.ts";

const here = join(projectRoot, "test", "soak");

/** The commands that run `pacioli`. */
export interface Commands {
  readonly current: readonly string[];
  /** Of the last release. */
  readonly released: readonly string[];
}

/** Copies the build, so that the clone may be built again during a run. @param bug - One of planted.mjs. */
export function installCommands(bug: string | undefined): Commands {
  const copy = temporaryFolder(join(projectRoot, "build"));
  for (const part of ["package.json", "dist", "build/pacioli.node"]) {
    const from = join(projectRoot, part);
    if (existsSync(from)) cpSync(from, join(copy, part), { recursive: true });
  }
  const dist = join(copy, "dist");
  const node = [process.execPath, "--require", join(here, "preload.cjs"), slowableDisk.nodeOption];
  const main = bug ? [join(here, "planted.mjs"), dist, bug] : [join(dist, "command", "main.js")];
  return { current: [...node, ...main], released: [...node, releasedMain(lastRelease)] };
}

export interface Listeners {
  /** Takes the output, which is then neither kept nor logged. */
  readonly onStdout?: (text: string) => void;
  /** Gives the process a channel for `send`. */
  readonly onMessage?: (message: never) => void;
}

export class Program {
  stdout = "";
  private lastWords = "";
  private endExpected = false;
  private readonly name: string;
  private readonly child: ChildProcess;
  private readonly ended: Promise<number | string>;

  constructor(
    private readonly watch: Watch,
    logPath: string,
    command: readonly string[],
    { onStdout, onMessage }: Listeners = {},
  ) {
    watch.assertSound();
    this.name = basename(logPath, ".log");
    const log = (text: string): void => {
      this.lastWords = (this.lastWords + text).slice(-1500);
      appendFileSync(logPath, text);
    };
    const note = (text: string): void => log(`--- ${new Date().toISOString()} ${text}\n`);
    note(command.join(" "));
    this.child = spawn(command[0]!, command.slice(1), {
      stdio: ["pipe", "pipe", "pipe", onMessage ? "ipc" : "ignore"],
      serialization: "advanced",
    });
    this.child.on("message", (message) => onMessage?.(message as never));
    killAtCleanUp(this.child);
    this.child.on("error", (error) => watch.fail(error));
    this.child.stdin!.on("error", () => {}); // "close" follows.
    this.child.stdout!.setEncoding("utf8").on("data", (chunk) => {
      if (onStdout) return onStdout(chunk);
      this.stdout += chunk;
      log(chunk);
    });
    this.child.stderr!.on("data", log);
    this.ended = new Promise((resolve) => {
      this.child.on("close", (code, signal) => {
        note(`ended with ${code ?? signal}`);
        if (!this.endExpected) watch.fail(this.failure(code ?? signal!));
        resolve(code ?? signal!);
      });
    });
  }

  get serves(): boolean {
    return !this.endExpected && this.stdout.includes("listening on");
  }

  get peakMemoryMiB(): number {
    const status = readFileSync(`/proc/${this.child.pid}/status`, "utf8");
    return Number(/VmHWM:\s*(\d+)/.exec(status)?.[1]) / 1024;
  }

  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  tell(line: string): void {
    this.child.stdin!.write(`${line}\n`);
  }

  send(message: object): void {
    this.child.send(message, () => {}); // After an error, "close" follows.
  }

  setClockError(ms: number): void {
    this.tell(`${ms}`);
  }

  /** Resolves with the exit code or the signal. */
  untilEnded(limitMs?: number): Promise<number | string> {
    this.endExpected = true;
    return this.watch.within(`${this.name} to end`, this.ended, limitMs);
  }

  async succeed(expected: number | string = 0, limitMs?: number): Promise<void> {
    const how = await this.untilEnded(limitMs);
    if (how !== expected) throw this.failure(how);
  }

  kill(): Promise<void> {
    this.signal("SIGKILL");
    return this.succeed("SIGKILL");
  }

  stop(): Promise<void> {
    this.signal("SIGTERM");
    return this.succeed();
  }

  private failure(how: number | string): Error {
    return new Error(`${this.name} ended with ${how}; its log ends:\n${this.lastWords}`);
  }
}
