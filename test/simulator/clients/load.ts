/**
 * The load of one seed: its clients, what they ask for, and the checkers that judge the answers.
 * Made once per seed by the world, which tells it what replicas do.
 */

import { Command, frame, prepareHeader } from "../../../src/wire/header.ts";
import { CopyOperation } from "../../reference/copies.ts";
import { Checkers } from "../checkers/checkers.ts";
import type { ConnectedClients } from "../checkers/connected-clients.ts";
import { drawClocks, rightTime, type WallClocks } from "../clock.ts";
import { strainsSteps } from "../expiry-steps.ts";
import type { CreateLoad, Load, Pause, Prompts, World } from "../interfaces.ts";
import { watchLedger } from "../reach/ledger.ts";
import { countAnswer } from "../reach/replicas.ts";
import { BookWorkload } from "../workload/books.ts";
import { feedRequest } from "../workload/feed.ts";
import { Themes } from "../workload/themes.ts";
import { type GeneratedRequest, Workload } from "../workload/workload.ts";
import { Client, ClientCounts } from "./client.ts";
import { createClockRange } from "./clock-range.ts";
import { currentClient, releasedClient } from "./libraries.ts";
import { drawManners } from "./mischief.ts";
import { Program, ProgramCounts } from "./program.ts";

/** A request of the liveness phase that takes longer has been forgotten. Simulated time. */
const waitMaxUs = 120_000_000;

export const createLoad: CreateLoad = (world) => new SimulatedLoad(world);

class SimulatedLoad implements Load {
  private readonly checkers: Checkers;
  private readonly workload: Workload;
  private readonly clients: Client[] = [];
  private readonly programs: Program[] = [];
  private readonly counts = new ClientCounts();
  private readonly programCounts = new ProgramCounts();
  private readonly wallClocks: WallClocks;
  /** How far the clock that stamps requests is from a right one. Nanoseconds. */
  private clockOff = 0n;
  /** An op has been executed at a format level with books. */
  private keepsBooks = false;

  constructor(private readonly world: World) {
    const { clientsMax, clients, programs } = world.options;
    const wallClocks = drawClocks(world.seed, world.options.clocks);
    this.wallClocks = wallClocks;
    this.checkers = new Checkers({
      clientsMax,
      waitMaxUs,
      pulseEntriesMax: world.options.pulseEntriesMax,
      fail: (reason) => world.fail(reason),
      clocks: createClockRange(wallClocks),
    });
    watchLedger(this.checkers.ledger);
    const coarse = {
      stepNs: BigInt(wallClocks.stepUs) * 1000n,
      now: () => rightTime(wallClocks, world.nowUs) + this.clockOff,
    };
    const coarseClock = wallClocks.stepUs > 1 ? coarse : null;
    const manners = {
      ...drawManners(world.random("load.manners")),
      ...(world.options.hasRoles ? { offenceShare: 0, crashShare: 0, beatUs: 0 } : {}),
    };
    const themes = world.options.themed ? new Themes(world.seed, world.options) : null;
    const [bookRequest, copyRequest] = [this.bookRequests(), this.copyRequests()];
    const instead = (bodySizeMax: number) => copyRequest(bodySizeMax) ?? bookRequest(bodySizeMax);
    const now = () => this.checkers.timestamps.last;
    this.workload = new Workload(
      world.random("load.workload"),
      { ...world.options, coarseClock, themes, instead, now },
      this.checkers.ledger,
    );
    const { workload, checkers, counts } = this;
    const house = { world, workload, checkers, manners, counts, flurrySize: this.flurrySizes() };
    for (let endpoint = 0; endpoint < clients - programs; endpoint += 1) {
      this.clients.push(new Client(endpoint, house, world.random(`load.client.${endpoint}`)));
    }
    const programHouse = { world, checkers, counts: this.programCounts };
    for (let endpoint = clients - programs; endpoint < clients; endpoint += 1) {
      const random = world.random(`load.program.${endpoint}`);
      // Seeds that time their clients judge today's code.
      const choice = world.random(`load.library.${endpoint}`);
      const isOld = !world.options.patient && choice.chance(0.25);
      const library = isOld ? releasedClient() : currentClient;
      this.programs.push(new Program(endpoint, programHouse, random, library));
    }
  }

