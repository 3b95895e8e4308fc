/**
 * A machine whose power can be cut: real file systems on loop devices over the disks of disk-server.ts, and processes.
 *
 * Invariants:
 * - No process hears from a disk after the cut, and no page of the kernel's cache survives it.
 * - `mount -o loop` takes a free loop device, and the kernel frees it with the mount. So none is ever detached by name,
 *   and none can be left behind.
 * - This process makes no call that may wait for a held disk. `stat` of an open file does not.
 */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Watch } from "../soak/watch.ts";
import { mainScript } from "../support/processes/server.ts";
import type { Fate } from "./disk.ts";
import type { DiskServer } from "./disk-server.ts";
import { Process } from "./process.ts";
import { type Remote, remote } from "./remote.ts";

const diskCount = 3;
const diskBytes = 2 ** 30;
const allDisks = Array.from({ length: diskCount }, (_, disk) => disk);
/** Time for an acknowledgement to get out that does not wait for the disk. */
const lastWordsMs = 20;

/** Nothing is initialized in the background, so every write has a cause. */
const mkfsOptions = {
  ext4: "-q -F -b 4096 -N 4096 -J size=16 -E nodiscard,lazy_itable_init=0,lazy_journal_init=0",
  xfs: "-q -f -K",
} as const;
export type FileSystem = keyof typeof mkfsOptions;

const run = promisify(execFile);

export class Machine {
  /** For the processes that start from now on. */
  environment: Readonly<Record<string, string>> = {};
  private fileSystem: FileSystem = "ext4";
  /** Those that have a file system. */
  private used: readonly number[] = [];
  private readonly mounted = new Set<number>();
  private readonly running = new Set<Process>();
  private readonly disks: Remote<DiskServer>;
  private readonly disksEnded: Promise<unknown>;

  constructor(
    readonly watch: Watch,
    readonly folder: string,
    seed: number,
  ) {
    const device = openSync("/dev/fuse", "r+");
    // It leaves this mount namespace before there are mounts. As the last process in it, it would unmount the file
    // systems when it ends, and wait for its own answers.
    const script = join(import.meta.dirname, "disk-server.mjs");
    const server = spawn("unshare", ["--mount", process.execPath, script], {
      stdio: ["ignore", "inherit", "inherit", device, "ipc"],
      serialization: "advanced",
    });
    this.disksEnded = once(server, "exit").then(() =>
      watch.fail(new Error("the disks have ended")),
    );
    this.disks = remote<DiskServer>(server);
    for (const name of ["disks", ...allDisks]) mkdirSync(join(folder, `${name}`));
    const options = "fd=3,rootmode=40000,user_id=0,group_id=0";
    execFileSync("mount", ["-ic", "-t", "fuse", "-o", options, "disks", join(folder, "disks")], {
      stdio: ["ignore", "ignore", "pipe", device],
    });
    closeSync(device);
    void this.disks.serve(diskCount, diskBytes, seed);
  }

  pathOn(disk: number, name = ""): string {
    return join(this.folder, `${disk}`, name);
  }

  /** Ends whatever runs, and mounts new file systems on the first disks. Their old content stays underneath. */
  async renew(fileSystem: FileSystem, count: number): Promise<void> {
    await this.watch.within("the power to go off", this.powerOff("none"));
    this.fileSystem = fileSystem;
    this.used = allDisks.slice(0, count);
    for (const disk of this.used) {
      await run(`mkfs.${fileSystem}`, [...mkfsOptions[fileSystem].split(" "), this.imageOf(disk)]);
    }
    await this.mount();
  }

  pacioli(...args: string[]): Process {
    return this.start(`pacioli ${args[0]}`, [mainScript, ...args]);
  }

  /** Starts Node.js. */
  start(name: string, args: readonly string[], hasChannel = false): Process {
    this.watch.assertSound();
    const child = spawn(process.execPath, args, {
      env: { ...process.env, ...this.environment },
      stdio: ["ignore", "pipe", "pipe", ...(hasChannel ? (["ipc"] as const) : [])],
      serialization: "advanced",
    });
    const log = (text: string): void => this.log(`[${child.pid}] ${text.trimEnd()}`);
    log(args.join(" "));
    const started = new Process(this.watch, name, child, log);
    this.running.add(started);
    void started.ended.then(() => this.running.delete(started));
    return started;
  }

  log(line: string): void {
    appendFileSync(join(this.folder, "machine.log"), `${line}\n`);
  }

  async sync(disk: number): Promise<void> {
    await run("sync", ["--file-system", this.pathOn(disk)]);
  }

  /** From now until the cut, these disks complete a write or a flush only on `step`. */
  hold(disks = this.used): Promise<void> {
    return this.watch.within("the disks", this.disks.hold(disks));
  }

  ignoreFlushes(disks = this.used): Promise<void> {
    return this.watch.within("the disks", this.disks.ignoreFlushes(disks));
  }

  /** Completes one request of the held disks, and waits for the next. Null if `last` comes first. */
  step(last?: Promise<unknown>): Promise<{ superblockWaits: boolean } | null> {
    const step = this.disks.step();
    return this.watch.within("a write", last ? Promise.race([step, last.then(() => null)]) : step);
  }

  /**
   * Cuts the power of all disks and processes, and mounts the file systems again.
   * @returns How many writes were lost or torn.
   */
  async cut(fate: Fate): Promise<number> {
    await this.hold();
    await this.watch.pause(lastWordsMs);
    const damaged = await this.watch.within("the power to go off", this.powerOff(fate));
    await this.mount();
    return damaged;
  }

  /** Also works after a failure. */
  async close(savesImages: boolean): Promise<void> {
    const close = async (): Promise<void> => {
      await this.powerOff("none");
      for (const disk of savesImages ? this.used : []) {
        await this.disks.saveImage(disk, join(this.folder, `${disk}.img`));
      }
    };
    await Promise.race([close(), this.disksEnded]);
  }

  private imageOf(disk: number): string {
    return join(this.folder, "disks", `${disk}`);
  }

  private async mount(): Promise<void> {
    for (const disk of this.used) {
      const path = this.pathOn(disk);
      await run("mount", ["-t", this.fileSystem, "-o", "loop", this.imageOf(disk), path]);
      this.mounted.add(disk);
      // Without Direct I/O, a loop device passes on one request at a time.
      const { stdout } = await run("findmnt", ["-n", "-o", "SOURCE", "--mountpoint", path]);
      await run("losetup", ["--direct-io=on", stdout.trim()]);
    }
  }

  private async powerOff(fate: Fate): Promise<number> {
    const dying = [...this.running];
    for (const each of dying) each.child.kill("SIGKILL");
    const damaged = await this.disks.cut(fate);
    await Promise.all(dying.map(({ ended }) => ended));
    for (const disk of this.mounted) {
      this.mounted.delete(disk);
      await unmount(this.pathOn(disk));
    }
    await this.disks.powerOn();
    return damaged;
  }
}

/** The kernel closes the files of a killed process's io_uring only after the process has gone. */
async function unmount(path: string): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    try {
      await run("umount", [path]);
      return;
    } catch (error) {
      if (tries === 600) throw error;
      await sleep(100);
    }
  }
}
