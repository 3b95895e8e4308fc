/** Replicas fetch missing stored replies from each other over a bad network, and accept only the right ones. */
import { describe, expect, test } from "vitest";
import type { ClientSessions } from "../../src/consensus/clients/client-sessions.ts";
import { headerSize, replySlotSize } from "../../src/core/limits.ts";
import { ReplyFields, writeReply } from "../../src/wire/build.ts";
import { clusterId, type Load } from "../storage/world.ts";
import { memoryBuffer } from "../wal/memory-file-io.ts";
import { lossy, RepairNet } from "./repair-net.ts";

const load: Load = { seed: 31, interval: 4, rowsMax: 6, touchesMax: 30, accountsMax: 600 };

describe("stored replies", () => {
  const fields = new ReplyFields();
  fields.cluster.set(clusterId);

  function client(id: number): Uint32Array {
    return new Uint32Array([id, 7, 0, id]);
  }

  function execute(table: ClientSessions, id: number, op: number, size: number): number {
    const reply = memoryBuffer(replySlotSize);
    let slot = table.find(client(id), 0);
    if (slot === -1) slot = table.register(client(id), 0, op);
    fields.client.set(client(id));
    fields.op = op;
    fields.request = op;
    fields.operation = 138;
    fields.release = 0x1109;
    fields.timestampLow = op;
    fields.bodySize = size;
    reply.bytes.fill(op & 0xff, headerSize, headerSize + size);
    writeReply(reply.bytes, reply.words, 0, fields);
    table.setReply(slot, reply, true);
    return slot;
  }

  /** All sites have the same sessions; site 2 has lost its replies. */
  function lost(seed: number): RepairNet {
    const net = new RepairNet(load, seed);
    net.run(4);
    for (const { sessions } of net.sites) {
      for (let id = 1; id <= 6; id += 1) execute(sessions, id, 10 + id, id * 30_000);
    }
    const { sessions } = net.sites[2]!;
    sessions.snapshot(new Uint32Array(sessions.snapshotWords));
    sessions.replies.bytes.fill(0);
    for (let slot = 0; slot < 6; slot += 1) sessions.markReplyMissing(slot);
    return net;
  }

  test("come from the others, over a bad network", () => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const net = lost(seed);
      net.fate = lossy(seed);
      net.settle();
      const [first, , last] = net.sites;
      expect(last!.sessions.missingReplies).toBe(0);
      expect(last!.repair.replies.counters.received).toBe(6);
      const same = Buffer.compare(last!.sessions.replies.bytes, first!.sessions.replies.bytes);
      expect(same).toBe(0);
      for (let slot = 0; slot < 6; slot += 1) {
        expect(last!.sessions.replyMissing(slot)).toBe(false);
        expect(last!.sessions.unsaved).toContain(slot);
      }
    }
  });

  test("are taken only when they are the session's latest, whole", () => {
    const net = lost(6);
    const [first, second, last] = net.sites;
    // What the others have is newer: it is not what site 2 misses.
    execute(first!.sessions, 3, 90, 500);
    execute(second!.sessions, 3, 90, 500);
    for (let turn = 0; turn < 2000; turn += 1) net.advance();
    const slot = last!.sessions.find(client(3), 0);
    expect(last!.sessions.missingReplies).toBe(1);
    expect(last!.sessions.replyMissing(slot)).toBe(true);

    const reply = first!.sessions.replies.bytes.slice(slot * replySlotSize);
    const size = first!.sessions.replySize(slot);
    last!.receive(reply.subarray(0, size)); // Newer.
    expect(last!.repair.replies.counters.refused).toBeGreaterThan(0);
    expect(last!.sessions.replyMissing(slot)).toBe(true);
    // Then it executes that op itself.
    execute(last!.sessions, 3, 90, 500);
    expect(last!.sessions.missingReplies).toBe(0);
    const asked = last!.repair.replies.counters.asked;
    for (let tick = 0; tick < 200; tick += 1) net.tick();
    expect(last!.repair.replies.counters.asked).toBe(asked);
  });

  test("with another body are refused, even under the right header", () => {
    const net = lost(7);
    const [first, , last] = net.sites;
    const slot = 2;
    const size = first!.sessions.replySize(slot);
    const reply = first!.sessions.replies.bytes.slice(slot * replySlotSize).subarray(0, size);
    const bad = reply.slice();
    bad[headerSize + 5]! ^= 1;
    last!.receive(bad);
    expect(last!.sessions.replyMissing(slot)).toBe(true);
    last!.receive(reply);
    expect(last!.sessions.replyMissing(slot)).toBe(false);
    last!.receive(reply); // Nobody misses it any more.
    expect(last!.repair.replies.counters).toMatchObject({ received: 1, refused: 2 });
  });

  test("are not asked of a replica that misses them too", () => {
    const net = lost(8);
    const [, second, last] = net.sites;
    net.cut.add("2-0");
    for (let slot = 0; slot < 6; slot += 1) second!.sessions.markReplyMissing(slot);
    net.cut.add("1-0");
    for (let turn = 0; turn < 2000; turn += 1) net.advance();
    expect(last!.sessions.missingReplies).toBe(6);
    net.cut.clear();
    net.settle();
    expect(last!.sessions.missingReplies).toBe(0);
    expect(second!.sessions.missingReplies).toBe(0);
  });
});
