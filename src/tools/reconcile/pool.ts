/** The rows and entries that are being matched. Invariant: each is taken at most once. */
import { assert } from "../../core/assert.ts";
import { filtered, type Group, type Item, isWithin, type Span } from "./items.ts";

export class Pool {
  private readonly taken = new Set<Item>();

  /** @param days - How far apart the days of a match by amount may be. */
  constructor(
    private readonly all: Group,
    readonly period: Span,
    readonly days: number,
  ) {}

  readonly isInside = (item: Item): boolean => isWithin(item, this.period);

  free(group = this.all): Group {
    return filtered(group, (item) => !this.taken.has(item));
  }

  /** A group that lies wholly outside the period belongs to another statement, so it is taken but not listed. */
  take(list: Group[], group: Group): void {
    const count = this.taken.size + group.rows.length + group.entries.length;
    for (const row of group.rows) this.taken.add(row);
    for (const entry of group.entries) this.taken.add(entry);
    assert(this.taken.size === count, "an item is in one group");
    if (group.rows.some(this.isInside) || group.entries.some(this.isInside)) list.push(group);
  }
}
