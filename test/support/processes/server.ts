/**
 * Server processes for tests: data files in a temporary folder on a real disk, `pacioli` run from
 * the build in dist/, started, killed, stopped and always cleaned up. What a server prints is kept
 * and becomes part of every error, so that a failure explains itself.
 *
 * A test may see no more of a dead server than a refused connection or a timeout. So a server that ends unasked fails
 * the running test at once. Its exit code or signal and its last output also go to the console.
 */
import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { mainScript as builtScript } from "../../../src/cli/paths.ts";
import { memoryFileSystem } from "../../../src/native/system/page-cache.ts";
import { askToStop, childServerOptions } from "../../../src/service/child-server.ts";
import { unexpectedDeaths } from "../children.ts";
import { copyTemplate } from "./data-file-template.ts";

/** The built command; PACIOLI_MAIN names that of another build. */
export const mainScript = process.env["PACIOLI_MAIN"] ?? builtScript;

/** For each start, stop and command: only for those that hang, on a machine as busy as can be. */
const hangLimitMs = 600_000;
const logCharsMax = 64 * 1024;
const reportedLinesMax = 50;
/** A server's connections end before its exit is known. Milliseconds. */
const exitNoticeMs = 100;

const folders = new Set<string>();
const running = new Set<ChildProcess>();
const killed = new WeakSet<ChildProcess>();
const lastOnPort = new Map<number, ServerProcess>();

process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

// The run of which this file is a part was ended: nobody waits for it any more.
process.on("disconnect", () => process.exit());

/** @param parent - Where to make it; the system's temporary folder lies on a real disk. */
export function temporaryFolder(parent: string = tmpdir()): string {
  const folder = mkdtempSync(join(parent, "pacioli-test-"));
  folders.add(folder);
  return folder;
}

/** Options of `start`. The temporary folder may be in memory, where a server starts only with --development. */
export function allowMemory(path: string): string[] {
  return memoryFileSystem(path) === null ? [] : ["--development"];
}

