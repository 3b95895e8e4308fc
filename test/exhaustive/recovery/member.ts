/**
 * A cluster member whose peers may do anything that the protocol allows, and more: a new view may begin with any log
 * that has the committed ops, so an op of an earlier view can replace one of a later view.
 *
 * The moves call the journal as `follower.ts`, `log-repair.ts` and `view-change.ts` do. A primary writes, records and
 * counts its own ops in the same ways, so the member never has to lead.
 */
import { HeaderChain } from "../../../src/consensus/log/header-chain.ts";
import { Status } from "../../../src/consensus/replica-state.ts";
import { sectorSize, viewHeadersMax } from "../../../src/core/limits.ts";
import { memoryBuffer } from "../../wal/memory-file-io.ts";
import { memberReport, type Report, restoreMember } from "./claims.ts";
import { changed } from "./facts.ts";
import { type Boot, Machine, type Move } from "./machine.ts";
import { ancestor, isInLog, nameOf, type Prepare } from "./prepares.ts";

/** Views rise by this much, so that replica 0 leads them all. */
const viewStep = 3;

export class Member extends Machine {
  private readonly chain = new HeaderChain(this.state);

  constructor(boot: Boot) {
    super(boot);
    const { state } = this;
    const recovery = this.recover(boot.lostWrite);
    restoreMember(state, recovery);
    this.chain.reset();
    if (recovery.headUncertain) state.awaitHead();
    else if (state.logView < state.view) state.resumeViewChange();
    else state.becomeNormal();
  }

  acknowledge(): void {
    const { state, journal } = this;
    if (state.status !== Status.normal) return;
    for (const op of this.opsUpTo(state.op)) {
      if (!this.chain.trusts(op) || !journal.hasPrepare(op)) continue;
      this.promise(this.disk.prepares.at(journal.headers, journal.headerAt(op))!);
    }
  }

  report(): Report {
    const { disk, state, ownLog } = this;
    return memberReport(disk, state, ownLog, state.status === Status.recoveringHead);
  }

  override get key(): string {
    return `${super.key}|${this.chain.next}`;
  }

  protected *ownMoves(): Iterable<Move> {
    const { state, world } = this;
    const mayChangeView = world.viewChanges < this.disk.scope.viewChanges;
    if (state.status === Status.normal) {
      yield* this.following();
      yield* this.repairing();
    } else if (state.status === Status.recoveringHead && state.view === world.view) {
      yield* this.adoptions(world.view, this.facts.adopted, world.head);
    }
    if (!mayChangeView) return;
    const committed = ancestor(world.head, world.commit);
    for (const start of [this.disk.firstHead, ...world.made]) {
      if (isInLog(committed, start)) yield* this.adoptions(world.view + viewStep, start, start);
    }
    if (state.status === Status.normal) yield [`it leaves view ${state.view}`, () => this.leave()];
  }

  private *following(): Iterable<Move> {
    const { state, journal, world } = this;
    for (let op = state.op + 1; op <= this.opMaxAfter(world.head); op += 1) {
      if (journal.canWrite(op)) yield [`op ${op} arrives`, () => this.receive(op)];
    }
    if (world.commit < this.commitMaxOf(world.head.op) && this.mayStoreCommit) {
      yield [`op ${world.commit + 1} commits`, () => this.learnCommit(world.commit + 1)];
    }
    let executed = journal.checkpointed;
    const mayExecute = (op: number): boolean => this.chain.trusts(op) && journal.hasPrepare(op);
    while (executed < state.commitMax && mayExecute(executed + 1)) executed += 1;
    yield* this.checkpointAt(executed);
  }

  private commitMaxOf(head: number): number {
    const { start, commits } = this.disk.scope;
    return Math.min(head, start.head + commits);
  }

  /** A commit number that never reaches the disk only spares the replica some nacks. */
  private get mayStoreCommit(): boolean {
    const { viewChanges, checkpoints, restarts } = this.disk.scope;
    const { world } = this;
    const spent = world.viewChanges + world.checkpoints + world.restarts;
    return (
      this.opMaxAfter(world.head) > world.head.op || spent < viewChanges + checkpoints + restarts
    );
  }

