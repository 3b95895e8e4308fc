/**
 * Reads the day trees of a request's late postings ahead, one level of all paths at a time. An entry would otherwise
 * wait for the disk once for each node of each of its accounts. Only speed depends on it.
 */
import { roomMax } from "../../protocol/books/envelope.ts";
import { nextOnPath } from "./day-tree.ts";
import { none, type Work } from "./disk.ts";
import { Places } from "./places.ts";
import { chunkRecords, type LoadedRecords } from "./records.ts";

export class LatePaths {
  private readonly rows = new Float64Array(roomMax);
  private readonly days = new Uint32Array(roomMax);
  private count = 0;
  private readonly roots = new Places(roomMax);

  constructor(private readonly loaded: LoadedRecords) {}

  begin(countMax: number): void {
    this.count = 0;
    this.roots.clear(countMax);
  }

  /** Only the first path of a tree is read. An account that is late so often has its nodes in memory. */
  add(root: number, day: number): void {
    if (this.roots.claim(root, 0) !== none) return;
    this.rows[this.count] = root;
    this.days[this.count] = day;
    this.count += 1;
  }

  *read(): Work {
    const { rows, days, loaded } = this;
    // Each step leads to a subtree for a lower bit of the day.
    while (this.count > 0) {
      let kept = 0;
      for (let first = 0; first < this.count; ) {
        const count = Math.min(chunkRecords, this.count - first);
        const nodes = yield* loaded.loadAll(rows.subarray(first), count);
        for (let node = 0; node < nodes; node += 1, first += 1) {
          const next = nextOnPath(loaded.memory.words, loaded.at[node]!, days[first]!);
          if (next === none) continue;
          rows[kept] = next;
          days[kept] = days[first]!;
          kept += 1;
        }
      }
      this.count = kept;
    }
  }
}
