// @module-tag quick
import { expect, test } from "vitest";
import type { SecurePeer } from "../../src/io/tls/secure-sockets.ts";
import {
  connectionsSpare,
  expiryTicks,
  refusedTicks,
  strangersMax,
  strangerTicks,
} from "../../src/server/access/access-gate.ts";
import { AccessCommand, tokenSizeMax } from "../../src/wire/access-messages.ts";
import { beginHeader, sealHeader } from "../../src/wire/build.ts";
import { Command } from "../../src/wire/header.ts";
import { Introduction, writeIntroduction } from "../../src/wire/introduction.ts";
import { statusCommand } from "../../src/wire/status-message.ts";
import { cluster, internal, ping, request } from "../bus/bus-harness.ts";
import { frameOf } from "../wire/bytes.ts";
import { app, certificate, Gated, hello, other, peer, replica, stranger } from "./gated.ts";

const clientCommands = [Command.request, Command.pingClient, AccessCommand.hello, statusCommand];
const replicaCommands = Array.from({ length: 24 }, (_, index) => index + 1).filter(
  (command) => !clientCommands.includes(command),
);

test.each(replicaCommands)("command %i from an administrator closes its connection", (command) => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const socket = gated.dial(app, internal(command, 0).bytes);
  expect([socket.ended, gated.delivered]).toEqual([true, 0]);
  gated.harness.finish();
});

test("an invalid status message from a client is dropped", () => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const socket = gated.dial(app, internal(statusCommand, 0).bytes);
  expect([socket.ended, gated.delivered]).toEqual([false, 0]);
  gated.harness.finish();
});

test.each([
  { dns: ["pacioli-replica-0"], as: 0, accepted: true },
  { dns: ["PACIOLI-REPLICA-1", "localhost"], as: 1, accepted: true },
  { dns: ["pacioli-replica-0"], as: 1, accepted: false },
  { dns: ["pacioli-replica-0"], as: 32, accepted: false },
  { dns: ["pacioli-replica-10"], as: 1, accepted: false },
  { dns: ["pacioli-replica-1.example.org", "pacioli-replica-*", "*"], as: 1, accepted: false },
])("a certificate for $dns as replica $as: $accepted", async ({ dns, as, accepted }) => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const socket = gated.dial(await replica(...dns), internal(Command.ping, as).bytes);
  expect([socket.ended, gated.delivered]).toEqual([!accepted, accepted ? 1 : 0]);
});

test("a probe is answered only if the certificate names its sender", async () => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const probe = frameOf(256);
  writeIntroduction(probe, cluster, Introduction.probe, 0, 2);
  expect(gated.dial(await replica("pacioli-replica-0"), probe.bytes).read()).toHaveLength(256);
  for (const sender of [await replica("pacioli-replica-1"), app]) {
    const socket = gated.dial(sender, probe.bytes);
    expect([socket.ended, socket.read().length]).toEqual([true, 0]);
  }
});

test("the common name does not name a replica", async () => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const named = peer("replicas", await certificate({ name: "pacioli-replica-0" }));
  expect(gated.dial(named, internal(Command.ping, 0).bytes).ended).toBe(true);
});

test.each([1, 0])("a dialled replica whose certificate names replica %i", async (named) => {
  const gated = new Gated({ replica: 0, replicaCount: 2 });
  const { harness } = gated;
  const connected: number[] = [];
  harness.onReplica = (index) => connected.push(index);
  gated.next = await replica(`pacioli-replica-${named}`);
  const { port } = harness.io.listen("127.0.0.1", 0);
  harness.bus.dialReplicas([0, port].map((port) => ({ host: "127.0.0.1", port })));
  gated.ticks(30);
  expect(harness.bus.counters.dialled).toBeGreaterThan(0);
  expect(connected).toEqual(named === 1 ? [1] : []);
  expect(harness.bus.isReplicaConnected(1)).toBe(named === 1);
});

test("a replica's connection never becomes a client's", async () => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const zero = await replica("pacioli-replica-0");
  const socket = gated.dial(zero, request(5n, 1, 128).bytes, internal(Command.prepare, 1).bytes);
  expect([socket.ended, gated.delivered]).toEqual([false, 0]);
  expect(gated.dial(zero, ping(5n).bytes).ended).toBe(true);
  gated.dial(zero, internal(Command.ping, 0).bytes, request(5n, 1, 128).bytes);
  expect(gated.delivered).toBe(2);
});

test("a certificate that matches two identities has none", async () => {
  const gated = new Gated();
  gated.dial(peer("clients", await certificate({ name: "app", dns: ["other"] })), hello(""));
  expect(gated.delivered).toBe(0);
  expect(gated.lines.join()).toContain("matches several identities");
});

test.each([
  ["a second hello", [hello(""), hello("secret")]],
  ["a hello after a ping", [ping(5n).bytes, hello("secret")]],
  ["a second client id", [ping(5n).bytes, request(6n, 1, 128).bytes]],
])("%s closes the connection", (_, messages) => {
  const gated = new Gated();
  expect(gated.dial(other, ...messages).ended).toBe(true);
  gated.harness.finish();
});

