/**
 * Records a run in three ways: a digest of every event, to compare two runs of a seed; counts of the injected faults;
 * and, on request, the column log with one line per event, which is easy to read but expensive to produce.
 *
 * In the log, messages appear when they arrive. `misses` means that the receiver was down, `wrongly sends` that a
 * checker stopped the message, and `denies` lists nacks. `healed` starts the liveness phase. Zones are 0 superblock, 1
 * headers, 2 prepares, 3 replies and 4 grid. A partition such as `0110` gives the side of each replica, and then of
 * each client.
 *
 * The digest is equal across processes, checksum implementations and Node.js versions.
 */
import { createHash } from "node:crypto";
import type { EventQueue } from "./event-queue.ts";

/** Kinds of records in the digest, and events in the log. */
export const Kind = {
  send: 1,
  deliver: 2,
  disk: 3,
  execute: 4,
  checkpoint: 5,
  start: 6,
  open: 7,
  crash: 8,
  fault: 9,
  phase: 10,
  /** From here on: a load's. */
  load: 32,
} as const;

const recordWords = 5;
const bufferRecords = 1024;

export interface LogEvent {
  readonly timeUs: number;
  readonly who: string;
  readonly event: string;
  readonly detail: string;
}

export class Trace {
  /** Gets every line, while there is someone to read it. */
  onLog: ((event: LogEvent) => void) | null = null;
  /** True while a receiver looks at a message, of which the log says first that it has arrived. */
  isArriving: () => boolean = () => false;
  records = 0;
  /** What was logged meanwhile. */
  private readonly held: LogEvent[] = [];
  private readonly hash = createHash("sha256");
  private readonly words = new Uint32Array(bufferRecords * recordWords);
  private readonly bytes = new Uint8Array(this.words.buffer);
  private used = 0;

  constructor(private readonly queue: EventQueue) {}

  get logging(): boolean {
    return this.onLog !== null;
  }

  record(kind: number, a: number, b: number, c: number): void {
    const words = this.words;
    const at = this.used;
    const now = this.queue.nowUs;
    words[at] = kind;
    words[at + 1] = now % 0x1_0000_0000;
    words[at + 2] = a;
    words[at + 3] = b;
    words[at + 4] = c;
    this.used = at + recordWords;
    this.records += 1;
    if (this.used === words.length) this.flush();
  }

  private flush(): void {
    this.hash.update(this.bytes.subarray(0, this.used * 4));
    this.used = 0;
  }

  log(who: string, event: string, detail: string): void {
    if (this.onLog === null) return;
    const line = { timeUs: this.queue.nowUs, who, event, detail };
    if (this.isArriving()) {
      this.held.push(line);
      return;
    }
    this.release();
    this.onLog(line);
  }

  /** Goes before all that is held back. */
  logFirst(who: string, event: string, detail: string): void {
    this.onLog?.({ timeUs: this.queue.nowUs, who, event, detail });
    this.release();
  }

  private release(): void {
    for (const line of this.held.splice(0)) this.onLog?.(line);
  }

  /** Ends the trace. */
  digest(): string {
    this.flush();
    return this.hash.digest("hex").slice(0, 32);
  }
}

/** A line of the column log. Columns are wider where more than one may have done it, or names are long. */
export function logLine(
  { timeUs, who, event, detail }: LogEvent,
  whoWidth = 4,
  eventWidth = 14,
): string {
  const seconds = (timeUs / 1_000_000).toFixed(6).padStart(12);
  return `${seconds}  ${who.padEnd(whoWidth)} ${event.padEnd(eventWidth)} ${detail}`.trimEnd();
}

/** What was done to the cluster and what it did; added up over seeds. */
export interface Counts {
  [name: string]: number;
}

export function addCounts(into: Counts, counts: Readonly<Counts>): void {
  for (const [name, count] of Object.entries(counts)) into[name] = (into[name] ?? 0) + count;
}
