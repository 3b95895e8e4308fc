/**
 * A running process with the real journal and superblock, and the moves that a history can make on it. This file has
 * what a cluster member (member.ts) and a single server (single.ts) share: the start, and the ways in which a write ends.
 *
 * Invariant: two machines with one `key` behave alike from then on.
 */
import { OwnLog } from "../../../src/consensus/log/own-log.ts";
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { ReplicaState } from "../../../src/consensus/replica-state.ts";
import { headerWords } from "../../../src/core/limits.ts";
import type { Journal } from "../../../src/wal/journal.ts";
import type { Recovery } from "../../../src/wal/journal-scan.ts";
import type { Superblock } from "../../../src/wal/superblock.ts";
import type { Canary, CanaryContext } from "../../simulator/canaries/canary.ts";
import type { Scope } from "./bounds.ts";
import { newJournal, newState, openSuperblock, type Report, recover } from "./claims.ts";
import { changedSlots, type Disk, type Image, type Place } from "./disk.ts";
import { changed, type Facts, factsKey } from "./facts.ts";
import { ImageIo, type Write } from "./image-io.ts";
import { ancestor, type Prepare } from "./prepares.ts";

export type Move = readonly [what: string, make: () => void];

/** What outlives the process, apart from its disk and the facts. */
export interface World {
  /** The latest view, the end of its log, and the last op of it that is committed. */
  readonly view: number;
  readonly head: Prepare;
  readonly commit: number;
  /** The prepares of this history. */
  readonly made: readonly Prepare[];
  readonly viewChanges: number;
  readonly checkpoints: number;
  readonly restarts: number;
}

export function worldKey(world: World, scope: Scope): string {
  const { view, head, commit, made, viewChanges, checkpoints, restarts } = world;
  // Only a view change brings back a prepare that is not in the log.
  const prepares = viewChanges < scope.viewChanges ? made.map(({ id }) => id) : made.length;
  return `${view} ${head.id} ${commit} ${prepares} ${checkpoints} ${restarts}`;
}

export interface Boot {
  readonly disk: Disk;
  readonly image: Image;
  readonly facts: Facts;
  readonly world: World;
  readonly canary: Canary | undefined;
  /** The index of the one write of recovery that the disk loses, or −1. */
  readonly lostWrite: number;
}

export function firstBoot(disk: Disk): Boot {
  const { firstHead: head, firstImage: image } = disk;
  const acknowledged = head.op > disk.scope.start.checkpoint ? [head] : [];
  const facts = { acknowledged, adopted: head, faults: 0, missed: [], isStopped: false };
  const spent = { made: [], viewChanges: 0, checkpoints: 0, restarts: 0 };
  const world = { view: 0, head, commit: head.op, ...spent };
  return { disk, image, facts, world, canary: undefined, lostWrite: -1 };
}

/** A canary's `later` calls back at once. */
const canaryContext = {
  place: { generation: 0 },
  simulation: { callbacks: { after: (_: number, callback: () => void) => callback() } },
} as unknown as CanaryContext;

export abstract class Machine {
  readonly disk: Disk;
  readonly io: ImageIo;
  facts: Facts;
  world: World;
  protected readonly journal: Journal;
  protected readonly superblock: Superblock;
  protected readonly state: ReplicaState;
  protected readonly ownLog: OwnLog;
  /** Given to the journal and not reported yet, oldest first. */
  private readonly unreported: Prepare[] = [];

  constructor({ disk, image, facts, world, canary }: Boot) {
    this.disk = disk;
    this.facts = Object.freeze(facts);
    this.world = Object.freeze(world);
    this.io = new ImageIo(disk, image);
    this.superblock = openSuperblock(this.io);
    this.journal = newJournal(this.io);
    this.state = newState(this.journal, this.superblock);
    this.ownLog = new OwnLog(this.state);
    canary?.install(this.parts, canaryContext);
  }

  /** As much of a replica as the journal's canaries and `closeLog` use. */
  protected get parts(): ReplicaParts {
    const { journal, superblock, state, ownLog } = this;
    const replica = Object.create(state, { viewChange: { value: { ownLog } } });
    return { journal, superblock, replica } as ReplicaParts;
  }

  protected recover(lostWrite: number): Recovery {
    let index = 0;
    return recover(this.io, this.state, () => {
      const write = this.io.inFlight[0]!;
      if (index === lostWrite) this.misplace(write, null);
      else this.io.end(write);
      index += 1;
    });
  }

  protected abstract ownMoves(): Iterable<Move>;