  private receive(op: number): void {
    this.prepareUpTo(op);
    const prepare = ancestor(this.world.head, op);
    const follows = op === this.state.op + 1;
    this.state.advanceHead(op, prepare.buffer.words, 0);
    this.write(prepare);
    if (!follows) this.chain.reset();
    this.learnCommit(this.world.commit);
  }

  private learnCommit(commit: number): void {
    this.world = changed(this.world, { commit });
    this.state.learnCommit(commit);
  }

  private *repairing(): Iterable<Move> {
    const { state, journal, chain, io, world } = this;
    if (!chain.complete) yield ["the missing headers arrive", () => this.fetchHeaders()];
    for (const op of this.opsUpTo(state.op)) {
      if (!chain.trusts(op)) continue;
      const prepare = ancestor(world.head, op);
      if (!journal.hasPrepare(op)) {
        if (journal.canWrite(op)) yield [`it repairs op ${op}`, () => this.write(prepare)];
      } else if (!this.disk.holdsPrepare(io.image, prepare)) {
        yield [`it fails to read op ${op}`, () => this.read(prepare)];
      }
    }
    if (this.opsUpTo(journal.opMax).some((op) => op > state.op && journal.isFaulty(op))) {
      yield ["it empties a faulty slot above its head", () => journal.clearFaultyAbove(state.op)];
    }
  }

  private fetchHeaders(): void {
    const { chain, world } = this;
    while (!chain.complete) {
      const { op, buffer } = ancestor(world.head, chain.next);
      if (!chain.accept(op, buffer.words, 0)) throw new Error(`it rejects the header of op ${op}`);
    }
  }

  private read({ op, buffer }: Prepare): void {
    this.journal.readPrepare(op, buffer.words, 0, memoryBuffer(sectorSize), () => {});
    this.io.drain();
  }

  private leave(): void {
    this.state.enterView(this.state.view + viewStep);
    this.persist();
  }

  /**
   * The view may have prepared and committed more ops before its log arrives. Of the committed ops, the message has
   * either all headers that fit, or none but the head's.
   * @param start - The log with which the view began.
   * @param known - The end of its log so far.
   */
  private *adoptions(view: number, start: Prepare, known: Prepare): Iterable<Move> {
    const { world, journal } = this;
    const headMax = Math.min(this.opMaxAfter(known), journal.opMax);
    for (let head = known.op; head <= headMax; head += 1) {
      for (let commit = world.commit; commit <= this.commitMaxOf(head); commit += 1) {
        const most = Math.max(1, Math.min(viewHeadersMax, head - journal.checkpointed));
        for (const count of new Set([most, Math.max(1, head - commit)])) {
          const what =
            `it adopts view ${view}, which began with ${nameOf(start)} ` +
            `(head ${head}, commit ${commit}, headers from op ${head - count + 1})`;
          yield [
            what,
            () => {
              this.world = changed(world, { view, viewChanges: view / viewStep, head: known });
              this.prepareUpTo(head);
              this.facts = changed(this.facts, { adopted: start });
              this.adopt(commit, count);
            },
          ];
        }
      }
    }
  }

  private adopt(commit: number, headerCount: number): void {
    const { state, journal } = this;
    const { view, head } = this.world;
    if (view > state.view) state.enterView(view);
    else if (state.status === Status.recoveringHead) state.resumeViewChange();
    journal.removeAbove(Math.max(head.op, journal.checkpointed));
    for (let op = head.op; op > Math.max(head.op - headerCount, journal.checkpointed); op -= 1) {
      journal.installHeader(ancestor(head, op).buffer.words, 0);
    }
    state.replaceLog(head.op, head.buffer.words, 0);
    this.chain.reset();
    this.learnCommit(commit);
    this.persist();
    state.becomeNormal();
    this.keepPromises((prepare) => isInLog(prepare, head));
  }

  private persist(): void {
    const { ownLog, superblock } = this;
    const { view, logView, commitMax } = this.state;
    superblock.updateView(view, logView, commitMax, ownLog.headers, ownLog.known(), () => {});
    this.io.store(superblock);
  }
}
