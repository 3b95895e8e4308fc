/**
 * An operator stops a replica, which runs its real wind-down (server/driver.ts) in the order of `Server.stop`:
 *
 *   signal ─▶ wind-down ─▶ the replica stops ─▶ the log is closed ─▶ exit ─▶ start
 *
 * A single server winds down with pulses and a final checkpoint, and the primary of a cluster with a handover.
 * The signal often waits for a request in flight, and the process often dies on the way. Other faults go on meanwhile.
 *
 * Invariant: each stop draws from a stream of its own, so it is the same whichever faults a shrunk seed leaves out.
 */
import { closeLog } from "../../src/consensus/close-log.ts";
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Driver } from "../../src/server/driver.ts";
import { checkClosedLog } from "./checkers/closed-log.ts";
import type { Faults } from "./faults.ts";
import { thisRelease } from "./levels/release.ts";
import { type Place, PlaceState } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";
import { exponential, logarithmicRange, Stream, stream } from "./streams.ts";
import { watched } from "./watched.ts";

const second = 1_000_000;

const completed = situation("final checkpoint: the next start has nothing to replay");
const interrupted = situation("final checkpoint: the process dies before its exit");
const handedOver = situation("clean stop: the primary has handed over");

/** Few stops take more loop turns. */
const turnsMax = 100;

/** Apart from the other streams of the swarm. */
const stopsStream = 746;

/** The mean time between stops, or 0. Microseconds. */
export function drawStopUs(seed: bigint, replicaCount: number): number {
  const random = stream(seed, Stream.swarm, stopsStream);
  if (!random.chance(replicaCount === 1 ? 0.6 : 0.3)) return 0;
  return logarithmicRange(random, 4 * second, 40 * second);
}

interface Plan {
  /** The signal arrives when a request is in flight, and has been for this many loop turns. Null: at once. */
  readonly requestTurns: number | null;
  /** Logs are tiny here, so the server's own threshold would never be reached. */
  readonly replayBytesMin: number;
  /** A backup that follows is a tick behind. One that hangs makes the wind-down run out of time. */
  readonly backup: "none" | "follows" | "hangs";
  /** The process dies this many loop turns after the signal. Null: it does not. */
  readonly deathTurns: number | null;
  readonly power: boolean;
  readonly downUs: number;
}

const plainPlan: Plan = {
  requestTurns: null,
  replayBytesMin: 1,
  backup: "none",
  deathTurns: null,
  power: false,
  downUs: second / 2,
};

function drawPlan(random: Prng): Plan {
  return {
    requestTurns: random.chance(0.5) ? random.below(3) : null,
    replayBytesMin: logarithmicRange(random, 1, 2000),
    backup: random.chance(0.6) ? "none" : random.chance(0.7) ? "follows" : "hangs",
    deathTurns: random.chance(0.4) ? logarithmicRange(random, 2, turnsMax) : null,
    power: random.chance(0.5),
    downUs: exponential(random, second),
  };
}

export class CleanStops {
  /** For the pauses between stops. */
  readonly random: Prng;
  private drawn = 0;
  private latest: Stop | null = null;

  constructor(private readonly faults: Faults) {
    this.random = stream(faults.world.seed, Stream.stops);
  }

  strike(): void {
    const { faults } = this;
    this.drawn += 1;
    const { seed, places } = faults.world;
    const random = stream(seed, Stream.stops, this.drawn);
    const plan = drawPlan(random);
    faults.moments.strike("stop", () => {
      const any = places[random.below(places.length)]!;
      const place = random.chance(0.6) ? (faults.primary() ?? any) : any;
      if (place.state !== PlaceState.up || place.launch.release !== thisRelease) return;
      if (places.length > 1 && !faults.mayStop(place)) return;
      if (this.latest?.alive !== true) this.latest = new Stop(faults, place, plan);
    });
  }

  /** A stop that nothing disturbs. */
  stopPlainly(place: Place): void {
    this.latest = new Stop(this.faults, place, plainPlan);
  }

  /** The healed replica must stay up, so a stop in progress ends at once, as after a second signal. */
  heal(): void {
    if (this.latest?.signalled) this.latest.exit(false);
  }
}

