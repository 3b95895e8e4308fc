/** A process on the machine. If it fails, or ends unasked, the run fails with its last output. */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import type { Watch } from "../soak/watch.ts";

export class Process {
  stdout = "";
  private output = "";
  /** The exit code or the signal, once it has ended. */
  result: number | string | null = null;
  /** The exit codes with which it may end. A SIGKILL from here is always expected. */
  codes: readonly number[] = [];
  readonly ended: Promise<void>;

  constructor(
    private readonly watch: Watch,
    private readonly name: string,
    readonly child: ChildProcess,
    log: (text: string) => void,
  ) {
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on("data", (chunk) => {
        this.output += chunk;
        log(`${chunk}`);
      });
    }
    child.stdout!.on("data", (chunk) => {
      this.stdout += chunk;
    });
    this.ended = once(child, "close").then(([code, signal]) => {
      this.result = code ?? signal;
      const isExpected = this.codes.includes(code) || (signal === "SIGKILL" && child.killed);
      if (!isExpected) watch.fail(this.failure());
    });
  }

  /** Reading them needs no disk. */
  get openPaths(): string[] {
    const folder = `/proc/${this.child.pid}/fd`;
    return orNone(() => readdirSync(folder)).flatMap((fd) =>
      orNone(() => [readlinkSync(join(folder, fd))]),
    );
  }

  /** Stays pending if the process ends first. */
  untilSays(text: string): Promise<void> {
    return new Promise((resolve) => {
      const look = (): unknown => this.stdout.includes(text) && resolve();
      this.child.stdout!.on("data", look);
      look();
    });
  }

  async succeed(codes: readonly number[] = [0]): Promise<void> {
    this.codes = codes;
    await this.watch.within(`${this.name} to end`, this.ended);
  }

  /** What a command with `--json` has printed. The caller judges it, because any finding gives exit code 1. */
  async report<T>(): Promise<T> {
    await this.succeed([0, 1]);
    if (!this.stdout.startsWith("{")) throw this.failure();
    return JSON.parse(this.stdout);
  }

  failure(): Error {
    return new Error(`${this.name} ended with ${this.result}:\n${this.output.slice(-1500)}`);
  }
}

function orNone(read: () => string[]): string[] {
  try {
    return read();
  } catch {
    return []; // The file was closed meanwhile, or the process has ended.
  }
}
