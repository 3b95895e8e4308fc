/**
 * The life cycle of replicas: starts, crashes and lost disks. It passes their events to the load, the listeners, the
 * trace and the counters.
 */

import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Canary } from "./canaries/canary.ts";
import { watchConnectedClients } from "./checkers/connected-clients.ts";
import { DurableStates } from "./checkers/durable-states.ts";
import { watchPackedWords } from "./checkers/packed-words.ts";
import { watchScrubbing } from "./checkers/scrubbing.ts";
import { watchStoredReplies } from "./checkers/synced-replies.ts";
import { compareUsedBlocks } from "./checkers/used-blocks.ts";
import { Witness } from "./checkers/witness.ts";
import { strainSteps } from "./expiry-steps.ts";
import { RaiseWatch } from "./levels/raise-watch.ts";
import { launchText, thisRelease } from "./levels/release.ts";
import type { Listeners } from "./listeners.ts";
import { observe } from "./observe.ts";
import { observeRuns } from "./observe-runs.ts";
import { type Place, PlaceState } from "./place.ts";
import { stepClusterTime } from "./pulse-border.ts";
import { watchReplacement } from "./reach/replacements.ts";
import { watchRoom } from "./reach/room.ts";
import type { Simulation } from "./simulation.ts";
import { slowDownSync } from "./slow-syncs.ts";
import { watchSpills } from "./spills.ts";
import { holdLog } from "./state-query.ts";
import { type Counts, Kind } from "./trace.ts";
import { watched } from "./watched.ts";

/** A process that gave up, or that the faults killed, ends after this time. Microseconds. */
export const exitUs = 1000;

export class Replicas {
  committedMax = 0;
  viewMax = 0;
  readonly counts: Counts = {};
  readonly raise: RaiseWatch;
  readonly states: DurableStates;
  /** Per replica: what had been committed when its disk was lost. */
  private readonly lostAt: number[] = [];
  private readonly witness: Witness;

  /** @param random - Of the faults. */
  constructor(
    private readonly simulation: Simulation,
    private readonly listeners: Listeners,
    private readonly canary: Canary | null,
    private readonly random: Prng,
  ) {
    const { places, layout, atlas, replicaCount, swarm } = simulation;
    this.raise = new RaiseWatch(simulation, this.counts);
    this.witness = new Witness({
      machines: places,
      layout,
      atlas,
      replicaCount,
      quorums: quorumsFor(replicaCount),
      checkpointInterval: swarm.preset.checkpointInterval,
      fail: (reason) => simulation.fail(reason),
      onObjection: (replica, message) =>
        simulation.note(places[replica]!, "wrongly sends", () =>
          simulation.acquaintances.message(message),
        ),
    });
    const isDoomed = (place: Place): boolean => simulation.faults.budget.isDoomed(place);
    this.states = new DurableStates(this.witness, canary, isDoomed);
  }

  private count(name: string): void {
    this.counts[name] = (this.counts[name] ?? 0) + 1;
  }

  // ── Processes and disks ──────────────────────────────────────────────────────────────────────

  start(place: Place): void {
    if (place.state !== PlaceState.down) return;
    const { trace, load, faults, rollout } = this.simulation;
    place.launch = rollout.launch(place);
    trace.record(Kind.start, place.index, place.starts, 0);
    if (trace.logging) {
      trace.log(place.name, "start", `number ${place.starts + 1}, ${launchText(place.launch)}`);
    }
    if (place.starts > 0) this.count("restarts");
    load.onReplicaStart(place.index);
    this.raise.onStart(place);
    this.states.onStart(place);
    faults.boot(place);
    place.start();
    faults.onStart(place);
  }

  crash(place: Place, power: boolean, downUs: number): void {
    const { trace, load, faults, callbacks, clientCount, phases } = this.simulation;
    this.raise.onCrash(place);
    place.crash(power);
    this.states.onCrash();
    faults.onCrash(place, power);
    trace.record(Kind.crash, place.index, power ? 1 : 0, place.starts);
    load.onReplicaCrash(place.index);
    for (let client = 0; client < clientCount; client += 1) load.onDisconnect(client, place.index);
    const { generation } = place;
    callbacks.after(downUs, () => {
      if (place.generation === generation && !phases.done) this.start(place);
    });
  }

