/**
 * Time-ordered ids: 48 bits of milliseconds since the Unix epoch above 80 random bits, as in a ULID. The random part
 * counts up until the clock passes the latest millisecond seen, so each id is greater than all earlier ids of the
 * process. Such ids keep the ledger's indexes small and fast.
 *
 * The clock only provides order. Tests may freeze it or make it return nothing, and machines may set it back. Ids still
 * stay unique: within a process by counting, and across processes by their initial random bits.
 */
import { randomFillSync } from "node:crypto";

const words = new Uint32Array(4);
const wide = new BigUint64Array(words.buffer);
/** Random bits are drawn for many ids at a time: a call costs more than the bytes. */
const drawn = new Uint32Array(3 * 256);
let drawnAt = drawn.length;
/** Below any time, so that the first id draws random bits whatever the clock says. */
let lastMs = -1;
/** The upper half of the last id in its place, or null. It changes about once per millisecond. */
let upper: bigint | null = null;
/** The highest bit of an id stays free for applications. A year beyond 6000 means that the clock is wrong. */
const msMax = 2 ** 47 - 1;

/**
 * Returns a new id for an account or a transfer: 128 bits, never 0, greater than all earlier ids of this process, and
 * with its highest bit clear. Keep the id until you have a reply: an event resent with the same id executes only once.
 */
export function id(): bigint {
  advance();
  upper ??= wide[1]! << 64n;
  return upper + wide[0]!;
}

/** Like `id`, but writes the id as four words, starting at target[at]. */
export function writeNewId(target: Uint32Array, at: number): void {
  advance();
  target[at] = words[0]!;
  target[at + 1] = words[1]!;
  target[at + 2] = words[2]!;
  target[at + 3] = words[3]!;
}

function advance(): void {
  const now = Math.floor(Date.now());
  if (now > lastMs && now <= msMax) {
    begin(now);
  } else if (lastMs < 0) {
    begin(0);
  } else {
    countUp();
  }
}

/** @param ms - An integer, greater than the time of every earlier id. */
function begin(ms: number): void {
  lastMs = ms;
  upper = null;
  if (drawnAt === drawn.length) {
    randomFillSync(drawn);
    drawnAt = 0;
  }
  words[0] = drawn[drawnAt]!;
  words[1] = drawn[drawnAt + 1]!;
  // The top random bit stays clear, so that counting up never carries into the time.
  const high = drawn[drawnAt + 2]! & 0x7fff;
  drawnAt += 3;
  words[2] = ((ms % 0x1_0000) * 0x1_0000 + high) >>> 0;
  words[3] = Math.floor(ms / 0x1_0000);
}

function countUp(): void {
  words[0] = words[0]! + 1;
  if (words[0] !== 0) return;
  words[1] = words[1]! + 1;
  if (words[1] !== 0) return;
  words[2] = words[2]! + 1;
  upper = null;
}
