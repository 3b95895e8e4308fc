/**
 * Decides when accounts are enrolled and postings are rolled up. Totals follow the tables of books from behind, so a
 * request executes its entries exactly as it would without them. So do the parent rows (../parents.ts), which take only the
 * room that the request has left.
 *
 * A request that posts keeps pace: it enrols as many accounts as it has opened, and writes a rollup if it has passed a
 * *border*. Whatever is left, such as all that was booked before the raise, the primary works off in pulses.
 *
 * Invariants:
 * - All of it follows from the log, and none of it from the caches or from a restart.
 * - A pulse makes progress whenever the totals are behind.
 * - An op adds at most `roomMax` rows to each table. Only the members, which have no index, may get a pulse's share more.
 */
import { roomMax } from "../../../protocol/books/envelope.ts";
import type { Work } from "../disk.ts";
import type { BookParts } from "../parts.ts";
import { Enrolment } from "./enrolment.ts";
import { RollupWriter } from "./rollup-writer.ts";

/** What a pulse does: a few milliseconds, for which requests wait. */
const pulseAccountsMax = 2048;
const pulseRollupsMax = 1;
/** Entries on many different days cut rollups short. */
const requestRollupsMax = 4;
/** With less room left in its op, a rollup would take too few postings. */
export const rollupRowsMin = roomMax / 2;

/** A read adds up to so many postings. Closer borders would write the same days more often. */
const borderStepMax = 4096;

/** The postings between two borders. A small ledger has close ones, so that its reads add up little. */
export function borderStep(postings: number): number {
  let step = 16;
  while (step < borderStepMax && 16 * step <= postings) step *= 2;
  return step;
}

const lastBorder = (postings: number): number => postings - (postings % borderStep(postings));

export class Upkeep {
  private readonly enrolment: Enrolment;
  private readonly writer: RollupWriter;

  constructor(private readonly parts: BookParts) {
    const { sums } = parts;
    this.enrolment = new Enrolment(parts, sums.groups);
    this.writer = new RollupWriter(parts.disk, sums.groups, sums.rollups, sums.span);
  }

  get isBehind(): boolean {
    return this.totalsAreBehind || this.parts.parents.isBehind;
  }

  private get totalsAreBehind(): boolean {
    const { disk } = this.parts;
    const { groups, rollups } = this.parts.sums;
    if (!disk.store.settings.level.keepsTotals) return false;
    return !groups.isComplete || rollups.last.postings < lastBorder(disk.books.postings.count);
  }

  /** Runs a request that writes or an expiry step, and then does its share. */
  *after(request: Work): Work {
    const { accounts, postings } = this.parts.disk.books;
    const accountsBefore = accounts.count;
    const postingsBefore = postings.count;
    yield* request;
    if (!this.isBehind) return;
    yield* this.enrolment.run(accounts.count - accountsBefore);
    if (lastBorder(postings.count) > postingsBefore) yield* this.rollUp(requestRollupsMax);
  }

  *pulse(): Work {
    if (!this.isBehind) return;
    // The expiries before it have added no row to the table of book accounts.
    this.parts.room.begin(roomMax);
    yield* this.enrolment.run(pulseAccountsMax);
    yield* this.enrolment.catchUpParents(pulseAccountsMax);
    yield* this.rollUp(pulseRollupsMax);
  }

  private *rollUp(countMax: number): Work {
    const { postings, sums, rollups } = this.parts.disk.books;
    if (!this.parts.sums.groups.isComplete) return;
    // Rows are counted by op, since an op may have many requests.
    while (this.totalsAreBehind && rollups.count - rollups.opFirstRow < countMax) {
      const rows = roomMax - (sums.count - sums.opFirstRow);
      if (rows < rollupRowsMin) return;
      yield* this.writer.run(lastBorder(postings.count), rows);
    }
  }
}