/** Removes the present temporary folders and these others even if this process is killed. It needs a POSIX shell. */
export function removeIfKilled(...others: string[]): void {
  // Its input ends with this process. The pause lets the children end, which may still write.
  const script = 'read _; sleep 1; rm -rf -- "$@"';
  const remover = spawn("sh", ["-c", script, "sh", ...folders, ...others], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  killAtCleanUp(remover);
}

/** For `afterAll`: ends every server and removes every folder of this test file. */
export async function cleanUp(): Promise<void> {
  // Otherwise a SIGKILL from elsewhere, which has just failed the test, would pass for the one below.
  if (running.size > 0) await sleep(exitNoticeMs);
  await Promise.all(
    [...running].map(
      (child) =>
        new Promise<void>((resolve) => {
          child.on("close", () => resolve());
          killOnPurpose(child);
        }),
    ),
  );
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
  folders.clear();
  lastOnPort.clear();
}

function killOnPurpose(child: ChildProcess): void {
  if (child.kill("SIGKILL")) killed.add(child);
}

/** Makes `cleanUp` kill this child if it is still running. */
export function killAtCleanUp(child: ChildProcess): void {
  running.add(child);
  child.on("close", () => running.delete(child));
}

/** The servers that last listened on these ports, running or not. */
export function serversOn(ports: readonly number[]): ServerProcess[] {
  return ports.flatMap((port) => lastOnPort.get(port) ?? []);
}

export interface CommandResult {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs `pacioli` to its end. */
export function pacioli(
  args: readonly string[],
  timeoutMs = hangLimitMs,
  main = mainScript,
): CommandResult {
  if (!existsSync(main)) {
    throw new Error(`${main} is missing: run 'npm run build' before this test`);
  }
  const result = spawnSync(process.execPath, [main, ...args], {
    encoding: "utf8",
    timeout: timeoutMs,
    killSignal: "SIGKILL",
  });
  return { status: result.status, stdout: result.stdout, stderr: result.stderr };
}

/** Runs a line of shell to its end: for limits and mounts around `pacioli`. */
export function shell(line: string, timeoutMs = hangLimitMs): CommandResult {
  const result = spawnSync("sh", ["-c", line], {
    encoding: "utf8",
    timeout: timeoutMs,
    killSignal: "SIGKILL",
  });
  return { status: result.status, stdout: result.stdout, stderr: result.stderr };
}

export interface FormatOptions {
  readonly cluster?: bigint;
  readonly replica?: number;
  /** An index from this number on makes the file of a standby. */
  readonly replicaCount?: number;
  /** The release that makes the file, and its script; otherwise this build. */
  readonly release?: { readonly name: string; readonly main: string } | undefined;
  readonly development?: boolean;
  readonly args?: readonly string[];
}

/** Makes a data file with the command, and so with an identity of its own; throws with what the command said. */
export function formatAnew(path: string, options: FormatOptions = {}): void {
  const result = pacioli(
    ["format", ...formatArguments(options), path],
    undefined,
    options.release?.main,
  );
  if (result.status !== 0) throw new Error(`format failed (${result.status}): ${result.stderr}`);
}

/** Makes a data file as `formatAnew` would, in no time. */
export function format(path: string, options: FormatOptions = {}): void {
  const key = [options.release?.name ?? "", ...formatArguments(options)].join(" ");
  copyTemplate(path, mainScript, key, (draft) => formatAnew(draft, options));
}

/** Copies a file with its holes, which Node would fill. */
export function copyDataFile(from: string, to: string): void {
  execFileSync("cp", [from, to]);
}

function formatArguments(options: FormatOptions): string[] {
  const { replica = 0, replicaCount = 1 } = options;
  return [
    `--cluster=${options.cluster ?? 0n}`,
    `--${replica < replicaCount ? "replica" : "standby"}=${replica}`,
    `--replica-count=${replicaCount}`,
    ...(options.development === false ? [] : ["--development"]),
    ...(options.args ?? []),
  ];
}

export interface StartOptions {
  readonly backend?: "uring" | "portable" | "auto";
  /** On by default: small caches start faster. */
  readonly development?: boolean;
  readonly args?: readonly string[];
  readonly port?: number;
  /** Of all replicas, instead of a port alone. */
  readonly addresses?: string;
  /** Largest size that the process may make a file, in bytes. A soft limit, so it can be raised again. */
  readonly fileSizeMax?: number;
  /** The script of another installation. */
  readonly main?: string;
  /** Runs the TypeScript twins of all kernels. */
  readonly withoutAddon?: boolean;
  /** The test goes on if the server ends unasked. */
  readonly mayEnd?: boolean;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class ServerProcess {
  port = 0;
  private text = "";
  private endRequested = false;
  /** A caller waits for the exit, and judges it. */
  private exitAwaited = false;
  private readonly ended: Promise<Exit>;
  exit: Exit | null = null;

  private constructor(
    private readonly child: ChildProcess,
    private readonly mayEnd: boolean,
  ) {
    killAtCleanUp(child);
    const hear = (chunk: Buffer): void => {
      this.text = (this.text + chunk.toString("utf8")).slice(-logCharsMax);
    };
    child.stdout!.on("data", hear);
    child.stderr!.on("data", hear);
    this.ended = new Promise((resolve) => {
      child.on("close", (code, signal) => {
        this.exit = { code, signal };
        const asked = this.exitAwaited || (signal === "SIGKILL" && killed.has(child));
        if (!asked) this.reportExit();
        resolve(this.exit);
      });
    });
  }

  private reportExit(): void {
    const { pid, spawnargs } = this.child;
    const lines = this.text.trimEnd().split("\n").slice(-reportedLinesMax);
    const head = `server ${pid} ended unasked (${JSON.stringify(this.exit)}): ${spawnargs.join(" ")}`;
    const report = [head, ...lines].join("\n");
    console.error(report);
    // `untilListening` reports a failed start.
    if (this.port !== 0 && !this.mayEnd) unexpectedDeaths.publish(new Error(report));
  }

  /** Resolves when the server says that it listens. */
  static async start(path: string, options: StartOptions = {}): Promise<ServerProcess> {
    const server = ServerProcess.spawn(path, options);
    await server.untilListening();
    return server;
  }

  /** Returns at once; the process may be killed before it listens. */
  static spawn(path: string, options: StartOptions = {}): ServerProcess {
    const command = [
      process.execPath,
      options.main ?? mainScript,
      "start",
      `--addresses=${options.addresses ?? `127.0.0.1:${options.port ?? 0}`}`,
      ...(options.development === false ? allowMemory(path) : ["--development"]),
      `--backend=${options.backend ?? "auto"}`,
      ...(options.args ?? []),
      path,
    ];
    const limit = options.fileSizeMax;
    if (limit !== undefined) command.unshift("prlimit", `--fsize=${limit}:`);
    const common = childServerOptions();
    const env = { ...common.env, ...(options.withoutAddon && { PACIOLI_NO_ADDON: "1" }) };
    const child = spawn(command[0]!, command.slice(1), { ...common, env });
    // A single server stops when its file cannot grow.
    return new ServerProcess(child, options.mayEnd ?? limit !== undefined);
  }

  untilListening(): Promise<void> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        killOnPurpose(this.child);
        reject(new Error(`the server did not start in time; it said:\n${this.text}`));
      }, hangLimitMs);
      const look = (): void => {
        const match = /listening on \S+:(\d+)/.exec(this.text);
        if (match === null || this.port !== 0) return;
        this.port = Number(match[1]);
        lastOnPort.set(this.port, this);
        clearTimeout(timer);
        resolve();
      };
      this.child.stdout!.on("data", look);
      this.child.stderr!.on("data", look);
      look(); // The line may have arrived before this call.
      void this.ended.then(() => {
        clearTimeout(timer);
        if (this.port === 0) reject(new Error(`the server did not start:\n${this.text}`));
      });
    });
  }

  get processId(): number {
    return this.child.pid!;
  }

  /** What it has printed, the end of it. */
  get log(): string {
    return this.text;
  }

  get alive(): boolean {
    return this.exit === null && this.child.exitCode === null && this.child.signalCode === null;
  }

  /** It has exited without a call of `kill` or `stop`. */
  get crashed(): boolean {
    return this.exit !== null && !this.endRequested;
  }

  /** Throws with the log when the server has ended by itself. */
  assertAlive(): void {
    if (!this.alive) {
      const exit: Exit = { code: this.child.exitCode, signal: this.child.signalCode };
      throw new Error(`the server ended (${JSON.stringify(exit)}); it said:\n${this.text}`);
    }
  }

  /**
   * For `afterEach`: like `assertAlive`, and after a failed test first waits a little, since a
   * connection ends before its process is known to have.
   */
  async assertAliveAfter(test: { readonly result?: { readonly state: string } | undefined }) {
    if (test.result?.state === "fail") await new Promise((resolve) => setTimeout(resolve, 300));
    this.assertAlive();
  }

  /** Resolves when it has ended by itself. */
  untilEnded(): Promise<Exit> {
    this.exitAwaited = true;
    return this.ended;
  }

  /** Sends a signal that the process survives. */
  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  /** kill -9; resolves when it is gone. */
  async kill(): Promise<void> {
    this.assertAlive();
    this.endRequested = true;
    killOnPurpose(this.child);
    await this.ended;
  }

  /** SIGTERM, or a message on Windows; resolves with how it ended, and insists that it does. */
  async stop(): Promise<Exit> {
    this.assertAlive();
    this.endRequested = true;
    const timer = setTimeout(() => this.child.kill("SIGKILL"), hangLimitMs);
    askToStop(this.child);
    const exit = await this.untilEnded();
    clearTimeout(timer);
    if (exit.code !== 0) {
      throw new Error(`the server did not stop cleanly (${JSON.stringify(exit)}):\n${this.text}`);
    }
    return exit;
  }
}

/** A new data file in a folder of its own. */
export function freshDataFile(options: FormatOptions = {}): string {
  const path = join(temporaryFolder(), "0.pacioli");
  format(path, options);
  return path;
}

/** Starts a server on a fresh data file. */
export async function startFresh(
  options: StartOptions & FormatOptions = {},
): Promise<{ server: ServerProcess; path: string }> {
  const path = freshDataFile(options);
  return { server: await ServerProcess.start(path, options), path };
}

/** Removes the folder of a data file that is not needed any more. */
export function removeDataFile(path: string): void {
  const folder = dirname(path);
  if (!folders.delete(folder)) throw new Error(`${folder} is not a folder of this test's`);
  rmSync(folder, { recursive: true, force: true });
}
