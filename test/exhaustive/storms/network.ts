/**
 * The faults of a storm's network. Every message that was ever sent may arrive again, also one that was dropped.
 *
 * Keeping all would make the few that matter hard to draw. So it keeps the first and the last message of each kind and
 * route for every situation of the sender: its start, its file, its view, its checkpoint, and whether it has a vote.
 */
import { headerOp } from "../../../src/wal/headers.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { type Cluster, fromReplica } from "../../consensus/cluster.ts";

export interface Route {
  readonly from: number;
  readonly to: number;
  readonly command: number;
}

export type Filter = (route: Route) => boolean;

interface Sent {
  readonly to: number;
  readonly bytes: Uint8Array;
  readonly ticks: number;
}

interface Archive extends Route {
  readonly messages: Sent[];
  situation: string;
}

interface LastingFault {
  readonly drops?: (route: Route, bytes: Uint8Array) => boolean;
  readonly repeat?: () => void;
}

const repeatTicks = 50;

const keyOf = ({ from, to, command }: Route): number => (from * 8 + to) * 256 + command;

export class Network {
  private readonly archives = new Map<number, Archive>();
  private readonly faults: LastingFault[] = [];
  /** By route, oldest first. */
  private readonly delayed = new Map<number, Sent[]>();
  private ticks = 0;

  constructor(
    private readonly cluster: Cluster,
    onSent: (to: number, bytes: Uint8Array) => void,
  ) {
    cluster.loses = (from, to, bytes) => {
      const route = { from, to, command: bytes[frame.at.command]! };
      const view = new Uint32Array(bytes.buffer)[frame.word.view]!;
      onSent(to, bytes);
      this.keep(route, view, bytes);
      return this.faults.some(({ drops }) => drops?.(route, bytes));
    };
  }

  private keep(route: Route, view: number, bytes: Uint8Array): void {
    const key = keyOf(route);
    const archive = this.archives.get(key) ?? { ...route, messages: [], situation: "" };
    this.archives.set(key, archive);
    const node = this.cluster.nodes[route.from]!;
    const { recovering, checkpointOp, fileId } = node.parts!.superblock;
    const situation = `${node["starts"]} ${fileId[1]} ${view} ${recovering} ${checkpointOp}`;
    const sent = { to: route.to, bytes, ticks: this.ticks };
    if (situation === archive.situation) archive.messages[archive.messages.length - 1] = sent;
    else archive.messages.push(sent, sent);
    archive.situation = situation;
  }

  drop(filter: Filter): void {
    this.faults.push({ drops: filter });
  }

  delay(filter: Filter): void {
    const drops = (route: Route, bytes: Uint8Array): boolean => {
      if (!filter(route)) return false;
      const waiting = this.delayed.get(keyOf(route)) ?? [];
      waiting.push({ to: route.to, bytes, ticks: this.ticks });
      this.delayed.set(keyOf(route), waiting);
      return true;
    };
    this.faults.push({ drops });
  }

  release(newest: boolean): void {
    const due = [...this.delayed.values()].flatMap((waiting) => waiting.splice(newest ? -1 : 0, 1));
    for (const { to, bytes } of due) this.cluster.nodes[to]!.receive(bytes, fromReplica);
  }

  withhold(replica: number, op: number): void {
    this.faults.push({
      drops: ({ to, command }, bytes) =>
        to === replica &&
        command === Command.prepare &&
        headerOp(new Uint32Array(bytes.buffer), 0) === op,
    });
  }

  /** Delivers old messages of each matching kind and route. */
  repeat(filter: Filter, age: number | "all", lasting: boolean): void {
    const choose = ({ messages }: Archive): Sent[] =>
      age === "all" ? messages : [messages[Math.round(age * (messages.length - 1))]!];
    const late = [...this.archives.values()].filter(filter).flatMap(choose);
    late.sort((a, b) => a.ticks - b.ticks);
    const repeat = (): void => {
      for (const { to, bytes } of late) this.cluster.nodes[to]!.receive(bytes, fromReplica);
    };
    repeat();
    if (lasting) this.faults.push({ repeat });
  }

  heal(all: boolean): void {
    this.faults.splice(0, all ? this.faults.length : 1);
  }

  tick(): void {
    this.ticks += 1;
    if (this.ticks % repeatTicks === 0) for (const { repeat } of this.faults) repeat?.();
  }
}
