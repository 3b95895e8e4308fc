/**
 * The fault `stale-read`: clients read at the moments when a member holds an older state than one that was seen. These
 * last milliseconds and clients think for seconds, so independent faults almost never bring the two together.
 *
 *   1. A follower or standby gets no prepares while a write is acknowledged.
 *   2. The primary commits a write, and loses its peers before they learn that. Its successor begins with that op
 *      uncommitted, and gets no acknowledgements.
 *   3. The successor commits a write. Clients still reach the old primary, which does not know that it is deposed.
 *
 * Invariant: each strike draws from a stream of its own, so it is the same whichever faults a shrunk seed leaves out.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Prng } from "../../src/core/prng.ts";
import { Command, frame } from "../../src/wire/header.ts";
import type { Faults } from "./faults.ts";
import type { Link } from "./network.ts";
import type { Place } from "./place.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";

const second = 1_000_000;
const pollUs = 20_000;

/** Other faults may keep a step from ending. The strike is then given up. */
const stepUsMax = 5 * second;

export function drawStaleReadUs(seed: bigint, replicaCount: number): number {
  const random = stream(seed, Stream.staleness);
  // Of two replicas, one cannot depose the other.
  if (!random.chance(0.3) || replicaCount < 3) return 0;
  return logarithmicRange(random, 3 * second, 15 * second);
}

/** Yields each condition that it waits for. */
type Steps = Generator<() => boolean, void, void>;

export class StaleReads {
  /** For the pauses between strikes. */
  readonly random: Prng;
  private streams = 1;
  private striking = false;
  private withholds: ((to: Place, command: number) => boolean) | null = null;
  private reconnect: (() => void) | null = null;

  constructor(private readonly faults: Faults) {
    this.random = stream(faults.world.seed, Stream.staleness, this.streams);
  }

  strike(primary: Place | undefined): void {
    const { faults } = this;
    this.streams += 1;
    const random = stream(faults.world.seed, Stream.staleness, this.streams);
    faults.moments.strike("stale-read", () => {
      if (this.striking || primary === undefined || !faults.mayStop(primary)) return;
      this.striking = true;
      faults.happened("reads at stale members", primary, () => "");
      this.advance(this.steps(primary, random));
    });
  }

  private *steps(primary: Place, random: Prng): Steps {
    const { places, network, load, queue } = this.faults.world;
    const old = primary.parts!.replica;
    const { view } = old;
    const others = places.filter((place) => place !== primary);
    function* writeAfter(op: number): Steps {
      yield () => load.prompts?.write() ?? false;
      yield () => load.prompts!.acknowledged() > op;
    }
    function* read(): Steps {
      yield () => load.prompts!.read(view);
      const untilUs = queue.nowUs + logarithmicRange(random, second / 10, second);
      yield () => queue.nowUs >= untilUs;
    }

    const lagging = others[random.below(others.length)]!;
    this.withholds = (to, command) => to === lagging && command === Command.prepare;
    yield* writeAfter(old.op);
    yield* read();
    if (primary.parts?.replica !== old || old.view !== view) return;

    const { op } = old;
    const links = others.flatMap(({ index }): Link[] => [
      [primary.index, index],
      [index, primary.index],
    ]);
    this.withholds = (_, command) => {
      if (this.reconnect !== null) return command === Command.prepareOk;
      if (old.commitMax <= op) return false;
      // This is the first message to arrive since the commit, and it may announce it.
      this.reconnect = network.cutLinks(links);
      return true;
    };
    yield* writeAfter(op);
    yield () =>
      others.some(({ parts }) => parts?.replica.isNormalPrimary && parts.replica.view > view);
    yield* read();

    this.withholds = null;
    yield* writeAfter(old.commitMax);
    yield* read();
  }

  private advance(steps: Steps): void {
    const { faults } = this;
    const { queue, callbacks } = faults.world;
    const step = steps.next();
    const untilUs = queue.nowUs + stepUsMax;
    const poll = (): void => {
      if (step.done || !faults.active || queue.nowUs > untilUs) this.end();
      else if (step.value()) this.advance(steps);
      else callbacks.after(pollUs, poll);
    };
    poll();
  }

  private end(): void {
    this.reconnect?.();
    this.reconnect = null;
    this.withholds = null;
    this.striking = false;
  }

  /** Drops messages as they arrive, so that packets and byte streams lose them alike. */
  onComposed(place: Place, { replica }: ReplicaParts): void {
    const { faults } = this;
    if (faults.options.staleReadUs === 0) return;
    const { onMessage } = replica;
    replica.onMessage = (message, sender) => {
      if (faults.active && this.withholds?.(place, message.bytes[frame.at.command]!)) {
        faults.world.note(place, "withheld", "that message");
      } else {
        onMessage.call(replica, message, sender);
      }
    };
  }
}
