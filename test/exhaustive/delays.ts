/** Holds up a replica in memory for as long as a test wants: its writes to one zone, or the opening of its state. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { Status } from "../../src/consensus/replica-state.ts";
import { DataFileLayout, superblockCopySpacing } from "../../src/wal/data-file.ts";
import type { Node } from "../consensus/cluster.ts";

export type Zone = "superblock" | "journal" | "grid";

/** Until `node.io.stalled` is cleared. */
export function hang(node: Node, zone: Zone): void {
  for (const at of offsetsOf(node, zone)) node.io.stalled.add(at);
}

/** Where the writes to a zone begin. */
function offsetsOf({ format }: Node, zone: Zone): number[] {
  const layout = new DataFileLayout(format);
  const each = (length: number, offset: (index: number) => number) =>
    Array.from({ length }, (_, index) => offset(index));
  if (zone === "superblock") return each(4, (copy) => copy * superblockCopySpacing);
  if (zone === "journal") return each(format.slotCount, (slot) => layout.headerSectorAt(slot));
  return each(200, (block) => layout.gridAt + block * format.blockSize);
}

/** In memory, a state opens before the first message arrives. On a real machine, it takes seconds. */
export class LateStates {
  /** By delayed replica: what opens the state of its last start. */
  private readonly delayed = new Map<number, () => void>();

  /** From its next start until `open`, the replica takes part with its journal alone. */
  delay(replica: number): void {
    if (!this.delayed.has(replica)) this.delayed.set(replica, () => {});
  }

  open(replica: number): void {
    const resume = this.delayed.get(replica);
    this.delayed.delete(replica);
    resume?.();
  }

  /** Before each start of every replica. */
  onStart({ replica, storage }: ReplicaParts): void {
    const open = storage.open.bind(storage);
    storage.open = (...call) => {
      const resume = (): void => {
        if (replica.status !== Status.stopped) open(...call);
      };
      if (this.delayed.has(replica.replica)) this.delayed.set(replica.replica, resume);
      else open(...call);
    };
  }
}
