/**
 * A temporary server for the benchmark. Child `pacioli` processes format and serve a data file in a new folder, which
 * is removed at the end.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { discardTree } from "../native/system/clean-up.ts";
import { askToStop, childServerOptions } from "../service/child-server.ts";
import type { SocketAddress } from "../wire/addresses.ts";
import { CommandError } from "./command-error.ts";
import { mainScript } from "./paths.ts";

/** Time limit for the server to start listening. Milliseconds. */
const startLimitMs = 60_000;
const stopLimitMs = 30_000;

interface TemporaryServerOptions {
  /** The parent of the temporary folder. */
  readonly directory: string;
  readonly formatOptions: readonly string[];
  readonly startOptions: readonly string[];
}

/** @throws {CommandError} with the server's output if it does not start. */
export async function startTemporaryServer(
  options: TemporaryServerOptions,
): Promise<TemporaryServer> {
  const server = new TemporaryServer(makeFolder(options.directory), options.startOptions);
  try {
    await runToEnd(["format", "--cluster=0", ...options.formatOptions, server.file]);
    await server.start();
    return server;
  } catch (error) {
    await server.stop();
    throw error;
  }
}

export class TemporaryServer {
  readonly file: string;
  /** The address of the most recently started process. */
  address: SocketAddress = { host: "127.0.0.1", port: 0 };
  /** From starting the process until it listened. Milliseconds. */
  startMs = 0;
  /** The process's output until it listened. */
  startText = "";
  private child: ChildProcess | undefined;
  private readonly remove = (): void => discardTree(this.folder);

  /** @param folder - The server's own folder, which is removed with it. */
  constructor(
    private readonly folder: string,
    private readonly startOptions: readonly string[],
  ) {
    this.file = join(folder, "benchmark.pacioli");
    process.on("exit", this.remove);
  }

  get pid(): number {
    return this.child!.pid!;
  }

  /** Resolves once the server listens. @throws {CommandError} with its output if it does not. */
  async start(): Promise<void> {
    const startedMs = performance.now();
    this.child = spawnCommand([
      "start",
      "--addresses=127.0.0.1:0",
      ...this.startOptions,
      this.file,
    ]);
    const { address, text } = await listening(this.child);
    this.address = address;
    this.startText = text;
    this.startMs = performance.now() - startedMs;
  }

  /** Stops the process and starts another one on the same file. @throws {CommandError} */
  async restart(): Promise<void> {
    await this.stopProcess();
    await this.start();
  }

  /** Stops the process and removes its files. */
  async stop(): Promise<void> {
    await this.stopProcess();
    this.remove();
    process.off("exit", this.remove);
  }

  /** Stops the process; the files stay. */
  async stopProcess(): Promise<void> {
    if (this.child !== undefined) await stopChild(this.child);
  }
}

function makeFolder(directory: string): string {
  try {
    return mkdtempSync(join(directory, "pacioli-benchmark-"));
  } catch (error) {
    throw new CommandError(
      `cannot create a temporary folder in '${directory}' (${(error as Error).message}); ` +
        "choose another with --directory.",
    );
  }
}

function spawnCommand(args: readonly string[]): ChildProcess {
  return spawn(process.execPath, [mainScript, ...args], childServerOptions());
}

/** Collects a process's output, to explain a failure. */
function listen(child: ChildProcess): { text: string; onText: () => void } {
  const heard = { text: "", onText: (): void => {} };
  const add = (chunk: Buffer): void => {
    heard.text = (heard.text + chunk.toString()).slice(-8192);
    heard.onText();
  };
  child.stdout!.on("data", add);
  child.stderr!.on("data", add);
  return heard;
}

function runToEnd(args: readonly string[]): Promise<void> {
  const child = spawnCommand(args);
  const heard = listen(child);
  return new Promise((resolve, reject) => {
    child.on("error", reject);
    child.on("close", (code) => {
      if (code === 0) resolve();
      else
        reject(new CommandError(`the temporary server could not be created: ${said(heard.text)}`));
    });
  });
}

function listening(child: ChildProcess): Promise<{ address: SocketAddress; text: string }> {
  const heard = listen(child);
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      child.kill("SIGKILL");
      reject(new CommandError(`the temporary server did not start: ${said(heard.text)}`));
    }, startLimitMs);
    const onEnd = (): void => {
      clearTimeout(timer);
      reject(new CommandError(`the temporary server did not start: ${said(heard.text)}`));
    };
    child.on("close", onEnd);
    heard.onText = () => {
      const match = /listening on ([0-9.]+):([0-9]+)/.exec(heard.text);
      if (match === null) return;
      heard.onText = () => {};
      clearTimeout(timer);
      child.off("close", onEnd);
      resolve({ address: { host: match[1]!, port: Number(match[2]) }, text: heard.text });
    };
  });
}

function stopChild(child: ChildProcess): Promise<void> {
  return new Promise((resolve) => {
    if (child.exitCode !== null || child.signalCode !== null) {
      resolve();
      return;
    }
    const timer = setTimeout(() => child.kill("SIGKILL"), stopLimitMs);
    child.on("close", () => {
      clearTimeout(timer);
      resolve();
    });
    askToStop(child);
  });
}

/** The last line of a process's output, without its prefix. */
function said(text: string): string {
  const lines = text.trim().split("\n");
  return (lines[lines.length - 1] ?? "").replace(/^pacioli: /, "") || "it printed nothing.";
}