  private flurrySizes(): () => number {
    const random = this.world.random("load.windows");
    const share = this.world.options.flurryShare ?? [0, 0.03, 0.1, 0.5][random.below(4)]!;
    return () =>
      this.checkers.ledger.books.level >= 7 && this.keepsBooks && random.chance(share)
        ? random.range(2, 24)
        : 0;
  }

  private bookRequests(): (bodySizeMax: number) => GeneratedRequest | null {
    const { bookShare = 0 } = this.world.options;
    const { ledger, timestamps } = this.checkers;
    const random = this.world.random("load.books");
    const options = { names: 2, itemsMax: 12, now: () => timestamps.last };
    const books = new BookWorkload(random, ledger.books, options);
    return (bodySizeMax) => {
      if (!this.keepsBooks || !random.chance(bookShare)) return null;
      const holds = strainsSteps(this.world) && random.chance(0.25);
      return holds ? books.shortHolds(bodySizeMax) : books.nextOrBundle(bodySizeMax);
    };
  }

  /** Copies come in runs, because any ordinary transfer finishes a copy, and overtakes the copies on their way. */
  private copyRequests(): (bodySizeMax: number) => GeneratedRequest | null {
    const random = this.world.random("load.copies");
    let isMoving = true;
    return (bodySizeMax) => {
      if (!this.keepsBooks || !this.world.options.copies) return null;
      if (random.chance(0.2)) return feedRequest(random, this.checkers.ledger);
      if (random.chance(0.05)) isMoving = !isMoving;
      if (!random.chance(isMoving ? 0.9 : 0.05)) return null;
      const ofAccounts = random.chance(this.checkers.ledger.accounts.size < 8 ? 0.7 : 0.1);
      return this.workload.next(bodySizeMax, CopyOperation[ofAccounts ? "accounts" : "transfers"]);
    };
  }

  start(): void {
    for (const client of this.clients) client.start();
    for (const program of this.programs) program.start();
  }

  onMessage(client: number, replica: number, message: Uint8Array): void {
    countAnswer(message);
    // Every reply is checked, even one that no client waits for any more.
    if (message[frame.at.command] === Command.reply) this.checkers.replies.onReply(message);
    this.clients[client]!.onMessage(replica, message);
  }

  onDisconnect(client: number, replica: number): void {
    this.clients[client]?.onDisconnect(replica);
  }

  onPrepareWritten(): void {
    // Only executed ops are checked. A prepare that was only written may be replaced.
  }

  onPrepareExecuted(replica: number, _op: number, prepare: Uint8Array, replayed: boolean): void {
    if (!replayed) this.compareClock(prepare);
    this.keepsBooks ||= prepare[prepareHeader.at.level]! >= 4;
    this.checkers.onExecuted(replica, prepare, this.world.nowUs);
  }

  private compareClock(prepare: Uint8Array): void {
    const { stepUs } = this.wallClocks;
    if (stepUs === 1) return;
    const view = new DataView(prepare.buffer, prepare.byteOffset, prepare.length);
    const time = view.getBigUint64(prepareHeader.at.timestamp, true);
    // On the average half a step has passed since the last time that it can show.
    const shown = time + BigInt(stepUs) * 500n;
    this.clockOff = shown - rightTime(this.wallClocks, this.world.nowUs);
  }

  onRegister(clients: ConnectedClients): void {
    this.checkers.sessions.connected.set(clients.checksum, clients);
  }

  onPausedOp(op: number): void {
    this.checkers.deadlines.pausedOps.add(op);
  }

  onCheckpoint(replica: number, op: number, id: Uint32Array): void {
    this.checkers.checkpoints.durable(replica, op, id);
  }

