/**
 * The rules that every claim must keep, whatever has happened. A broken rule throws.
 *
 * - An acknowledged op is not nacked, not replaced by another, and not beyond a certain head.
 * - A header that is reported under a log view belongs to that view's log.
 * - An acknowledged op whose prepare is intact can be served, and a prepare that can be served is intact.
 * - Without damage, a power cut leaves a cluster member's head certain, and a single server starts.
 * - A second start writes nothing and claims the same.
 *
 * The only excuse for denying an op is the one in docs/safety.md: it has left no trace (traceless.ts).
 */
import type { Claims, Recoveries, Report } from "./claims.ts";
import type { Disk, Image } from "./disk.ts";
import type { Facts } from "./facts.ts";
import { isInLog, nameOf, type Prepare } from "./prepares.ts";
import type { Traceless } from "./traceless.ts";

export function belongs(prepare: Prepare, logView: number, { adopted }: Facts): boolean {
  return prepare.view === logView || isInLog(prepare, adopted);
}

export class Judge {
  private readonly isSingle: boolean;

  constructor(
    private readonly disk: Disk,
    private readonly recoveries: Recoveries,
    private readonly traceless: Traceless,
  ) {
    this.isSingle = disk.scope.replicas === 1;
  }

  /** For a start from this image. @returns Whether it denies an op that has left no trace. */
  start(image: Image, facts: Facts): boolean {
    const claims = this.recoveries.claimsOf(image);
    if (facts.faults === 0 && claims.refuses) throw new Error("it refuses to start without damage");
    if (facts.faults === 0 && claims.isUncertain && !this.isSingle) {
      throw new Error("its head is uncertain without damage");
    }
    if (claims.refuses) return false;
    if (this.report(claims, image, facts)) return true;
    for (const prepare of claims.held) {
      if (this.disk.holdsPrepare(claims.recovered, prepare)) continue;
      throw new Error(`it offers ${nameOf(prepare)}, which its disk lacks`);
    }
    for (const prepare of facts.acknowledged) {
      const isWatched = this.disk.slots.includes(this.disk.layout.slotOf(prepare.op));
      if (!isWatched || claims.held.includes(prepare)) continue;
      if (!this.disk.holdsPrepare(image, prepare)) continue;
      throw new Error(
        `it has acknowledged ${nameOf(prepare)}, and does not find its intact prepare`,
      );
    }
    this.secondStart(claims);
    return false;
  }

  /** For a start, or for a running replica. @returns As `start`. */
  report(report: Report, image: Image, facts: Facts): boolean {
    const { logView } = this.recoveries.superblockOf(image);
    for (const prepare of report.headers) {
      if (belongs(prepare, logView, facts)) continue;
      throw new Error(
        `it reports ${nameOf(prepare)} in the log of view ${logView}, which lacks it`,
      );
    }
    let isExcused = false;
    for (const prepare of facts.acknowledged) {
      const denial = this.denialOf(report, prepare);
      if (denial === null) continue;
      if (!this.traceless.excuses(image, facts, prepare, report.isUncertain)) {
        throw new Error(`it has acknowledged ${nameOf(prepare)}, but ${denial}`);
      }
      // The log of a single server ends at its first gap.
      if (this.isSingle) return true;
      isExcused = true;
    }
    return isExcused;
  }

  private denialOf({ head, isUncertain, nacks, headers }: Report, prepare: Prepare): string | null {
    if (isUncertain && !this.isSingle) return null;
    if (prepare.op > head) return `it ends its log at op ${head}`;
    if (nacks.includes(prepare.op)) return "it nacks the op";
    const other = headers.find(({ op }) => op === prepare.op) ?? prepare;
    return other === prepare ? null : `it reports ${nameOf(other)}`;
  }

  private secondStart(first: Claims): void {
    if (first.writes === 0) return;
    const second = this.recoveries.claimsOf(first.recovered);
    if (second.writes > 0) throw new Error("a second start writes again");
    const [before, after] = [this.summary(first), this.summary(second)];
    if (before !== after) throw new Error(`it claims ${before}, and a second start ${after}`);
  }

  private summary({ refuses, head, isUncertain, nacks, headers, held }: Claims): string {
    if (refuses) return "that it cannot start";
    // A single server warns once.
    const kind = isUncertain && !this.isSingle ? "uncertain head" : "head";
    const ids = (prepares: readonly Prepare[]): number[] => prepares.map(({ id }) => id);
    return `${kind} ${head}, nacks [${nacks}], headers [${ids(headers)}] and prepares [${ids(held)}]`;
  }
}