/** Acts in the loop turns and ticks of one process, by wrapping them. */
class Stop {
  signalled = false;
  private readonly parts: ReplicaParts;
  private readonly driver: Driver;
  private readonly generation: number;
  private copiedOp = Number.POSITIVE_INFINITY;
  /** Before the signal, those with a request in flight. Then those since the signal. */
  private turns = 0;
  private readonly signal: () => void;
  private readonly die: () => void;
  private readonly end: () => void;

  constructor(
    private readonly faults: Faults,
    private readonly place: Place,
    private readonly plan: Plan,
  ) {
    this.parts = place.parts!;
    this.driver = place.driver!;
    this.generation = place.generation;
    const { moments } = faults;
    this.signal = moments.later("signal", () => this.onSignal());
    this.die = moments.later("death", () => this.onDeath());
    this.end = moments.later("exit", () => this.onFlushed());
    const { driver } = this;
    driver.flush = watched(driver.flush, { before: () => this.beforeTurn() });
    driver.tick = watched(driver.tick, {
      after: (woundDown) => {
        if (this.signalled && plan.backup === "follows")
          this.copiedOp = this.parts.replica.commitMin;
        if (woundDown) this.stopNow();
      },
    });
  }

  get alive(): boolean {
    return this.place.generation === this.generation;
  }

  private get isAlone(): boolean {
    return this.faults.world.replicaCount === 1;
  }

  private get requestsInFlight(): number {
    return this.parts.replica.primary["clientsInFlight"].count;
  }

  private beforeTurn(): void {
    const { faults, plan } = this;
    if (this.signalled) {
      this.turns += 1;
      if (this.turns === plan.deathTurns) faults.world.callbacks.after(0, this.die);
    } else if (faults.active && this.parts.replica.isNormalPrimary) {
      if (plan.requestTurns !== null && this.requestsInFlight > 0) this.turns += 1;
      if (plan.requestTurns === null || this.turns > plan.requestTurns) this.signal();
    } else if (faults.active && !this.isAlone) {
      this.signal();
    }
  }

  private onSignal(): void {
    const { faults, place, plan, parts } = this;
    this.signalled = true;
    this.turns = 0;
    const detail = `${this.requestsInFlight} requests in flight, backup: ${plan.backup}`;
    faults.happened("clean stops", place, () => detail);
    if (plan.backup !== "none") this.copiedOp = parts.replica.commitMin;
    const windsDown = this.driver.beginWindDown({
      copiedOp: () => this.copiedOp,
      expectsBackup: false,
      replayBytesMin: plan.replayBytesMin,
    });
    if (!windsDown) this.stopNow();
  }

  private stopNow(): void {
    this.place.stopping = true;
    if (this.driver.windsDown && this.parts.replica.isNormalFollower) hit(handedOver);
    this.parts.replica.stop();
    const end = (): void => this.faults.world.callbacks.after(0, this.end);
    // A replica that moves to another checkpoint has ended its journal.
    if (this.parts.journal.ending) end();
    else closeLog(this.parts, end);
  }

  private onFlushed(): void {
    if (!this.alive) return;
    const { replica, superblock } = this.parts;
    const detail = `at op ${replica.op}, checkpoint ${superblock.checkpointOp}`;
    this.faults.world.note(this.place, "stopped", detail);
    const { world } = this.faults;
    if (this.isAlone) {
      checkClosedLog(this.place.disk, world.layout, replica.commitMax, (why) => world.fail(why));
      if (this.driver.windsDown && superblock.checkpointOp === replica.op) hit(completed);
    }
    // Operators also stop a server to switch its machine off.
    this.exit(this.plan.power);
    this.faults.wrecks.onCleanStop(this.place, replica.commitMin);
  }

  /** A fault of its own, so that shrinking can leave it out and keep the stop. */
  private onDeath(): void {
    const { faults, plan } = this;
    faults.moments.strike(`death in ${faults.moments.origin}`, () => {
      if (!this.alive) return;
      if (this.driver.windsDown && this.isAlone) hit(interrupted);
      const name = plan.power ? "power cuts during a stop" : "kills during a stop";
      faults.happened(name, this.place, () => `for ${plan.downUs} µs`);
      this.exit(plan.power);
    });
  }

  exit(power: boolean): void {
    if (this.alive) this.faults.world.crash(this.place, power, this.plan.downUs);
  }
}