  /** The disk is gone; a new one was given to the replica, and `pacioli recover` was run on it. */
  loseDisk(place: Place, downUs: number): void {
    if (place.state !== PlaceState.down) this.crash(place, true, downUs);
    this.raise.checker.losingDisk(place.index);
    this.states.losingDisk(place);
    this.simulation.replaceDisk(place);
    this.listeners.diskLost(place.index);
    this.simulation.faults.echoes.onDiskLost(place);
    this.witness.diskLost(place.index);
    this.lostAt[place.index] = this.committedMax;
  }

  /** A lost replica counts again when all that was committed by then is durable on its new disk. */
  noticeRecovered(): void {
    const { places, atlas, trace, faults } = this.simulation;
    faults.budget.review();
    for (const place of places) {
      if (!atlas.isLost(place.index) || place.state !== PlaceState.up) continue;
      const { superblock } = place.parts!;
      if (superblock.recovering || superblock.checkpointOp < this.lostAt[place.index]!) continue;
      atlas.found(place.index);
      this.count("disks recovered");
      if (trace.logging) trace.log(place.name, "recovered", "");
    }
  }

  // ── What they do ─────────────────────────────────────────────────────────────────────────────

  onComposed(place: Place, parts: ReplicaParts): void {
    const { simulation, listeners } = this;
    const { load } = simulation;
    // Canaries and the checks of the storage's inside are written for today's code.
    const current = place.launch.release === thisRelease;
    if (simulation.phases.done) holdLog(place);
    observe(place, parts, {
      onPrepareWritten: (op, prepare, words) => {
        listeners.written(place.index, parts.replica.logView, words);
        load.onPrepareWritten(place.index, op, prepare);
      },
      onExecuted: (op, prepare) => this.onExecuted(place, op, prepare),
      onCheckpoint: (op) => this.onCheckpoint(place, op),
      onMovedOn: (op) => {
        load.onStateSync(place.index, op);
        load.onCheckpoint(place.index, op, place.checkpointId());
      },
      onFrozen: (op) => {
        const wrong = current ? compareUsedBlocks(parts.storage) : null;
        if (wrong !== null) simulation.fail(`${place.name} has, at checkpoint ${op}, ${wrong}`);
      },
    });
    this.witness.follow(parts);
    this.states.follow(place, parts);
    this.raise.onComposed(place, parts);
    if (current) this.instrument(place, parts);
    const { view, logView } = parts.superblock;
    listeners.started(place.index, view, logView);
    // A power cut after the superblock had moved, before the replica could say so. It may execute ops before it is open.
    const { checkpointOp } = parts.superblock;
    if (checkpointOp > place.executedMax) load.onStateSync(place.index, checkpointOp);
    // Prepares may name the checkpoint that the replica starts from, even the empty state. The replica may have been
    // killed before it reported that checkpoint, and may make the next one before it is open.
    load.onCheckpoint(place.index, checkpointOp, place.checkpointId());
  }

  private instrument(place: Place, parts: ReplicaParts): void {
    const { simulation } = this;
    const { atlas, faults } = simulation;
    observeRuns(parts.storage, this.counts);
    watchReplacement(parts);
    const fail = (reason: string): never => simulation.fail(reason);
    watchPackedWords(place.name, parts.storage, fail);
    watchStoredReplies(place, parts, atlas, fail);
    watchScrubbing(place, parts, { atlas, fail, count: (name) => this.count(name) });
    if (simulation.options.themed && place.clock.pulseBorder) stepClusterTime(parts);
    faults.amnesia.onComposed(place, parts);
    faults.echoes.onComposed(place, parts);
    faults.staleReads.onComposed(place, parts);
    faults.fullDisks.onComposed(place, parts);
    watchConnectedClients(parts, (clients) => simulation.load.onRegister?.(clients));
    watchRoom(place, parts);
    watchSpills(parts, (name) => this.count(name));
    this.watchPausedOps(parts);
    strainSteps(parts, simulation);
    slowDownSync(faults, place, parts);
    simulation.trials?.onComposed(parts);
    this.canary?.install(parts, { place, simulation });
  }

