/** The state that a simulated kernel keeps for each socket. See sockets.ts. */
import type { Completion, IoBuffer, SocketHandle } from "../../src/io/io.ts";
import { memoryBuffer } from "../wal/memory-file-io.ts";
import type { Pipe } from "./pipe.ts";

/** The owner of sockets: a replica's process, or a client. */
export interface SocketHost {
  readonly end: number;
  /** Changes when the process dies. */
  readonly generation: number;
  /** Hands an ended operation back, now or when the process runs again. */
  complete(completion: Completion): void;
  allocate(sizeBytes: number): IoBuffer;
}

/** A process that is never paused, and never dies. */
export function lastingHost(end: number): SocketHost {
  const complete = (completion: Completion): void => {
    completion.busy = false;
    completion.onDone(completion);
  };
  return { end, generation: 0, allocate: memoryBuffer, complete };
}

/** From a call to the completion of what could be done at once. Microseconds. */
export const callUs = 5;

export interface Transfer {
  completion: Completion | null;
  buffer: IoBuffer | null;
  at: number;
  length: number;
  done: number;
  whole: boolean;
}

function noTransfer(): Transfer {
  return { completion: null, buffer: null, at: 0, length: 0, done: 0, whole: false };
}

/** One end of a connection, as its host's kernel keeps it. */
export class Side {
  peer!: Side;
  out!: Pipe<Side>;
  in!: Pipe<Side>;
  readonly receiving = noTransfer();
  readonly sending = noTransfer();
  handle: SocketHandle = -1;
  /** Negative errno that every further call ends with, or 0. */
  error = 0;
  closed = false;
  /** The host lost power, so this end no longer responds. */
  gone = false;
  /** The network drops every packet of this connection, for good. */
  forgotten = false;

  constructor(
    readonly host: SocketHost,
    readonly generation: number,
  ) {}
}

export interface Listener {
  readonly host: SocketHost;
  readonly generation: number;
  readonly port: number;
  readonly waiting: Side[];
  accepting: Completion | null;
  /** Gives a connection its handle. */
  keep(side: Side): SocketHandle;
}
