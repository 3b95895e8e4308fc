/** `pacioli connect` in a process of its own. What it prints is kept, and becomes part of every error. */
import { type ChildProcess, spawn } from "node:child_process";
import type { Credentials } from "../../../src/wire/credentials.ts";
import { unexpectedDeaths } from "../children.ts";
import { freePorts } from "../ports.ts";
import { until } from "./cluster.ts";
import { killAtCleanUp, mainScript } from "./server.ts";

/** @param paths - From `writeCredentials`. */
export function tlsArguments(paths: Credentials): string[] {
  return Object.entries(paths).map(([part, path]) => `--tls-${part}=${path}`);
}

export class ConnectorProcess {
  log = "";
  private over = false;
  private isStopping = false;
  private readonly ended: Promise<number | null>;

  private constructor(
    private readonly child: ChildProcess,
    /** The local ones, in the order of the replicas. */
    readonly ports: readonly number[],
  ) {
    killAtCleanUp(child);
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.on("data", (chunk) => {
        this.log += chunk;
      });
    }
    this.ended = new Promise((resolve) => {
      child.on("close", (code) => {
        this.over = true;
        if (!this.isStopping && !(child.killed && child.signalCode === "SIGKILL"))
          unexpectedDeaths.publish(new Error(`the connector ended:\n${this.log}`));
        resolve(code);
      });
    });
  }

  /** Resolves when it listens. */
  static async start(
    replicaPorts: readonly number[],
    paths: Credentials,
    args: readonly string[] = [],
  ): Promise<ConnectorProcess> {
    const ports = await freePorts(replicaPorts.length);
    const options = [`--addresses=${replicaPorts}`, `--listen=${ports}`, ...tlsArguments(paths)];
    const child = spawn(process.execPath, [mainScript, "connect", ...options, ...args], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    const connector = new ConnectorProcess(child, ports);
    await connector.untilLog(new RegExp(`^listening on 127.0.0.1:${ports.at(-1)} `, "m"));
    return connector;
  }

  untilLog(pattern: RegExp): Promise<void> {
    return until(
      () => {
        if (pattern.test(this.log)) return true;
        this.assertAlive();
        return false;
      },
      () => `the connector to say ${pattern}\n${this.log}`,
    );
  }

  assertAlive(): void {
    if (this.over) throw new Error(`the connector ended; it said:\n${this.log}`);
  }

  signal(signal: NodeJS.Signals): void {
    if (signal === "SIGTERM" || signal === "SIGINT") this.isStopping = true;
    this.child.kill(signal);
  }

  /** SIGTERM; resolves with the exit code. */
  stop(): Promise<number | null> {
    this.signal("SIGTERM");
    return this.ended;
  }
}
