/**
 * A single server. It starts as `open-replica.ts` does, acknowledges its ops in order as they become durable, and stops
 * with the real `closeLog`.
 */
import { closeLog } from "../../../src/consensus/close-log.ts";
import { changed } from "./facts.ts";
import { type Boot, Machine, type Move } from "./machine.ts";
import { ancestor } from "./prepares.ts";

export class Single extends Machine {
  constructor(boot: Boot) {
    super(boot);
    const { journal, superblock, disk } = this;
    const { opHead } = this.recover(boot.lostWrite);
    const { checkpointOp, checkpointHeader } = superblock;
    const view = superblock.view + 1;
    superblock.updateView(view, view, opHead, new Uint32Array(0), 0, () => {});
    this.io.store(superblock);
    this.state.restore(checkpointOp, checkpointHeader, opHead, opHead);
    const head =
      opHead === checkpointOp
        ? disk.prepares.at(checkpointHeader, 0)!
        : disk.prepares.at(journal.headers, journal.headerAt(opHead))!;
    this.world = changed(this.world, { view, head, commit: opHead });
    this.facts = changed(this.facts, { adopted: head });
  }

  /** What a start has kept counts too, because clients can read it. */
  acknowledge(): void {
    let { commit } = this.world;
    const { head } = this.world;
    while (commit < head.op && this.journal.hasPrepare(commit + 1)) commit += 1;
    this.world = changed(this.world, { commit });
    this.state.learnCommit(commit);
    for (const op of this.opsUpTo(commit)) this.promise(ancestor(head, op));
  }

  report(): null {
    return null;
  }

  protected *ownMoves(): Iterable<Move> {
    const { journal, world } = this;
    const op = world.head.op + 1;
    if (op <= this.opMaxAfter(world.head) && journal.canWrite(op)) {
      yield [`it prepares op ${op}`, () => this.prepare(op)];
    }
    if (journal.busy) yield ["a tick passes", () => journal.tick()];
    yield* this.checkpointAt(world.commit);
    yield ["it stops cleanly", () => this.stop()];
  }

  private prepare(op: number): void {
    this.prepareUpTo(op);
    this.write(this.world.head);
  }

  private stop(): void {
    this.state.stop();
    closeLog(this.parts, () => {
      this.facts = changed(this.facts, { isStopped: true });
    });
    this.io.run();
    this.io.store(this.superblock);
    if (!this.facts.isStopped) throw new Error("the stop never ends");
    // Writes that completed during the stop are not acknowledged.
    this.world = changed(this.world, { head: ancestor(this.world.head, this.world.commit) });
  }
}
