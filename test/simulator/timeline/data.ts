/**
 * The data of a timeline page, and its encoding: columns of whole numbers, which compress to a few bytes per row. The
 * recorder fills them, the page's script reads them; nothing here needs Node or a browser.
 *
 * Ends of the network are numbered as in the simulator: replicas, then standbys, then clients. Times are microseconds
 * since the seed's start.
 */

/** What a replica is doing. */
export const Role = {
  down: 0,
  opening: 1,
  primary: 2,
  follower: 3,
  standby: 4,
  viewChange: 5,
  /** It has lost the end of its log, and waits until a primary tells it. */
  uncertain: 6,
  stopped: 7,
  /** Added to another one: the process stands still. */
  paused: 8,
} as const;

/** Kinds of lines of the log. */
export const EventKind = {
  fault: 0,
  /** A process starts, opens, syncs, gives up. */
  life: 1,
  execute: 2,
  checkpoint: 3,
  /** A client asks, or ends its session. */
  client: 4,
  /** What replicas say. */
  log: 5,
} as const;

/** What became of a message. */
export const Fate = {
  arrived: 0,
  /** Dropped by the network, at once or at the end of its way. */
  lost: 1,
  /** Never sent: too much was on its way already. */
  full: 2,
  /** The connection broke while it was on its way. */
  cut: 3,
  /** It arrived with flipped bits. */
  damaged: 4,
  /** No process was running where it arrived. */
  unheard: 5,
} as const;

/** How the wait for an answer ended. */
export const Ending = { answered: 0, ended: 1, waiting: 2 } as const;

/** Rows are columns of equal length. A type, since interfaces do not pass for records. */
export type Columns<Name extends string> = { readonly [name in Name]: number[] };

export type StateColumn = "at" | "role" | "view" | "op" | "commit" | "checkpoint";
export type EventColumn = "at" | "who" | "kind" | "name" | "detail";
export type CutColumn = "at" | "end" | "to" | "from";
export type RequestColumn = "at" | "until" | "client" | "request" | "operation" | "ending";
export type MessageColumn =
  "at" | "took" | "from" | "to" | "command" | "view" | "number" | "size" | "fate";

export interface TimelineData {
  readonly seed: string;
  /** Why the seed failed; null: it passed. */
  readonly failure: string | null;
  /** Repeats the run. */
  readonly command: string;
  readonly replicas: number;
  readonly standbys: number;
  readonly clients: number;
  readonly endUs: number;
  /** When the second phase began, if it did, and until when clients were to stay idle. */
  readonly healedUs: number | null;
  readonly nightUntilUs: number;
  /** Names of commands and operations, by number. */
  readonly commands: Readonly<Record<number, string>>;
  readonly operations: Readonly<Record<number, string>>;
  /** Texts that columns name by their number. */
  readonly texts: readonly string[];
  /** Per replica and standby: a row whenever something changed. */
  readonly states: readonly Columns<StateColumn>[];
  readonly events: Columns<EventColumn>;
  /** Bits: ends that `end` cannot send to, and that it cannot hear. */
  readonly cuts: Columns<CutColumn>;
  readonly requests: Columns<RequestColumn>;
  readonly messages: Columns<MessageColumn>;
  /** Older ones that were left out. */
  readonly eventsLeftOut: number;
  readonly messagesLeftOut: number;
}

export function columns<Name extends string>(...names: Name[]): Columns<Name> {
  return Object.fromEntries(names.map((name) => [name, []])) as unknown as Columns<Name>;
}

/** Times grow slowly: differences compress better. Other columns repeat themselves as they are. */
function eachTimeColumn(data: TimelineData, change: (column: number[]) => number[]): TimelineData {
  const withTimes = <Rows extends { readonly at: number[] }>(rows: Rows): Rows => ({
    ...rows,
    at: change(rows.at),
  });
  return {
    ...data,
    states: data.states.map(withTimes),
    events: withTimes(data.events),
    cuts: withTimes(data.cuts),
    requests: withTimes(data.requests),
    messages: withTimes(data.messages),
  };
}

/** The text of the data, to be compressed. */
export function writeData(data: TimelineData): string {
  return JSON.stringify(
    eachTimeColumn(data, (column) =>
      column.map((value, row) => value - (row === 0 ? 0 : column[row - 1]!)),
    ),
  );
}

export function readData(text: string): TimelineData {
  return eachTimeColumn(JSON.parse(text) as TimelineData, (column) => {
    let sum = 0;
    return column.map((difference) => {
      sum += difference;
      return sum;
    });
  });
}