  onStateSync(replica: number, op: number): void {
    this.checkers.history.synced(replica, op);
  }

  onReplicaStart(replica: number): void {
    this.checkers.history.restarted(replica);
  }

  onReplicaOpen(replica: number): void {
    const { commitMin } = this.world.replica(replica);
    const { history } = this.checkers;
    history.standsAt(replica, commitMin);
    if (this.world.replicaCount === 1 && commitMin < history.head) {
      this.world.fail(`op ${history.head} was executed, and only ${commitMin} ops are left`);
    }
  }

  onReplicaCrash(replica: number): void {
    this.checkers.history.restarted(replica);
  }

  readonly prompts: Prompts = {
    write: () => this.clients.some((client) => client.writeNow()),
    read: (view) => this.clients.map((client) => client.readNow(view)).includes(true),
    acknowledged: () => this.checkers.replies.acknowledged,
  };

  get answered(): number {
    return this.counts.answered + this.programCounts.answered;
  }

  expiries(): readonly bigint[] {
    return this.checkers.ledger.expiries();
  }

  get idle(): boolean {
    return this.checkers.liveness.idle;
  }

  get pauses(): readonly Pause[] {
    return this.programs.map((program) => program.pause);
  }

  waitedUs(client: number): number {
    const { nowUs } = this.world;
    return nowUs - (this.checkers.liveness.sinceUs(client) ?? nowUs);
  }

  get waitingText(): string {
    return this.checkers.liveness.waitingText;
  }

  onHealed(): void {
    this.checkers.liveness.healed(this.world.nowUs);
  }

  finish(core: readonly number[]): void {
    this.checkers.finish(
      core.map((index) => {
        const replica = this.world.replica(index);
        return {
          index,
          commitMin: replica.commitMin,
          query: (operation: number, body: Uint8Array) => replica.query(operation, body),
          sessions: replica.parts?.sessions ?? null,
        };
      }),
    );
    for (const program of this.programs) program.finish();
  }

  get figures(): Readonly<Record<string, number>> {
    const { checkers, counts, programCounts } = this;
    const { ledger, replay, replies, sessions } = checkers;
    return {
      "sessions begun": counts.sessions,
      "sessions pushed out": sessions.evictions,
      "connected clients spared": sessions.spared,
      "clients evicted": counts.evictions,
      "clients crashed": counts.crashes,
      "requests repeated": counts.repeats,
      "old requests sent again": counts.echoes,
      "requests to be dropped": counts.strays,
      "requests to be evicted for": counts.offences,
      "requests in groups": replay.counts.grouped,
      "writes behind an unanswered one": replay.windows.counts.followed,
      "writes skipped in a window": replay.windows.counts.skipped,
      "writes that filled a window": replay.windows.counts.full,
      "replies judged": replies.counts.replies,
      "replies ahead of their op": replies.counts.early,
      "queries judged": replay.counts.queries,
      "reads without the log": replies.counts.unlogged,
      "queries answered anew": replies.counts.repeatedQueries,
      "reads of the feed judged": replay.counts.feedPages,
      "pulses judged": replay.counts.pulses,
      "pulses that left a due transfer": replay.ledger.pulses.cutShort,
      "accounts created": ledger.accounts.size,
      "transfers created": ledger.transfers.size,
      "transfers expired": replay.expired,
      "transfer ids burnt": ledger.usedUpIds.size,
      "seeds with entries": Math.min(1, ledger.books.booked.length),
      "seeds with several books in a request": +ledger.books.seen.has("bundle of several books"),
      "entries and their expiries": ledger.books.booked.length,
      "calls of programs answered": programCounts.answered,
      "calls through a released client": programCounts.answeredReleased,
      "calls surely not executed": programCounts.notExecuted,
      "calls perhaps executed": programCounts.unknown,
      "events asked for again": programCounts.askedAgain,
      "clients of programs": programCounts.clients,
      "of them evicted": programCounts.evictions,
    };
  }
}
