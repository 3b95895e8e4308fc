/** Backup processes, and looks into their folders. */

import { spawn } from "node:child_process";
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { readCatalog, restorableTime } from "../../src/backup/catalog.ts";
import { backupDefaults } from "../../src/backup/defaults.ts";
import { isBackupFolder } from "../../src/backup/identity.ts";
import { planRestore } from "../../src/backup/plan.ts";
import { Recorder, type RecorderOptions } from "../../src/backup/recorder.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { folderAt } from "../../src/backup/system-host.ts";
import { NetworkLink } from "../../src/cli/backup/network-link.ts";
import { Progress } from "../../src/cli/progress.ts";
import { withBackupLedger } from "../../src/tools/restore/open-backup.ts";
import { until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { killAtCleanUp, mainScript, temporaryFolder } from "../support/processes/server.ts";
import type { Written } from "./written.ts";

/** `pacioli backup --follow`. */
export class Follower {
  log = "";
  readonly child;
  readonly ended: Promise<number | null>;

  constructor(
    readonly folder: string,
    args: readonly string[],
  ) {
    const command = [mainScript, "backup", "--follow", ...args, folder];
    this.child = spawn(process.execPath, command, { stdio: ["ignore", "ignore", "pipe"] });
    killAtCleanUp(this.child);
    this.child.stderr.on("data", (chunk) => {
      this.log += chunk;
    });
    this.ended = new Promise((resolve) => this.child.on("close", resolve));
  }

  until(holds: () => boolean | Promise<boolean>): Promise<void> {
    return until(holds, () => this.log, this.child);
  }

  untilRestorable(time: bigint): Promise<void> {
    const { folder } = this;
    return this.until(
      async () =>
        isBackupFolder(folderAt(folder)) &&
        (restorableTime(await readCatalog(folder)) ?? 0n) >= time,
    );
  }

  async stop(): Promise<void> {
    this.child.kill("SIGTERM");
    expect(await this.ended, this.log).toBe(0);
  }
}

export const now = (): bigint => BigInt(Date.now()) * 1_000_000n;

/** The paths of a kind of file, in order. */
export function filesOf(
  folder: string,
  kind: "bases" | "blocks" | "ends" | "log" | "notes",
): string[] {
  const names = readdirSync(join(folder, kind), { recursive: true, encoding: "utf8" });
  return names
    .filter((name) => name.includes("."))
    .sort()
    .map((name) => join(folder, kind, name));
}

export function flip(path: string): void {
  const bytes = readFileSync(path);
  bytes[bytes.length >> 1]! ^= 1;
  writeFileSync(path, bytes);
}

export const linkTo = (port: number) =>
  new NetworkLink({ host: "127.0.0.1", port }, new Uint32Array(4), null);

/** A backup in this process. */
export function recorderOf(
  folder: string,
  links: BackupLink[],
  options: Partial<RecorderOptions> = {},
) {
  const logged: string[] = [];
  const stopping = new AbortController();
  const recorder = new Recorder({
    ...backupDefaults,
    ...{ cluster: 0n, follow: false, keepMs: null, patienceMs: 600_000, links, onProgress() {} },
    folder: folderAt(folder),
    signal: stopping.signal,
    log: (_, text) => logged.push(text),
    ...options,
  });
  return { logged, recorder, stop: () => stopping.abort() };
}

export function copyOfBackup(folder: string): string {
  const copy = join(temporaryFolder(), "copy");
  cpSync(folder, copy, { recursive: true });
  return copy;
}

export async function statusOf(folder: string, command: "status" | "verify" = "status") {
  const { status, stdout, stderr } = await pacioliHere(["backup", command, "--json", folder]);
  expect(stderr).toBe("");
  return { status, ...JSON.parse(stdout) };
}

/** Restores the moment as a cluster of one, and compares it with the model. */
export async function expectRestores(
  folder: string,
  written: Written,
  time: bigint,
): Promise<void> {
  const plan = await planRestore(await readCatalog(folder), { time }, () => {});
  const progress = new Progress({ out() {}, error() {}, interactive: false });
  await withBackupLedger(plan, join(temporaryFolder(), "restored"), progress, (ledger) =>
    written.expectAt(ledger, time),
  );
}
