// @module-tag quick
/** Sending on the bus: full queues, slow readers, reused connections, and closing. */
import { describe, expect, test } from "vitest";
import { CloseCause, DropCause } from "../../src/bus/causes.ts";
import type { Connection } from "../../src/bus/connection.ts";
import { sendTimeoutTicks, slowReaderTicks } from "../../src/bus/message-bus.ts";
import { MessagePool } from "../../src/bus/message-pool.ts";
import { Command } from "../../src/wire/header.ts";
import { u128 } from "../wire/bytes.ts";
import { BusHarness, flip, internal, ping, request } from "./bus-harness.ts";

describe("sending", () => {
  test("a queue holds four messages for a client and drops the rest", () => {
    const harness = new BusHarness({ capacity: 2048 });
    harness.answer = false;
    harness.recording = false;
    const peer = harness.dial();
    let results: boolean[] = [];
    harness.onDelivered = (message) => {
      const reply = harness.pool.get(16_000)!;
      reply.bytes.set(request(7n, 1, 15_000).bytes);
      for (let count = 0; count < 6; count += 1) {
        results.push(harness.bus.sendToClient(u128(7n), 0, reply));
      }
      harness.pool.unref(reply);
      expect(message.references).toBe(1);
    };
    harness.feed(peer, ping(7n).bytes);
    harness.until(() => results.length > 0, "sent");
    expect(results).toEqual([true, true, true, true, false, false]);
    expect(harness.bus.counters.drops[DropCause.sendQueueFull]).toBe(2);
    let got = 0;
    harness.until(() => {
      got += peer.read().length;
      return got === 4 * 15_256;
    }, "four");
    results = [];
    harness.onDelivered = null;
    harness.finish();
    expect(harness.bus.counters.messagesSent).toBe(4);
  });

  test("a peer that does not read is closed", () => {
    const harness = new BusHarness({ capacity: 4096 });
    const good = harness.dial();
    harness.pingPong(good, 1n);
    harness.ticks(2 * sendTimeoutTicks);
    const stuck = harness.dial();
    harness.feed(stuck, request(7n, 1, 50_000).bytes);
    harness.until(() => harness.delivered.length === 2, "delivered");
    harness.ticks(sendTimeoutTicks - 100);
    expect(stuck.ended).toBe(false);
    expect(harness.pool.free(true)).toBe(5);
    harness.ticks(200);
    expect(stuck.ended).toBe(true);
    expect(harness.pool.free(true)).toBe(6);
    expect(harness.bus.counters.closes[CloseCause.sendTimeout]).toBe(1);
    harness.pingPong(good, 1n);
    harness.finish();
  });

  test("when messages run out the slowest reader gives way, and nobody else", () => {
    const harness = new BusHarness({ capacity: 4096 });
    const good = harness.dial();
    harness.pingPong(good, 1n);
    const first = harness.dial();
    harness.feed(first, request(7n, 1, 50_000).bytes);
    harness.until(() => harness.delivered.length === 2, "delivered");
    harness.bus.relieve();
    expect(first.ended).toBe(false); // Not slow yet.
    harness.ticks(50);
    const second = harness.dial();
    harness.feed(second, request(8n, 1, 50_000).bytes);
    harness.until(() => harness.delivered.length === 3, "delivered");
    harness.ticks(slowReaderTicks + 10);
    harness.bus.relieve();
    harness.ticks(1);
    expect([first.ended, second.ended]).toEqual([true, false]);
    expect(harness.bus.counters.closes[CloseCause.slowReader]).toBe(1);
    harness.pingPong(good, 1n);
    harness.finish();
  });

  test("a message of another pool goes back to that one, sent or not", () => {
    const harness = new BusHarness({ capacity: 2048 });
    harness.answer = false;
    const replies = new MessagePool((size) => harness.io.allocate(size), { small: 1, large: 3 });
    const peer = harness.dial();
    harness.feed(peer, ping(7n).bytes);
    harness.until(() => harness.bus.isClientConnected(u128(7n), 0), "known");
    const frame = request(7n, 1, 20_000);
    for (let count = 0; count < 3; count += 1) {
      const reply = replies.get(frame.bytes.length)!;
      reply.bytes.set(frame.bytes);
      expect(harness.bus.sendToClient(u128(7n), 0, reply)).toBe(true);
      replies.unref(reply);
    }
    expect(replies.free(true)).toBe(0);
    harness.until(() => {
      peer.read();
      return replies.free(true) === 1;
    }, "one sent");
    harness.finish();
    expect(replies.free(true)).toBe(3);
  });

  test("to a client that is not there", () => {
    const harness = new BusHarness();
    const message = harness.pool.get(256)!;
    message.bytes.set(ping(1n).bytes);
    expect(harness.bus.sendToClient(u128(1n), 0, message)).toBe(false);
    expect(harness.bus.counters.drops[DropCause.notConnected]).toBe(1);
    harness.pool.unref(message);
    harness.finish();
  });

  test("a connection closed by the handler takes nothing more", () => {
    for (let seed = 1; seed <= 30; seed += 1) {
      const harness = new BusHarness({ seed });
      const peer = harness.dial();
      const results: boolean[] = [];
      harness.answer = false;
      harness.onDelivered = (message, connection) => {
        connection.close(CloseCause.requested);
        results.push(harness.bus.sendOn(connection, message));
        results.push(harness.bus.sendToClient(u128(7n), 0, message));
      };
      harness.feed(peer, Buffer.concat([ping(7n).bytes, ping(7n, 2).bytes]));
      harness.until(() => peer.ended, "closed");
      expect(results).toEqual([false, false]);
      expect(harness.delivered.length).toBe(1);
      harness.finish();
    }
  });

  test("a connection object that is used again knows nothing of its last peer", () => {
    const harness = new BusHarness({ bus: { connectionsMax: 2, replica: 1, replicaCount: 2 } });
    harness.answer = false;
    const seen: string[] = [];
    harness.onDelivered = (_, connection) => {
      const client = connection.client.join(" ");
      seen.push(`${connection.generation} ${connection.messages} ${client}`);
    };
    const gone = (): void => harness.until(() => harness.bus.connectionsUsed === 0, "gone");
    const clients = [7n, 8n, 9n].map((client) => {
      const peer = harness.dial();
      harness.turns();
      if (client < 9n) harness.feed(peer, ping(client).bytes);
      return peer;
    });
    harness.turns();
    for (const peer of clients) peer.end();
    gone();
    const replicas = [1, 2, 3].map(() => harness.dial());
    harness.turns();
    for (const peer of replicas) {
      harness.feed(peer, internal(Command.ping, 0).bytes);
      harness.turns();
    }
    expect(seen).toEqual([
      "1 1 7 0 0 0",
      "1 1 8 0 0 0",
      "2 1 0 0 0 0",
      "2 1 0 0 0 0",
      "2 1 0 0 0 0",
    ]);
    harness.finish();
  });

  test("a connection object that is used again starts with nothing checked", () => {
    const harness = new BusHarness({ small: 1, bus: { connectionsMax: 1 } });
    harness.answer = false;
    const gone = (): void => harness.until(() => harness.bus.connectionsUsed === 0, "gone");
    // Half a frame: its header has been found good.
    const half = harness.dial();
    harness.feed(half, request(7n, 1, 1000).bytes.subarray(0, 600));
    harness.turns();
    half.end();
    gone();
    const badHeader = harness.dial();
    harness.feed(badHeader, flip(ping(7n).bytes, 70));
    harness.until(() => badHeader.ended, "closed");
    expect(harness.bus.counters.closes[CloseCause.headerChecksum]).toBe(1);
    gone();
    // A whole frame that waits for a message: its body has been found good.
    const waiting = harness.dial();
    harness.keep = true;
    harness.onDelivered = (_, connection) => {
      connections.push(connection);
    };
    const connections: Connection[] = [];
    harness.feed(waiting, Buffer.concat([ping(7n).bytes, ping(7n, 2).bytes]));
    harness.until(() => harness.pool.waiters(false) === 1, "waits");
    connections[0]!.close(CloseCause.requested);
    gone();
    expect(harness.pool.waiters(false)).toBe(0);
    harness.releaseKept();
    const badBody = harness.dial();
    harness.feed(badBody, flip(request(7n, 1, 50).bytes, 280));
    harness.until(() => badBody.ended, "closed");
    expect(harness.bus.counters.closes[CloseCause.bodyChecksum]).toBe(1);
    expect(harness.delivered.length).toBe(1);
    harness.finish();
  });

  test("closing while a wake-up is on its way", () => {
    for (let seed = 1; seed <= 40; seed += 1) {
      const harness = new BusHarness({ seed, small: 1 });
      harness.answer = false;
      harness.keep = true;
      for (const client of [1n, 2n]) {
        harness.feed(harness.dial(), ping(client).bytes);
        harness.turns();
      }
      expect(harness.pool.waiters(false)).toBe(1);
      harness.finish();
      expect(harness.delivered.length).toBe(1);
    }
  });

  test("closing in the middle of everything loses no message of the pool", () => {
    for (let seed = 1; seed <= 60; seed += 1) {
      const harness = new BusHarness({ seed, small: 6, large: 3, capacity: 8192 });
      harness.recording = false;
      const peers = [1n, 2n, 3n, 4n].map((client) => {
        const peer = harness.dial();
        peer.write(ping(client).bytes);
        return { peer, client };
      });
      harness.turns(5);
      for (let step = 0; step < seed; step += 1) {
        for (const { peer, client } of peers) {
          peer.write(request(client, 1, step % 2 === 0 ? 3000 : 7000).bytes);
          if (step % 3 === 0) peer.read();
        }
        harness.turns(1);
      }
      // Some of these are being refused when the bus closes.
      for (let extra = 0; extra < 8; extra += 1) harness.dial();
      harness.turns(seed % 10);
      harness.finish();
    }
  });
});
