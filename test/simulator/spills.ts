/** Counts the prepares that spill in a compact journal, and the pulses that take the ops of their strides. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { isCompact } from "../../src/wal/data-file.ts";
import { headerMessageSize, headerOp } from "../../src/wal/headers.ts";
import { watched } from "./watched.ts";

export function watchSpills(parts: ReplicaParts, count: (name: string) => void): void {
  const { journal, replica } = parts;
  const layout = journal["layout"];
  if (!isCompact(layout.options)) return;
  journal.writePrepare = watched(journal.writePrepare, {
    before: ({ words }) => {
      const strides = layout.stridesOf(headerMessageSize(words, 0));
      if (strides > 0) count("prepares that spill");
      if (strides > 1) count("prepares that take the strides of later ops");
      if (strides > 0 && headerOp(words, 0) >= layout.slotCount) count("spills after a wrap");
    },
  });
  const { primary } = replica;
  primary.pad = watched(primary.pad, {
    after: (logged) => {
      const next = primary["queue"].peek();
      if (logged && next && journal.firstOpFor(replica.op, next.size) > replica.op)
        count("pulses that fill strides");
    },
  });
}
