/**
 * Observes a simulation for its timeline. It changes no behaviour, and costs nothing if no timeline is recorded.
 * Methods of this one simulation are replaced by ones that look, then do as before.
 *
 * Replicas are looked at after each event: they change in no other way.
 */
import { Status } from "../../../src/consensus/replica-state.ts";
import { Command, frame, requestHeader } from "../../../src/wire/header.ts";
import type { Client } from "../clients/client.ts";
import { type Place, PlaceState } from "../place.ts";
import type { Simulation } from "../simulation.ts";
import { Ending, EventKind, Fate, Role } from "./data.ts";
import { messageNumber } from "./message-number.ts";
import type { ClusterSize, MemberState, TimelineListener } from "./recorder.ts";
import { headerWords, StreamMessages } from "./stream-messages.ts";

/** Lines of the log that tell no fault. */
const kinds: Readonly<Record<string, number>> = {
  start: EventKind.life,
  open: EventKind.life,
  "state sync": EventKind.life,
  stopped: EventKind.life,
  recovered: EventKind.life,
  healed: EventKind.life,
  "gave up": EventKind.life,
  execute: EventKind.execute,
  checkpoint: EventKind.checkpoint,
  send: EventKind.client,
  end: EventKind.client,
};

export function clusterSize(simulation: Simulation): ClusterSize {
  const { replicaCount, replicaTotal, options } = simulation;
  return {
    replicas: replicaCount,
    standbys: replicaTotal - replicaCount,
    clients: options.clients,
  };
}

/** From before it runs. */
export function listen(simulation: Simulation, listener: TimelineListener): void {
  listenToLog(simulation, listener);
  listenToClients(simulation, listener);
  listenToNetwork(simulation, listener);
  if (simulation.sockets !== null) new StreamMessages(simulation, listener).listen();
  const { queue, places } = simulation;
  const watched = places.map((place) => new Watched(place, listener));
  const cuts = new Cuts(simulation, listener);
  const runNext = queue.runNext.bind(queue);
  const look = (): void => {
    for (const member of watched) member.look(queue.nowUs);
    cuts.look();
  };
  queue.runNext = () => {
    // The state in which a run fails is the one that matters.
    try {
      return runNext();
    } finally {
      look();
    }
  };
}

function listenToLog(simulation: Simulation, listener: TimelineListener): void {
  const { trace, faultCounts } = simulation;
  const { onLog } = trace;
  trace.onLog = (event) => {
    onLog?.(event);
    if (event.event === "receive" || event.event === "misses") return;
    const fault = faultCounts[event.event] !== undefined;
    const kind = fault ? EventKind.fault : (kinds[event.event] ?? EventKind.log);
    listener.onEvent(kind, event);
  };
}

/** A client says that it sends something new, and then does; what it sends again looks the same. */
function listenToClients(simulation: Simulation, listener: TimelineListener): void {
  const { trace, queue } = simulation;
  const asking = new Set<string>();
  const { onLog } = trace;
  trace.onLog = (event) => {
    onLog?.(event);
    const { who, timeUs } = event;
    if (!who.startsWith("c")) return;
    if (event.event === "send") asking.add(who);
    if (event.event === "end") listener.onWaited(timeUs, Number(who.slice(1)), Ending.ended);
  };
  const waitFor = (client: number, message: Uint8Array): void => {
    const view = new DataView(message.buffer, message.byteOffset);
    const request = view.getUint32(requestHeader.at.request, true);
    listener.onAsked(queue.nowUs, client, request, message[requestHeader.at.operation]!);
  };
  const load = simulation["load"];
  // A client has one bar, which shows the oldest request of its window.
  const oldestOf = (client: number): Uint8Array | undefined =>
    (load as unknown as { clients: Client[] }).clients[client]?.["window"]?.flights[0]?.bytes;
  let isHearing = false;
  const sendToReplica = simulation.sendToReplica.bind(simulation);
  simulation.sendToReplica = (client, replica, message) => {
    if (message[frame.at.command] === Command.request && asking.delete(`c${client}`)) {
      if (!isHearing || oldestOf(client) === undefined) waitFor(client, message);
    }
    sendToReplica(client, replica, message);
  };
  const onMessage = load.onMessage.bind(load);
  load.onMessage = (client, replica, message) => {
    const { answered } = load;
    isHearing = true;
    onMessage(client, replica, message);
    isHearing = false;
    if (load.answered === answered) return;
    listener.onWaited(queue.nowUs, client, Ending.answered);
    const oldest = oldestOf(client);
    if (oldest !== undefined) waitFor(client, oldest);
  };
  const onHealed = load.onHealed.bind(load);
  load.onHealed = () => {
    listener.onHealed(queue.nowUs, simulation.nightUntilUs);
    onHealed();
  };
}

