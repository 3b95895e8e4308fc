/** The backup of a ledger that has booked a trickle for hours or months, without waiting for that time. */
import { mkdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { readCatalog } from "../../src/backup/catalog.ts";
import { formatOf } from "../../src/backup/identity.ts";
import { readSegment } from "../../src/backup/log-files.ts";
import { type Moment, segmentName } from "../../src/backup/names.ts";
import { sha256 } from "../../src/backup/stored-files.ts";
import { writeProduct } from "../../src/native/system/clocks.ts";
import { SteadyClock } from "../../src/server/steady-clock.ts";

export const hourMs = 3_600_000;

/** Meanwhile, the ledgers in this process read the time from `clock`. */
export async function withClock<T>(clock: { ms: number }, use: () => Promise<T>): Promise<T> {
  const time = SteadyClock.prototype;
  const { wallNs } = time;
  time.wallNs = (target, at) => writeProduct(target, at, clock.ms, 1_000_000, 0);
  return use().finally(() => {
    time.wallNs = wallNs;
  });
}

/** Gives each op from this time on a segment of its own, as a trickle does, and each earlier hour one. */
export async function splitLog(path: string, fromMs = 0): Promise<void> {
  const { folder, identity, segments } = await readCatalog(path);
  const ops: { bytes: Uint8Array; at: Moment; hour: number }[] = [];
  const store = (): void => {
    const bytes = Buffer.concat(ops.map((op) => op.bytes));
    const digest = sha256(bytes).toString("hex");
    const [first, last] = [ops[0]!.at, ops.at(-1)!.at];
    const file = join(path, segmentName(identity.backupId, first.op, last, bytes.length, digest));
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, bytes);
    ops.length = 0;
  };
  for (const segment of segments) {
    const content = await readSegment(folder, formatOf(identity).cluster, segment);
    rmSync(join(path, segment.name));
    for (const { prepare, position } of content) {
      const ms = Number(position.time / 1_000_000n);
      const hour = Math.floor(ms / hourMs);
      if (ops.length > 0 && (ms >= fromMs || hour !== ops[0]!.hour)) store();
      ops.push({ bytes: prepare.bytes.slice(), at: position, hour });
    }
  }
  store();
}

/** Makes these files look as if they were written two hours ago. */
export function age(paths: readonly string[]): void {
  const then = new Date(Date.now() - 2 * hourMs);
  for (const path of paths) utimesSync(path, then, then);
}