test.each([tokenSizeMax + 1, 16_000, 1_000_000])("a token of %i bytes is refused", (size) => {
  const target = frameOf(256 + size);
  beginHeader(target.bytes, target.words, 0, AccessCommand.hello, cluster, size);
  sealHeader(target.bytes, target.words, 0);
  const gated = new Gated();
  expect(gated.dial(stranger, target.bytes).ended).toBe(true);
  // A stranger is not given one of the large messages.
  expect(gated.harness.pool.largeUsedMax).toBe(0);
});

test("a token admits large requests", () => {
  const gated = new Gated();
  gated.dial(stranger, hello("secret"), request(5n, 1, 32_768).bytes);
  gated.harness.until(() => gated.delivered === 1, "delivered");
});

test("a refused connection is told once, is not read, and is closed soon", () => {
  const gated = new Gated();
  const socket = gated.dial(stranger, hello("guess"), hello("secret"), ping(5n).bytes);
  expect(socket.read()[114]).toBe(AccessCommand.rejection);
  gated.ticks(refusedTicks - 1);
  expect([socket.ended, socket.read().length]).toEqual([false, 0]);
  gated.ticks(1);
  expect([socket.ended, gated.delivered, gated.lines.length]).toEqual([true, 0, 1]);
  expect(gated.counters.refusals.unidentified).toBe(1);
  gated.harness.finish();
});

test("the gate's evictions are counted with the replica's", () => {
  const gated = new Gated();
  expect(gated.dial(stranger, request(5n, 1, 128).bytes).read()[114]).toBe(Command.eviction);
  expect(gated.counters).toMatchObject({
    requests: { evictions: 1 },
    refusals: { unidentified: 1 },
  });
});

test("strangers have few places and little time; a caller with a token still gets in", () => {
  const gated = new Gated();
  const known = gated.dial(app);
  const strangers = Array.from({ length: 200 }, () => gated.dial(stranger));
  gated.harness.turns();
  expect(strangers.filter(({ ended }) => !ended)).toEqual(strangers.slice(-strangersMax));
  const admitted = gated.dial(stranger, hello("secret"), ping(5n).bytes);
  expect(gated.delivered).toBe(1);
  gated.ticks(strangerTicks);
  expect(strangers.every(({ ended }) => ended)).toBe(true);
  expect(gated.counters.refusals.unidentified).toBe(200);
  expect([known.ended, admitted.ended]).toEqual([false, false]);
});

test("one identity cannot take all connections; its idle ones without a session give way", () => {
  const gated = new Gated();
  const limit = 2 + connectionsSpare;
  const pings = (from: SecurePeer, client: number) => gated.dial(from, ping(BigInt(client)).bytes);
  const sockets = Array.from({ length: limit + 3 }, (_, index) => pings(app, index + 1));
  expect(sockets.map(({ ended }) => ended)).toEqual(sockets.map((_, index) => index >= limit));
  // Closed, not evicted: the client may try again.
  expect(sockets.at(-1)!.read()).toHaveLength(0);
  const bystander = pings(other, 1);
  gated.ticks(200);
  expect(pings(app, 100).ended).toBe(true);
  gated.hasSession = false;
  expect(pings(app, 101).ended).toBe(false);
  expect(sockets.slice(0, limit).filter(({ ended }) => ended)).toHaveLength(1);
  expect(bystander.ended).toBe(false);
});

test("a connection ends when its certificate expires", async () => {
  const gated = new Gated();
  const notAfter = new Date(gated.nowMs + 3_600_000);
  const brief = gated.dial(peer("clients", await certificate({ name: "app", notAfter })));
  const dns = ["pacioli-replica-0"];
  const member = gated.dial(peer("replicas", await certificate({ name: "r", dns, notAfter })));
  const lasting = gated.dial(app);
  gated.ticks(expiryTicks);
  expect(brief.ended).toBe(false);
  gated.nowMs += 3_601_000;
  gated.ticks(expiryTicks);
  expect([brief.ended, member.ended, lasting.ended]).toEqual([true, true, false]);
  expect(gated.lines).toEqual(
    Array(2).fill("access: 192.0.2.1:5000 disconnected: its certificate has expired"),
  );
});

test("a flood of rejections is cut short in the log, and counted", () => {
  const gated = new Gated();
  const socket = gated.dial(other, hello(""));
  const forbidden = request(5n, 1, 128);
  forbidden.bytes.fill(0xff, 256).set([0, 0, 1, 0], 256 + 124);
  sealHeader(forbidden.bytes, forbidden.words, 0);
  for (let count = 0; count < 500; count += 1) gated.harness.feed(socket, forbidden.bytes);
  gated.harness.until(() => gated.harness.bus.counters.messagesReceived === 501, "received");
  gated.ticks(100);
  expect(gated.counters.refusals.forbidden).toBe(500);
  expect(gated.lines).toHaveLength(101);
  expect(gated.lines.at(-1)).toBe("400 more lines about rejections were suppressed");
  expect(gated.delivered).toBe(0);
});
