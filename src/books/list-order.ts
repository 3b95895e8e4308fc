/**
 * Keeps a guard in a list of entries from missing an account that an earlier entry of the list opens. Guards look at
 * their branches before their entry is sent (guards.ts), so such a guard waits until all earlier entries have ended.
 * Other guards do not wait, and their entries share requests.
 *
 * Invariant: an entry waits only for entries before it.
 */
import { bookLimits } from "../protocol/books/format.ts";
import type { NewEntry } from "../protocol/books/values.ts";

/** The entries are not checked yet. What these two leave out is refused later. */
const listOf = <T>(list: readonly T[] | undefined, countMax: number): readonly T[] =>
  Array.isArray(list) && list.length <= countMax ? list : [];
const nameIn = (value: unknown): string =>
  typeof value === "string" && value.length <= bookLimits.nameBytes ? value.normalize() : "";

export class ListOrder {
  /** The names above the accounts of the entries so far. */
  private readonly branches = new Set<string>();
  private readonly ended: boolean[] = [];
  private firstOpen = 0;
  private readonly waiting = new Map<number, () => void>();

  /** Adds the next entry, before any has ended. Returns what its guards must wait for, if anything. */
  add(entry: NewEntry | undefined): Promise<void> | null {
    const index = this.ended.push(false) - 1;
    const mustWait = listOf(entry?.expect, bookLimits.expectations).some((each) =>
      this.branches.has(nameIn(each?.account)),
    );
    for (const line of listOf(entry?.lines, bookLimits.lines)) {
      this.addBranches(nameIn(line?.debit));
      this.addBranches(nameIn(line?.credit));
    }
    return mustWait ? new Promise((resolve) => this.waiting.set(index, resolve)) : null;
  }

  private addBranches(name: string): void {
    const parts = name.split(":", bookLimits.nameDepth);
    for (let depth = 1; depth < parts.length; depth += 1)
      this.branches.add(parts.slice(0, depth).join(":"));
  }

  end(index: number): void {
    this.ended[index] = true;
    while (this.ended[this.firstOpen]) this.firstOpen += 1;
    this.waiting.get(this.firstOpen)?.();
  }
}
