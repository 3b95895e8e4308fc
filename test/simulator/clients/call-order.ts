/**
 * Checks the order of one client's overlapping calls (docs/client.md, "Order of calls"). It knows only the calls, their
 * results, and which ids have left the client.
 *
 * - Transfers are created in the order of their calls.
 * - A lookup finds a transfer that was sent before its call, except on full disks.
 * - It does not find one of a later call, unless that could join an earlier call that was waiting.
 * - Lookups are answered in their order, and none sees less than the one before.
 */
import type { Blame } from "./facts.ts";

/** A lookup asks for the first transfers of so many recent calls. */
const recentMax = 10;

interface Write {
  readonly call: number;
  /** Of a transfer that no earlier call had. */
  readonly id: bigint;
  readonly mayJoin: boolean;
  hasEnded: boolean;
  /** Once this call has created it. */
  timestamp: bigint | null;
  isMissed: boolean;
  isSeen: boolean;
}

export class CallOrder {
  /** A replica has told this client that its disk is full. */
  readsMayPass = false;
  private calls = 0;
  private lastLookup = 0;
  private readonly writes: Write[] = [];

  constructor(
    private readonly sentIds: ReadonlySet<bigint>,
    private readonly blame: Blame,
  ) {}

  /** Before the call. The result takes its end: the timestamp, if it has created the transfer. */
  write(id: bigint): (timestamp: bigint | null) => void {
    const { writes, sentIds } = this;
    const write: Write = {
      call: ++this.calls,
      id,
      mayJoin: writes.some((other) => !other.hasEnded && !sentIds.has(other.id)),
      hasEnded: false,
      timestamp: null,
      isMissed: false,
      isSeen: false,
    };
    writes.push(write);
    return (timestamp) => {
      write.hasEnded = true;
      write.timestamp = timestamp;
      if (timestamp === null) return;
      this.checkMissed(write);
      for (const other of writes) {
        if (other.timestamp !== null && other.call < write.call !== other.timestamp < timestamp)
          this.blame(`of calls ${other.call} and ${write.call}, the later was created before`);
      }
    };
  }

  /** Before the call. @param nextId - That of the next write. */
  lookup(nextId: bigint): { ids: bigint[]; check(found: readonly { id: bigint }[]): void } {
    const call = ++this.calls;
    const ids = [...this.writes.slice(-recentMax).map(({ id }) => id), nextId];
    const sent = ids.filter((id) => this.sentIds.has(id));
    const check = (found: readonly { id: bigint }[]): void => {
      if (call < this.lastLookup) this.blame(`lookup ${call} is answered after ${this.lastLookup}`);
      this.lastLookup = call;
      for (const write of this.writes.filter(({ id }) => ids.includes(id))) {
        const isFound = found.some(({ id }) => id === write.id);
        if (isFound && write.call > call && !write.mayJoin)
          this.blame(`lookup ${call} sees the later call ${write.call}`);
        if (!isFound && write.isSeen) this.blame(`lookup ${call} is older than the one before`);
        write.isSeen = isFound;
        write.isMissed ||= !isFound && sent.includes(write.id) && !this.readsMayPass;
        this.checkMissed(write);
      }
    };
    return { ids, check };
  }

  private checkMissed({ call, isMissed, timestamp }: Write): void {
    if (isMissed && timestamp !== null) this.blame(`a lookup misses the earlier call ${call}`);
  }
}