/** Whole messages; those in byte streams have a file of their own. */
function listenToNetwork(simulation: Simulation, listener: TimelineListener): void {
  const { network, queue } = simulation;
  const { counters } = network;
  const tell = (
    words: Uint32Array,
    bytes: Uint8Array,
    from: number,
    to: number,
    sentUs: number,
    fate: number,
  ): void => {
    const command = bytes[frame.at.command]!;
    listener.onMessage({
      at: sentUs,
      took: queue.nowUs - sentUs,
      from,
      to,
      command,
      view: words[frame.word.view]!,
      number: messageNumber(command, words),
      size: words[frame.word.size]!,
      fate,
    });
  };
  const send = network.send.bind(network);
  network.send = (from, to, bytes, words, size) => {
    const { lost, queueFull } = counters;
    const sent = send(from, to, bytes, words, size);
    if (counters.lost > lost || counters.queueFull > queueFull) {
      tell(
        words ?? headerWords(bytes),
        bytes,
        from,
        to,
        queue.nowUs,
        counters.lost > lost ? Fate.lost : Fate.full,
      );
    }
    return sent;
  };
  const arrive = network.arrive.bind(network);
  network.arrive = (packet) => {
    const { from, to, bytes, words, sentUs, corrupted } = packet;
    const { lost, delivered } = counters;
    const dead = simulation.places[to]?.parts === null;
    arrive(packet);
    // It found no room, and comes again.
    if (packet.queued) return;
    let fate: number = Fate.cut;
    if (counters.lost > lost) fate = Fate.lost;
    else if (dead) fate = Fate.unheard;
    else if (counters.delivered > delivered) fate = corrupted ? Fate.damaged : Fate.arrived;
    tell(words, bytes, from, to, sentUs, fate);
  };
}

/** A replica, compared with what it was like before. */
class Watched {
  private readonly seen: MemberState = { role: -1, view: 0, op: 0, commit: 0, checkpoint: 0 };

  constructor(
    private readonly place: Place,
    private readonly listener: TimelineListener,
  ) {}

  look(nowUs: number): void {
    const { place, seen } = this;
    const role = roleOf(place);
    // A replica's state stays on its disk while it is down or opening, so keep showing the last state.
    const running = place.parts?.replica;
    const replica = running?.status === Status.recovering && running.op === 0 ? undefined : running;
    const view = replica?.view ?? seen.view;
    const op = replica?.op ?? seen.op;
    const commit = replica?.commitMin ?? seen.commit;
    const checkpoint = place.parts?.superblock.checkpointOp ?? seen.checkpoint;
    if (
      role === seen.role &&
      view === seen.view &&
      op === seen.op &&
      commit === seen.commit &&
      checkpoint === seen.checkpoint
    ) {
      return;
    }
    seen.role = role;
    seen.view = view;
    seen.op = op;
    seen.commit = commit;
    seen.checkpoint = checkpoint;
    this.listener.onState(nowUs, place.index, seen);
  }
}

function roleOf(place: Place): number {
  if (place.state === PlaceState.down) return Role.down;
  const role = runningRole(place);
  return place.paused ? role + Role.paused : role;
}

function runningRole({ parts, standby }: Place): number {
  if (parts === null) return Role.opening;
  const { replica } = parts;
  switch (replica.status) {
    case Status.normal:
      if (standby) return Role.standby;
      return replica.isPrimary ? Role.primary : Role.follower;
    case Status.viewChange:
      return Role.viewChange;
    case Status.recoveringHead:
      return Role.uncertain;
    case Status.stopped:
      return Role.stopped;
    default:
      return Role.opening;
  }
}

/** Which links are cut. They change seldom: all are looked at when one may have. */
class Cuts {
  private changed = false;
  private readonly to: number[];
  private readonly from: number[];

  constructor(
    private readonly simulation: Simulation,
    private readonly listener: TimelineListener,
  ) {
    const { network } = simulation;
    this.to = Array.from({ length: network.ends }, () => 0);
    this.from = [...this.to];
    const { cutLink, restoreLink, restoreLinks } = network;
    network.cutLink = (from, to) => {
      this.changed = true;
      cutLink.call(network, from, to);
    };
    network.restoreLink = (from, to) => {
      this.changed = true;
      restoreLink.call(network, from, to);
    };
    network.restoreLinks = () => {
      this.changed = true;
      restoreLinks.call(network);
    };
  }

  look(): void {
    if (!this.changed) return;
    this.changed = false;
    const { network, queue } = this.simulation;
    for (let end = 0; end < network.ends; end += 1) {
      let to = 0;
      let from = 0;
      for (let other = 0; other < network.ends; other += 1) {
        if (network.isCut(end, other)) to |= 1 << other;
        if (network.isCut(other, end)) from |= 1 << other;
      }
      if (to === this.to[end] && from === this.from[end]) continue;
      this.to[end] = to;
      this.from[end] = from;
      this.listener.onCut(queue.nowUs, end, to, from);
    }
  }
}
