/**
 * Reads paths of the accounts' day trees ahead, one level of all paths at a time. A late entry or a list of past totals
 * would otherwise wait for the disk once for each node of each account. Only speed depends on it.
 */
import { roomMax } from "../../protocol/books/envelope.ts";
import { nextOnPath } from "./day-tree.ts";
import { none, type Work } from "./disk.ts";
import { Places } from "./places.ts";
import { chunkRecords, type LoadedRecords } from "./records.ts";

export class LatePaths {
  private readonly rows: Float64Array;
  private readonly days: Uint32Array;
  private count = 0;
  private readonly roots: Places;

  constructor(
    private readonly loaded: LoadedRecords,
    pathsMax = roomMax,
  ) {
    this.rows = new Float64Array(pathsMax);
    this.days = new Uint32Array(pathsMax);
    this.roots = new Places(pathsMax);
  }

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
      for (let first = 0; first < this.count;) {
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
