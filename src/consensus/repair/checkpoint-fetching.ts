/**
 * The first step in opening a replica after a state sync: fetches every block of the checkpoint into its file
 * (storage/checkpoint/checkpoint-fetch.ts). A cluster under load does not wait: peers keep blocks that later
 * checkpoints replace for only about one interval. The replica therefore moves to a newer checkpoint, without closing
 * anything, when peers deny a block, or when its checkpoint is complete and a newer one exists.
 *
 *            ┌─────────── denied, or none has come for long: a newer checkpoint ────────────┐
 *            ▼                                                                              │
 *   superblock there ──▶ fetching ── all is here ──▶ looking for a newer one ── there is ───┘
 *                                                              │ none, or the log reaches back far enough
 *                                                              ▼
 *                                                    superblock: complete
 *
 * The storage opens next, and peers' journals must still hold the log from the checkpoint on. They reach back a little
 * over two intervals, so the replica should open with a recent checkpoint.
 *
 * Under heavy load, each checkpoint may be superseded before it is complete. Primaries throttle for a replica that
 * fetches (sync-pace.ts), but only up to a limit. The replica therefore relaxes
 * its requirement with each complete checkpoint that it abandons.
 *
 * If the cluster needs this replica meanwhile, it joins with its journal, which *pins* the checkpoint. Another move then
 * reopens the replica, because the journal's ring of live ops begins at the checkpoint. On a full disk it
 * moves although it cannot fetch, because an old checkpoint would keep it from acknowledging new sessions.
 *
 * Invariants:
 * - Only an update of the superblock keeps the replica from joining. Abandoning a fetch does not: it waits for the
 *   writes of the blocks that have arrived, and on a full disk those never end.
 * - The superblock refers to a checkpoint before any of its blocks is written, because those writes may overwrite
 *   blocks of another checkpoint.
 * - The superblock marks a checkpoint complete only when all of it is durable.
 * - Any peer's checkpoint is acceptable, because it covers only committed ops. The log and the view still come from
 *   this replica's own superblock.
 */

import type { Message } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import { checkpointStateSize } from "../../core/limits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import { CheckpointFetch } from "../../storage/checkpoint/checkpoint-fetch.ts";
import type { StorageEngine } from "../../storage/engine.ts";
import type { Superblock } from "../../wal/superblock.ts";
import { viewHeader } from "../../wire/replica-headers.ts";
import type { BlockRepair } from "./block-repair.ts";
import { acceptsCheckpoint, copyCheckpoint } from "./state-sync.ts";

/** Ticks between two requests for a newer checkpoint: 50 ms, doubling up to 500 ms. */
const askTicksMin = 5;
const askTicksMax = 50;

/** The fetch is stuck after this many ticks without a block: 500 ms. Peers may be silent or down. */
const stuckTicks = 50;

/** Wait for peers to report a newer checkpoint: 200 ms. */
const answerTicks = 20;

/** Wait for a checkpoint that peers are about to make durable: 1 s. */
const freshTicks = 100;

/** After abandoning this many complete checkpoints, the replica accepts any that peers' journals still reach. */
const choosyMovesMax = 2;
/** After this many, it accepts any. It then acknowledges, which makes primaries of every release throttle. */
const wholeMovesMax = 4;

interface CheckpointFetchingOptions {
  readonly superblock: Superblock;
  /** Not open yet. */
  readonly storage: StorageEngine;
  readonly blocks: BlockRepair;
  /** Gets the checkpoint's stored replies, once all its blocks are here (reply-fetching.ts). */
  readonly fetchReplies: (fetch: CheckpointFetch, onDone: () => void) => void;
  /** Asks all others for their checkpoint. */
  readonly ask: () => void;
  /** Stops the replica and moves it to the checkpoint of this `view`. */
  readonly reopenAt: (view: Message) => void;
  /** The disk is full, and the checkpoint is too old for the replica to acknowledge another op. */
  readonly isLeftBehind: () => boolean;
  /** A stop was asked for. */
  readonly isStopped: () => boolean;
}

export class CheckpointFetching {
  /** Moves to a newer checkpoint so far. */
  moves = 0;
  private readonly options: CheckpointFetchingOptions;
  private readonly fetch: CheckpointFetch;
  private readonly onDone: (error: string | null) => void;
  private readonly checkpoint = new Uint32Array(checkpointStateSize / 4);
  /** Moves that abandoned a complete checkpoint. */
  private wholeMoves = 0;
  /** Fetching is paused for a superblock update: a move, or the completion. */
  private moving = false;
  /** The fetch is being given up for a move, which `pin` can still call off. */
  private abandoning = false;
  private pinned = false;
  /** Ticks since the current checkpoint became complete; −1 while it is incomplete. */
  private ticksWhole = -1;
  private ticksToAsk = 0;
  private askTicks = askTicksMin;
  /** The highest op that peers have reported since then; 0 until one answers. */
  private head = 0;

  /** @param onDone - Receives null when the superblock's checkpoint is complete, or else what is wrong with it. */
  constructor(options: CheckpointFetchingOptions, onDone: (error: string | null) => void) {
    this.options = options;
    this.onDone = onDone;
    const { storage } = options;
    this.fetch = new CheckpointFetch(storage.grid, storage.state.indexes.constants);
  }