  private watchPausedOps({ replica }: ReplicaParts): void {
    const { primary, pulses } = replica;
    const note = (op: number): void => {
      if (pulses.paused) this.simulation.load.onPausedOp?.(op);
    };
    primary["prepare"] = watched(primary["prepare"], { before: () => note(replica.op + 1) });
    primary.delaysRead = watched(primary.delaysRead, { before: note });
  }

  private onExecuted(place: Place, op: number, prepare: Uint8Array): void {
    const { trace, load } = this.simulation;
    const replayed = op <= place.executedMax;
    const isNew = op > this.committedMax;
    place.executedMax = Math.max(place.executedMax, op);
    this.committedMax = Math.max(this.committedMax, op);
    this.viewMax = Math.max(this.viewMax, place.parts!.replica.view);
    executedChecksum.set(prepare.subarray(0, 4));
    trace.record(Kind.execute, place.index, op, executedWord[0]!);
    if (trace.logging) {
      const { replica } = place.parts!;
      const again = replayed ? " again" : "";
      const state = `view ${replica.view}, committed ${replica.commitMax}, head ${replica.op}`;
      const what = this.simulation.acquaintances.prepare(prepare);
      trace.log(place.name, "execute", `op ${op}${again} ${what}; ${state}`);
    }
    load.onPrepareExecuted(place.index, op, prepare, replayed);
    this.raise.onExecuted(place, op, prepare, isNew, replayed);
  }

  private onCheckpoint(place: Place, op: number): void {
    const { trace, load } = this.simulation;
    const id = place.checkpointId();
    this.count("checkpoints");
    trace.record(Kind.checkpoint, place.index, op, id[0]!);
    if (trace.logging) trace.log(place.name, "checkpoint", `op ${op}`);
    load.onCheckpoint(place.index, op, id);
  }

  onOpened(place: Place): void {
    const { trace, load } = this.simulation;
    const { replica } = place.parts!;
    place.syncing = false;
    this.viewMax = Math.max(this.viewMax, replica.view);
    trace.record(Kind.open, place.index, replica.commitMin, replica.view);
    if (trace.logging) {
      trace.log(place.name, "open", `view ${replica.view} committed ${replica.commitMin}`);
    }
    this.simulation.faults.wrecks.onOpened(place);
    load.onReplicaOpen(place.index);
  }

  onMoved(place: Place): void {
    const { simulation } = this;
    const { trace, load, callbacks } = simulation;
    const op = place.parts!.superblock.checkpointOp;
    this.count("state syncs");
    place.syncing = true;
    if (trace.logging) trace.log(place.name, "state sync", `to op ${op}`);
    if (place.disk.writesInFlight > 0) {
      simulation.fail(`${place.name} moved to another checkpoint and is writing still`);
    }
    const { generation } = place;
    callbacks.after(0, () => {
      if (place.generation !== generation) return;
      load.onStateSync(place.index, op);
      this.crash(place, false, exitUs);
    });
  }

  onFatal(place: Place, text: string): void {
    const { simulation } = this;
    simulation.note(place, "gave up", text);
    const { budget, wrecks } = simulation.faults;
    const unusable = budget.isDoomed(place) && /superblock/i.test(text);
    const refuses =
      unusable || this.raise.isRefusal(place, text) || wrecks.explainsRefusal(place, text);
    // A cluster member with the current code waits for room.
    const stopsWhenFull = simulation.replicaCount === 1 || place.launch.release !== thisRelease;
    const isFull = stopsWhenFull && /no space left/i.test(text);
    if (!refuses && !place.fatalAllowed && !place.disk.failing && !isFull) {
      simulation.fail(`${place.name} gave up: ${text}`);
    }
    this.count("gave up");
    const { generation } = place;
    simulation.callbacks.after(exitUs, () => {
      if (place.generation !== generation) return;
      const { moments } = simulation.faults;
      const laterUs = moments.part(`return of ${place.name}`, () => this.random.below(2_000_000));
      if (unusable) {
        this.count("files recovered after damage");
        this.loseDisk(place, 10 * exitUs + laterUs);
      } else {
        this.crash(place, false, 10 * exitUs + laterUs);
      }
    });
  }
}

const executedChecksum = new Uint8Array(4);
const executedWord = new Uint32Array(executedChecksum.buffer);
