/**
 * The fault `straggler`: messages between replicas stay in the network for any length of time. They outlive their
 * connection, the processes at both ends, and the sender's file. Only seeds with packets have it.
 *
 * A sample of everything sent is kept, whether or not it arrived. Some of it is delivered at random moments, and when
 * a replica starts or joins a view, because a replica is then waiting for answers.
 *
 * Invariant: a straggler is a message that its sender did send to that receiver, unchanged.
 */
import type { Prng } from "../../src/core/prng.ts";
import { Command, frame } from "../../src/wire/header.ts";
import type { Faults } from "./faults.ts";
import type { Place } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";
import { logarithmicRange, Stream, stream } from "./streams.ts";

const ofLostFile = situation(
  "straggler: a message of a lost file arrives after its replacement votes",
);

/** Per receiver. */
const keptMax = 400;

/** Messages of one strike. */
const burstMax = 60;

/** They arrive within up to this time. Microseconds. */
const spreadUsMax = 3_000_000;

/** Share of the starts and views that meet stragglers. */
const eventShare = 0.4;

interface Kept {
  readonly from: Place;
  readonly file: number;
  readonly view: number;
  readonly bytes: Uint8Array;
}

export class Stragglers {
  /** By receiver. */
  private readonly kept: Kept[][];
  /** By receiver, then by sender, kind and view: the messages sent since either end started. */
  private readonly counts: Map<number, number>[];
  /** By replica: the last view that its process has joined. */
  private readonly joined: number[] = [];
  /** Decides what is kept. */
  private readonly sampling: Prng;

  constructor(private readonly faults: Faults) {
    const { places, network, seed } = faults.world;
    this.kept = places.map(() => []);
    this.counts = places.map(() => new Map());
    this.sampling = stream(seed, Stream.stragglers);
    if (faults.options.stragglerUs === 0) return;
    network.onSent = (from, to, bytes, size) => {
      if (faults.active && Math.max(from, to) < places.length)
        this.onSent(places[from]!, to, bytes, size);
    };
  }

  private onSent(from: Place, to: number, bytes: Uint8Array, size: number): void {
    const command = bytes[frame.at.command]!;
    const view = new DataView(bytes.buffer, bytes.byteOffset).getUint32(frame.at.view, true);
    if (command === Command.joinView && view !== this.joined[from.index]) {
      this.joined[from.index] = view;
      this.maybeStrike(from, `view ${view}`, view);
    }
    const key = (view * 256 + command) * 8 + from.index;
    const count = (this.counts[to]!.get(key) ?? 0) + 1;
    this.counts[to]!.set(key, count);
    // The first, second, fourth and so on, so that heartbeats do not crowd out rare messages.
    if ((count & (count - 1)) !== 0) return;
    const kept = this.kept[to]!;
    const at = kept.length < keptMax ? kept.length : this.sampling.below(keptMax);
    kept[at] = {
      from,
      file: from.filesLost,
      view,
      bytes: Uint8Array.from(bytes.subarray(0, size)),
    };
  }

  onStart(place: Place): void {
    if (this.faults.options.stragglerUs === 0) return;
    this.joined[place.index] = -1;
    for (const [to, counts] of this.counts.entries()) {
      for (const key of counts.keys())
        if (to === place.index || key % 8 === place.index) counts.delete(key);
    }
    this.maybeStrike(place, `start ${place.starts}`, 0);
  }

  private maybeStrike(place: Place, when: string, viewMin: number): void {
    const { faults } = this;
    // Not from inside a replica, which may be in the middle of another fault.
    faults.world.callbacks.after(0, () => {
      if (!faults.active) return;
      faults.moments.strike(`stragglers at ${place.name} in ${when}`, () => {
        if (faults.random.chance(eventShare)) this.strike(place, viewMin);
      });
    });
  }

  /** Delivers old messages of this view or later ones. */
  strike(place: Place, viewMin = 0): void {
    const { faults } = this;
    const { random, world } = faults;
    const kept = this.kept[place.index]!.filter(({ view }) => view >= viewMin);
    if (kept.length === 0) return;
    const count = Math.min(kept.length, logarithmicRange(random, 4, burstMax));
    const spreadUs = logarithmicRange(random, 1000, spreadUsMax);
    faults.happened("stragglers", place, () => `${count} within ${spreadUs} µs`, count);
    for (let left = count; left > 0; left -= 1) {
      const { from, file, bytes } = kept.splice(random.below(kept.length), 1)[0]!;
      world.network.deliverLate(from.index, place.index, bytes, random.below(spreadUs));
      if (file < from.filesLost && from.parts?.superblock.recovering === false) hit(ofLostFile);
    }
  }
}
