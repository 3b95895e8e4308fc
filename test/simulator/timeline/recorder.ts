/**
 * Writes down what the timeline page shows. It hears of a run by `TimelineListener`, and keeps the newest events and
 * messages when there are too many: a failure is at the end.
 */

import { Operation } from "../../../src/protocol/operations.ts";
import { Command } from "../../../src/wire/header.ts";
import type { LogEvent } from "../trace.ts";
import {
  type Columns,
  columns,
  Ending,
  type MessageColumn,
  type RequestColumn,
  type TimelineData,
} from "./data.ts";

/** A replica, as far as the page shows it. */
export interface MemberState {
  role: number;
  view: number;
  op: number;
  commit: number;
  checkpoint: number;
}

export type MessageRow = { readonly [name in MessageColumn]: number };

/** Tells what happens in a run, at the time that it has then. */
export interface TimelineListener {
  /** A line of the log, messages aside. */
  onEvent(kind: number, event: LogEvent): void;
  /** Something of it has changed. The object is the caller's. */
  onState(timeUs: number, member: number, state: Readonly<MemberState>): void;
  /** Links were cut or restored. Bits of the ends that it cannot send to, and that it cannot hear. */
  onCut(timeUs: number, end: number, to: number, from: number): void;
  /** What became of a message is known. */
  onMessage(message: MessageRow): void;
  /** A client waits for the answer to a new request. */
  onAsked(timeUs: number, client: number, request: number, operation: number): void;
  /** It has its answer, or waits no longer. */
  onWaited(timeUs: number, client: number, ending: number): void;
  onHealed(timeUs: number, nightUntilUs: number): void;
}

export interface ClusterSize {
  readonly replicas: number;
  readonly standbys: number;
  readonly clients: number;
}

/** How the run ended. */
export type RunEnd = Pick<TimelineData, "seed" | "failure" | "command" | "endUs">;

/** Rows that a page has at most: some 2 MB, and a second to load. */
export const rowsMax = { events: 100_000, messages: 300_000 } as const;

export type RowsMax = { readonly [rows in keyof typeof rowsMax]: number };

function namesOf(numbers: Readonly<Record<string, number>>): Record<number, string> {
  return Object.fromEntries(Object.entries(numbers).map(([name, number]) => [number, name]));
}

/** Drops the oldest rows when there are twice as many as wanted, so that each row is moved once on average. */
function dropOldest(rows: { readonly [name: string]: number[] }, most: number): number {
  const length = rows["at"]!.length;
  if (length <= most) return 0;
  for (const column of Object.values(rows)) column.splice(0, length - most);
  return length - most;
}

export class TimelineRecorder implements TimelineListener {
  private readonly texts: string[] = [];
  private readonly numbers = new Map<string, number>();
  private readonly states: TimelineData["states"];
  private readonly events = columns("at", "who", "kind", "name", "detail");
  private readonly cuts = columns("at", "end", "to", "from");
  private readonly requests: Columns<RequestColumn> = columns(
    "at",
    "until",
    "client",
    "request",
    "operation",
    "ending",
  );
  private readonly messages: Columns<MessageColumn> = columns(
    "at",
    "took",
    "from",
    "to",
    "command",
    "view",
    "number",
    "size",
    "fate",
  );
  /** Per client: the row of the request that it waits for, or −1. */
  private readonly waiting: number[];
  private eventsLeftOut = 0;
  private messagesLeftOut = 0;
  private healedUs: number | null = null;
  private nightUntilUs = 0;

  constructor(
    private readonly size: ClusterSize,
    private readonly most: RowsMax = rowsMax,
  ) {
    const members = Array.from({ length: size.replicas + size.standbys });
    this.states = members.map(() => columns("at", "role", "view", "op", "commit", "checkpoint"));
    this.waiting = Array.from({ length: size.clients }, () => -1);
  }

  private number(text: string): number {
    let number = this.numbers.get(text);
    if (number === undefined) {
      number = this.texts.push(text) - 1;
      this.numbers.set(text, number);
    }
    return number;
  }

  onEvent(kind: number, event: LogEvent): void {
    const { events } = this;
    events.at.push(event.timeUs);
    events.who.push(this.number(event.who));
    events.kind.push(kind);
    events.name.push(this.number(event.event));
    events.detail.push(this.number(event.detail));
    const most = this.most.events;
    if (events.at.length >= 2 * most) this.eventsLeftOut += dropOldest(events, most);
  }

  onState(timeUs: number, member: number, state: Readonly<MemberState>): void {
    const rows = this.states[member]!;
    // Of one instant the last state counts.
    const last = rows.at.length - 1;
    const row = rows.at[last] === timeUs ? last : last + 1;
    rows.at[row] = timeUs;
    rows.role[row] = state.role;
    rows.view[row] = state.view;
    rows.op[row] = state.op;
    rows.commit[row] = state.commit;
    rows.checkpoint[row] = state.checkpoint;
  }

  onCut(timeUs: number, end: number, to: number, from: number): void {
    const { cuts } = this;
    cuts.at.push(timeUs);
    cuts.end.push(end);
    cuts.to.push(to);
    cuts.from.push(from);
  }

  onMessage(message: MessageRow): void {
    const { messages } = this;
    for (const [name, column] of Object.entries(messages)) {
      column.push(message[name as MessageColumn]);
    }
    const most = this.most.messages;
    if (messages.at.length >= 2 * most) this.messagesLeftOut += dropOldest(messages, most);
  }

  onAsked(timeUs: number, client: number, request: number, operation: number): void {
    const { requests } = this;
    this.onWaited(timeUs, client, Ending.ended);
    this.waiting[client] = requests.at.length;
    requests.at.push(timeUs);
    requests.until.push(-1);
    requests.client.push(client);
    requests.request.push(request);
    requests.operation.push(operation);
    requests.ending.push(Ending.waiting);
  }

  onWaited(timeUs: number, client: number, ending: number): void {
    const row = this.waiting[client]!;
    if (row < 0) return;
    this.requests.until[row] = timeUs;
    this.requests.ending[row] = ending;
    this.waiting[client] = -1;
  }

  onHealed(timeUs: number, nightUntilUs: number): void {
    this.healedUs = timeUs;
    this.nightUntilUs = nightUntilUs;
  }

  /** Ends the recording. */
  finish(end: RunEnd): TimelineData {
    this.eventsLeftOut += dropOldest(this.events, this.most.events);
    this.messagesLeftOut += dropOldest(this.messages, this.most.messages);
    const until = this.requests.until.map((timeUs) => (timeUs < 0 ? end.endUs : timeUs));
    const { texts, states, events, cuts, messages, healedUs, nightUntilUs } = this;
    const { eventsLeftOut, messagesLeftOut } = this;
    return {
      ...end,
      ...this.size,
      healedUs,
      nightUntilUs,
      commands: namesOf(Command),
      operations: namesOf(Operation),
      texts,
      states,
      events,
      cuts,
      requests: { ...this.requests, until },
      messages,
      eventsLeftOut,
      messagesLeftOut,
    };
  }
}