  /** Fetches the checkpoint that the superblock refers to. */
  start(): void {
    const { superblock } = this.options;
    assert(superblock.syncing, "there is something to fetch");
    this.moving = false;
    this.ticksWhole = -1;
    this.askSoon();
    this.fetch.run(superblock.storageRoot, superblock.syncOpMin, (error) => {
      if (this.options.isStopped()) return;
      if (error !== null) {
        this.onDone(error);
        return;
      }
      this.options.fetchReplies(this.fetch, () => {
        this.ticksWhole = 0;
        this.head = 0;
        this.askSoon();
        this.tick();
      });
    });
  }

  private askSoon(): void {
    this.ticksToAsk = 0;
    this.askTicks = askTicksMin;
  }

  /** Keeps the superblock at its checkpoint from now on. Returns false if it is being updated; try again later. */
  pin(): boolean {
    if (!this.moving) this.pinned = true;
    return this.pinned;
  }

  /** Every block and stored reply of the current checkpoint is in the file. */
  get whole(): boolean {
    return this.ticksWhole >= 0;
  }

  /** For operators. It falls after a move to a newer checkpoint. */
  get percent(): number {
    return this.whole ? 100 : this.fetch.percent;
  }

  /** Once pinned, a move does not wait for the old fetch, because reopening ends its writes. */
  private get isBusy(): boolean {
    return this.moving || (this.abandoning && !this.pinned);
  }

  /** Every 10 ms. */
  tick(): void {
    if (this.isBusy) return;
    if (this.whole) {
      if (this.mayOpen()) {
        this.complete();
        return;
      }
      this.ticksWhole += 1;
    } else if (!this.needsNewer) {
      return;
    }
    if (this.ticksToAsk > 0) {
      this.ticksToAsk -= 1;
      return;
    }
    this.options.ask();
    this.ticksToAsk = this.askTicks - 1;
    this.askTicks = Math.min(askTicksMax, 2 * this.askTicks);
  }

  /** For an incomplete checkpoint. On a full disk, the replica asks for no more blocks, so none is denied or late. */
  private get needsNewer(): boolean {
    const { blocks, isLeftBehind } = this.options;
    if (this.pinned && isLeftBehind()) return true;
    return this.fetch.reading && (blocks.isDenied || blocks.stuckTicks >= stuckTicks);
  }

  /** Whether to open the complete checkpoint instead of waiting for a newer one. */
  private mayOpen(): boolean {
    assert(this.whole, "only a complete checkpoint is opened");
    if (this.ticksWhole < answerTicks && this.head === 0) return false;
    if (this.ticksWhole >= freshTicks || this.isFreshEnough) return true;
    const { checkpointOp, formatOptions } = this.options.superblock;
    // If the head is further ahead, peers will soon have the next checkpoint.
    return this.head <= checkpointOp + Math.floor((formatOptions.checkpointInterval * 5) / 4);
  }

  /** Whether to keep the complete checkpoint even if a newer one exists or is imminent. */
  private get isFreshEnough(): boolean {
    if (this.pinned) return true;
    if (this.wholeMoves < choosyMovesMax) return false;
    if (this.wholeMoves >= wholeMovesMax) return true;
    const { checkpointOp, formatOptions } = this.options.superblock;
    // The cluster advances while this replica fetches the log.
    const ahead = Math.floor(formatOptions.checkpointInterval / 4);
    return this.head + ahead <= checkpointOp + formatOptions.slotCount;
  }

  /** A peer has answered the request for its checkpoint. */
  onCheckpoint(view: Message): void {
    const { superblock } = this.options;
    if (this.isBusy) return;
    if (this.whole) this.head = Math.max(this.head, u64ReadNumber(view.words, viewHeader.word.op));
    if (!acceptsCheckpoint(superblock, view)) return;
    if (this.whole ? !this.isFreshEnough : this.needsNewer) {
      if (this.pinned) this.options.reopenAt(view);
      else this.move(view);
    }
  }

  private move(view: Message): void {
    assert(!this.moving, "the superblock makes one move at a time");
    assert(!this.pinned, "the checkpoint does not move under an open journal");
    copyCheckpoint(view, this.checkpoint);
    if (this.whole) {
      this.wholeMoves += 1;
      this.moveSuperblock();
      return;
    }
    this.abandoning = true;
    this.fetch.abandon(() => {
      this.abandoning = false;
      if (this.options.isStopped()) return;
      if (this.pinned) this.start();
      else this.moveSuperblock();
    });
  }

  private moveSuperblock(): void {
    const { superblock, isStopped } = this.options;
    this.moving = true;
    this.moves += 1;
    const { view, logView, commitMax, viewHeaders, viewHeaderCount: count } = superblock;
    superblock.updateSync(this.checkpoint, 0, view, logView, commitMax, viewHeaders, count, () => {
      if (!isStopped()) this.start();
    });
  }

  private complete(): void {
    assert(this.whole, "every block is durable before the superblock says so");
    assert(!this.moving, "the superblock still names the fetched checkpoint");
    this.moving = true;
    this.options.superblock.updateSyncComplete(() => {
      if (!this.options.isStopped()) this.onDone(null);
    });
  }

  /** Holds between events; see invariants.ts. */
  assertInvariants(): void {
    const { superblock } = this.options;
    assert(
      this.moving || superblock.syncing,
      "the superblock marks a fetched checkpoint incomplete",
    );
    assert(!this.whole || !this.fetch.reading, "no block of a complete checkpoint is being read");
    assert(this.ticksWhole <= freshTicks, "the wait for a newer checkpoint ends");
    assert(this.wholeMoves <= wholeMovesMax, "only a few complete checkpoints are abandoned");
    assert(this.ticksToAsk < askTicksMax, "peers are asked for a newer checkpoint regularly");
  }
}
