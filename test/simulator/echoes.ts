/**
 * The fault `echo`: a replica that starts without knowing its head gets messages that its earlier processes received,
 * ahead of the answers to its questions. Other delays end with the connection, so no message would outlive a restart.
 *
 * Only packets echo. Messages of a sender whose disk was lost since do not: peers would take them for a second file.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Replica } from "../../src/consensus/replica.ts";
import { Status } from "../../src/consensus/replica-state.ts";
import type { Prng } from "../../src/core/prng.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { viewHeader } from "../../src/wire/replica-headers.ts";
import type { Faults } from "./faults.ts";
import type { Packet } from "./network.ts";
import type { Place } from "./place.ts";
import { hit, situation } from "./reach/hits.ts";
import { Stream, stream } from "./streams.ts";

const oldLog = situation("uncertain head: an old log of the replica's view or a later one is sent");

/** A replica ignores a peer before its ping, and a narrow link takes only a few messages. So these go first. */
const leading: readonly number[] = [Command.ping, Command.pong, Command.view];

/** Echoes repeat, because a replacement takes no log before its peers have answered its pings. */
const roundsMax = 6;
const apartUsMax = 300_000;

interface Kept {
  readonly from: number;
  readonly command: number;
  readonly view: number;
  readonly bytes: Uint8Array;
}

export class Echoes {
  /** By receiver, then by sender and kind: the first message of the latest view, which is the most outdated one. */
  private readonly kept: Map<number, Kept>[];

  constructor(private readonly faults: Faults) {
    this.kept = faults.world.places.map(() => new Map());
  }

  /** A sound packet has gone from one replica to another. */
  onArrival({ from, to, bytes, words, size }: Packet): void {
    if (this.faults.options.echoShare === 0 || !this.faults.active) return;
    const command = bytes[frame.at.command]!;
    const view = words[frame.word.view]!;
    const isAnswer = command === Command.view && words[viewHeader.word.nonce] !== 0;
    const key = (from * 256 + command) * 2 + (isAnswer ? 1 : 0);
    const kept = this.kept[to]!;
    if (view <= (kept.get(key)?.view ?? -1)) return;
    kept.set(key, { from, command, view, bytes: bytes.slice(0, size) });
  }

  onDiskLost(place: Place): void {
    for (const kept of this.kept) {
      for (const [key, { from }] of kept) if (from === place.index) kept.delete(key);
    }
  }

  onComposed(place: Place, { replica }: ReplicaParts): void {
    const { faults } = this;
    if (this.kept[place.index]!.size === 0) return;
    const joinCluster = replica.joinCluster.bind(replica);
    replica.joinCluster = (headUncertain) => {
      joinCluster(headUncertain);
      if (!faults.active || replica.status !== Status.recoveringHead) return;
      const name = `echo at ${place.name} after ${faults.deathOf(place)}`;
      faults.moments.strike(name, () => this.strike(place, replica));
    };
  }

  private strike(place: Place, replica: Replica): void {
    const { faults } = this;
    const { seed, callbacks } = faults.world;
    const random = stream(seed, `${Stream.echoes}.${place.name}`, place.starts);
    if (!random.chance(faults.options.echoShare)) return;
    faults.happened("echoes", place, () => "");
    const round = (left: number): void => {
      const waits = place.parts?.replica === replica && replica.status === Status.recoveringHead;
      if (!waits || !faults.active) return;
      this.send(place, replica.view, random);
      if (left > 1) callbacks.after(random.below(apartUsMax), () => round(left - 1));
    };
    round(roundsMax);
  }

  private send(place: Place, ownView: number, random: Prng): void {
    const { network, places } = this.faults.world;
    // The death of a running sender drops its echoes in flight, so none outlives its disk.
    const all = [...this.kept[place.index]!.values()].filter(
      ({ from }) => places[from]!.parts !== null,
    );
    const chosen = [
      ...leading.flatMap((wanted) => all.filter(({ command }) => command === wanted)),
      ...all.filter(({ command }) => !leading.includes(command) && random.chance(0.5)),
    ];
    for (const { from, command, view, bytes } of chosen) {
      const sent = network.send(from, place.index, bytes, null, bytes.length);
      if (sent && command === Command.view && view >= ownView) hit(oldLog);
    }
  }
}
