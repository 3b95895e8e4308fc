// @module-tag quick
/** The line of messages that wait to be sent: how long it gets, and that nothing in it is lost or leaks. */

import { beforeEach, expect, test } from "vitest";
import type { Completion, IoBuffer, SocketIo } from "../io/io.ts";
import { Command, frame } from "../wire/header.ts";
import { laneIndexes } from "../wire/window.ts";
import { Connection, type ConnectionOwner, Peer } from "./connection.ts";
import { type Message, MessagePool, smallMessageSize } from "./message-pool.ts";
import {
  sendQueueClientMax,
  sendQueueReplicaLargeMax,
  sendQueueReplicaMax,
  transferChunkSize,
} from "./send-queue.ts";

function memory(sizeBytes: number): IoBuffer {
  const words = new Uint32Array(sizeBytes / 4);
  return { words, bytes: new Uint8Array(words.buffer), sizeBytes, id: 0 };
}

let pool: MessagePool;
let connection: Connection;
/** The send in flight. */
let sending: { completion: Completion; length: number } | null;
let sent: number[];

beforeEach(() => {
  sending = null;
  sent = [];
  const unused = (): never => {
    throw new Error("not part of sending");
  };
  const sockets = {
    receive: () => {},
    send: (
      completion: Completion,
      _socket: number,
      _buffer: IoBuffer,
      _at: number,
      length: number,
    ) => {
      completion.busy = true;
      sending = { completion, length };
    },
    closeSocket: (completion: Completion) => {
      completion.onDone(completion);
    },
  } as unknown as SocketIo;
  pool = new MessagePool(memory, { small: 64, large: 16 });
  const owner: ConnectionOwner = {
    sockets,
    pool,
    cluster: new Uint32Array(4),
    ticks: 0,
    onBytes: unused,
    takeMessage: unused,
    endLargeReceive: unused,
    onReceiveWait: unused,
    onFrame: unused,
    onSent: (_connection, size) => sent.push(size),
    onClosing: () => {},
    onFree: () => {},
  };
  connection = new Connection(0, owner, memory(smallMessageSize));
  connection.open(7, true);
  connection.peer = Peer.replica;
});

/** The kernel has taken what is being sent. */
function complete(): void {
  const { completion, length } = sending!;
  sending = null;
  completion.busy = false;
  completion.result = length;
  completion.onDone(completion);
}

function offer(size: number, command = 0): boolean {
  const message: Message = pool.get(size)!;
  message.words[frame.word.size] = size;
  message.bytes[frame.at.command] = command;
  const taken = connection.send(message);
  pool.unref(message);
  return taken;
}

function offers(size: number, count: number, command = 0): number {
  let taken = 0;
  for (let index = 0; index < count; index += 1) if (offer(size, command)) taken += 1;
  return taken;
}

const small = 256;
const large = 2 * transferChunkSize;

test("a peer's line takes many small messages and few large ones", () => {
  expect(offers(large, sendQueueReplicaLargeMax + 2)).toBe(sendQueueReplicaLargeMax);
  expect(offers(small, sendQueueReplicaMax)).toBe(sendQueueReplicaMax - sendQueueReplicaLargeMax);
  // A large one is sent in steps, and makes room for one more when it is gone.
  complete();
  expect(offer(large)).toBe(false);
  complete();
  expect(sent).toEqual([large]);
  expect([offer(large), offer(large), offer(small)]).toEqual([true, false, false]);
});

test("a client's line is short", () => {
  connection.peer = Peer.client;
  expect(offers(small, sendQueueClientMax + 1)).toBe(sendQueueClientMax);
});

test("it has room for the replies of a window, but not for more large ones", () => {
  connection.peer = Peer.client;
  expect(offers(small, laneIndexes - 1, Command.reply)).toBe(laneIndexes - 1);
  expect(connection.isBehind).toBe(false);
  expect(offers(large, sendQueueClientMax + 1, Command.reply)).toBe(sendQueueClientMax);
  expect(connection.isBehind).toBe(true);
  expect(offers(small, 2, Command.reply)).toBe(1);
});

test("what waits is sent in order, and given back; also when the connection closes", () => {
  offers(large, 2);
  offers(small, 3);
  while (sending !== null) complete();
  expect(sent).toEqual([large, large, small, small, small]);
  offers(large, sendQueueReplicaLargeMax);
  sending!.completion.busy = false;
  connection.close(0);
  const all = Array.from({ length: 16 }, () => pool.get(large));
  expect(all).not.toContain(null);
  for (const message of all) pool.unref(message!);
  connection.open(8, true);
  connection.peer = Peer.replica;
  expect(offers(large, sendQueueReplicaLargeMax)).toBe(sendQueueReplicaLargeMax);
});