  /** Acknowledges all that it may. Follows every move. */
  abstract acknowledge(): void;

  /** What it would tell a new primary now, or null if it tells nobody. */
  abstract report(): Report | null;

  moves(): Move[] {
    if (this.facts.isStopped) return [];
    return [...this.io.inFlight.flatMap((write) => this.endings(write)), ...this.ownMoves()];
  }

  private endings(write: Write): Move[] {
    const what = `the write of ${write.place.name}`;
    const faultsLeft = this.disk.scope.faults - this.facts.faults;
    const moves: Move[] = [[`${what} completes`, () => this.io.end(write)]];
    if (faultsLeft >= 1) moves.push([`${what} is lost`, () => this.misplace(write, null)]);
    for (const place of faultsLeft >= 2 && this.disk.scope.allKinds ? this.disk.places : []) {
      if (place === write.place) continue;
      moves.push([`${what} is misplaced to ${place.name}`, () => this.misplace(write, place)]);
    }
    return moves;
  }

  private misplace(write: Write, target: Place | null): void {
    const { facts, io } = this;
    const slots = changedSlots(io.image.sectors[write.place.index]!, write.sector, write.place);
    const missed = [...new Set([...facts.missed, ...slots])].sort((a, b) => a - b);
    this.facts = changed(facts, { missed, faults: facts.faults + (target === null ? 1 : 2) });
    io.end(write, target);
  }

  protected write(prepare: Prepare): void {
    const { unreported } = this;
    unreported.push(prepare);
    this.journal.writePrepare(prepare.buffer, () => {
      unreported.splice(unreported.indexOf(prepare), 1);
    });
  }

  /** How far the scope lets this log grow. */
  protected opMaxAfter(head: Prepare): number {
    const { start, ops, prepares } = this.disk.scope;
    return Math.min(head.op + prepares - this.world.made.length, start.head + ops);
  }

  /** The primary of the latest view prepares ops until its log reaches `op`. */
  protected prepareUpTo(op: number): void {
    while (this.world.head.op < op) {
      const { view, commit, made } = this.world;
      const head = this.disk.prepares.after(this.world.head, view, commit);
      this.world = changed(this.world, { head, made: [...made, head] });
    }
  }

  /** The ops above the checkpoint that the scope's slots hold, up to `head`. */
  protected opsUpTo(head: number): number[] {
    const { checkpointed, slotCount } = this.journal;
    const ops: number[] = [];
    for (let op = checkpointed + 1; op <= head; op += 1) {
      if (this.disk.slots.includes(op % slotCount)) ops.push(op);
    }
    return ops;
  }

  protected promise(prepare: Prepare): void {
    const { facts } = this;
    if (facts.acknowledged.includes(prepare)) return;
    const acknowledged = [...facts.acknowledged, prepare].sort((a, b) => a.op - b.op);
    this.facts = changed(facts, { acknowledged });
  }

  protected keepPromises(isKept: (prepare: Prepare) => boolean): void {
    this.facts = changed(this.facts, { acknowledged: this.facts.acknowledged.filter(isKept) });
  }

  /** @param op - Committed, and executed here. */
  protected *checkpointAt(op: number): Iterable<Move> {
    const { journal, superblock, world } = this;
    if (world.checkpoints === this.disk.scope.checkpoints || op <= journal.checkpointed) return;
    yield [
      `it checkpoints at op ${op}`,
      () => {
        superblock.updateCheckpoint(op, ancestor(world.head, op).buffer.words, () => {});
        this.io.store(superblock);
        journal.checkpointDurable(op);
        this.keepPromises((prepare) => prepare.op > op);
        this.world = changed(world, { checkpoints: world.checkpoints + 1 });
      },
    ];
  }

  get key(): string {
    const { io, journal, state } = this;
    const ring = journal["writes"].headerRing["ring"].words;
    const slots = this.disk.slots.map((slot) => [
      journal["ops"][slot] === -1
        ? []
        : [journal.headers[slot * headerWords], journal["dirty"][slot]],
      journal["faultyOps"][slot],
      ring[slot * headerWords],
    ]);
    return [
      io.image.id,
      io.inFlight.map(({ place, sector }) => `${place.index}:${sector.id}`).sort(),
      this.unreported.map(({ id }) => id),
      slots,
      journal["clearing"],
      journal["writes"].headerRing["sectorWaiting"],
      journal["writes"].headerRing["sectorQueued"],
      [state.status, state.op, state.commitMax],
      factsKey(this.facts),
      worldKey(this.world, this.disk.scope),
    ].join("|");
  }
}
