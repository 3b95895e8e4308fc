// @module-tag quick
/** Replicas and standbys that take nothing of what they are sent, and the messages that are left to the others. */
import { expect, test } from "vitest";
import { sendQueueReplicaMax } from "../../src/bus/send-queue.ts";
import { replicasMax, standbysMax } from "../../src/core/limits.ts";
import { memoryBeside, memoryDefault, memoryDevelopment } from "../../src/server/compose.ts";
import { Command } from "../../src/wire/header.ts";
import { BusHarness, internal } from "./bus-harness.ts";

const largeBody = 20_000;

test.each([
  ["two others", memoryDefault, 2],
  ["two others, development", memoryDevelopment, 2],
  ["five others", memoryDefault, 5],
  ["the largest cluster", memoryDefault, replicasMax + standbysMax - 1],
  ["the largest cluster, development", memoryDevelopment, replicasMax + standbysMax - 1],
])(
  "peers that do not read leave a replica the messages it would have alone: %s",
  (_, alone, others) => {
    const memory = memoryBeside(others, alone);
    const harness = new BusHarness({
      small: memory.messagesSmall,
      large: memory.messagesLarge,
      capacity: 1024,
      bus: { replica: others, replicaCount: others + 1 },
    });
    harness.answer = false;
    const peers = Array.from({ length: others }, (_, replica) => {
      const peer = harness.dial();
      harness.feed(peer, internal(Command.commit, replica).bytes);
      return peer;
    });
    harness.turns();
    // Nothing that one of them is sent is sent to another.
    for (const bodySize of [largeBody, 0]) {
      for (let count = 0; count < sendQueueReplicaMax; count += 1) {
        for (let replica = 0; replica < others; replica += 1) {
          const message = harness.pool.get(256 + bodySize)!;
          message.bytes.set(internal(Command.prepare, others, bodySize).bytes);
          harness.bus.sendToReplica(replica, message);
          harness.pool.unref(message);
        }
      }
    }
    // And each has begun to send something large.
    for (const [replica, peer] of peers.entries()) {
      peer.write(internal(Command.prepare, replica, largeBody).bytes.subarray(0, 1000));
    }
    harness.turns();
    expect(harness.pool.free(true)).toBeGreaterThanOrEqual(alone.messagesLarge);
    expect(harness.pool.free(false)).toBeGreaterThanOrEqual(alone.messagesSmall);
    harness.finish();
  },
);
