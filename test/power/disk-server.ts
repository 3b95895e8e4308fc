/**
 * The process that serves the disks over FUSE, on descriptor 3. machine.ts controls it.
 *
 * A disk that is *held* answers reads, but a write or a flush only on `step`. To a file system it is just slow. So the
 * caller can look at the machine between any two requests, and cut the power exactly there.
 *
 * Invariant: nothing waits for a disk forever. Not even SIGKILL ends such a wait, but the end of this process does.
 */
import { closeSync, ftruncateSync, openSync, writeSync } from "node:fs";
import { Prng } from "../../src/core/prng.ts";
import { Disk, type Fate } from "./disk.ts";
import { type Files, serveFuse } from "./fuse.ts";
import { expose } from "./remote.ts";

/** A request that waits this long for the next step shows that the caller hangs or has died. */
const heldMsMax = 120_000;

interface Request {
  readonly isWrite: boolean;
  readonly isSuperblock: boolean;
  readonly perform: () => void;
  readonly answer: () => void;
}

export class DiskServer {
  private disks: Disk[] = [];
  private random = new Prng(0);
  private held: readonly number[] = [];
  private readonly waiting: Request[] = [];
  private openFiles = 0;
  private onChange = (): void => {};
  private readonly patience = setTimeout(() => this.waiting.length > 0 && end(), heldMsMax);

  serve(count: number, sizeBytes: number, seed: number): void {
    this.disks = Array.from({ length: count }, () => new Disk(sizeBytes));
    this.random = new Prng(seed);
    const countFiles = (change: number): void => {
      this.openFiles += change;
      this.onChange();
    };
    const files: Files = {
      count,
      sizeBytes,
      onOpen: () => countFiles(1),
      onClose: () => countFiles(-1),
      read: (disk, at, length) => this.disks[disk]!.read(at, length),
      write: (disk, at, bytes, answer) => {
        const isSuperblock = bytes.toString("latin1", 32, 40) === "PACIOLI\n";
        const perform = (): void => this.disks[disk]!.write(at, bytes);
        this.submit(disk, { isWrite: true, isSuperblock, perform, answer });
      },
      flush: (disk, answer) => {
        const perform = this.disks[disk]!.beginFlush();
        this.submit(disk, { isWrite: false, isSuperblock: false, perform, answer });
      },
    };
    serveFuse(3, files);
  }

  /** Until the next cut. */
  hold(disks: readonly number[]): void {
    this.held = disks;
  }

  /** Until the next cut. */
  ignoreFlushes(disks: readonly number[]): void {
    for (const disk of disks) this.disks[disk]!.ignoresFlushes = true;
  }

  /** Answers one waiting request, at random, and resolves when another waits. */
  async step(): Promise<{ superblockWaits: boolean }> {
    const [request] = this.waiting.splice(this.random.below(this.waiting.length), 1);
    request?.perform();
    request?.answer();
    this.patience.refresh();
    await this.until(() => this.waiting.length > 0);
    return { superblockWaits: this.waiting.some(({ isSuperblock }) => isSuperblock) };
  }

  /**
   * Waiting writes may have reached the cache; waiting flushes have done nothing. All are then answered, so the caller
   * must have killed the processes that wait for them.
   * @returns How many writes are lost or torn.
   */
  cut(fate: Fate): number {
    const requests = this.waiting.splice(0);
    for (const request of requests) if (request.isWrite) request.perform();
    const damaged = this.disks.reduce((sum, disk) => sum + disk.cut(fate, this.random), 0);
    this.held = [];
    for (const request of requests) request.answer();
    return damaged;
  }

  /** Waits for the loop devices to let go, which they do a little after an unmount. */
  async powerOn(): Promise<void> {
    await this.until(() => this.openFiles === 0);
    for (const disk of this.disks) {
      disk.powerOn();
      disk.ignoresFlushes = false;
    }
  }

  /** Writes what is durable to a sparse file. */
  saveImage(disk: number, path: string): void {
    const { medium } = this.disks[disk]!;
    const zeros = Buffer.alloc(65_536);
    const file = openSync(path, "w");
    ftruncateSync(file, medium.length);
    for (let at = 0; at < medium.length; at += zeros.length) {
      const part = medium.subarray(at, at + zeros.length);
      if (!zeros.equals(part)) writeSync(file, part, 0, part.length, at);
    }
    closeSync(file);
  }

  private submit(disk: number, request: Request): void {
    if (this.held.includes(disk)) {
      if (this.waiting.push(request) === 1) this.patience.refresh();
      this.onChange();
    } else {
      request.perform();
      request.answer();
    }
  }

  /** A later call replaces this one, which then never resolves. */
  private until(holds: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.onChange = () => holds() && resolve();
      this.onChange();
    });
  }
}

/** `process.exit` would wait for the thread that reads /dev/fuse. */
function end(): void {
  process.kill(process.pid, "SIGKILL");
}

process.on("disconnect", end);
process.on("uncaughtException", (error) => {
  console.error(error);
  end();
});
expose(new DiskServer());
