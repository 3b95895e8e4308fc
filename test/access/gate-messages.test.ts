/** What passes the gate in both directions, with the test in the replica's place. */
import { expect, test } from "vitest";
import { u128Copy } from "../../src/core/u128.ts";
import { bundleFor, Operation } from "../../src/protocol/operations.ts";
import { ReplyFields, sealHeader, writeReply } from "../../src/wire/build.ts";
import { Command, frame, requestHeader } from "../../src/wire/header.ts";
import { writeStatusQuestion } from "../../src/wire/status-message.ts";
import { emptyRequest } from "../books/empty-request.ts";
import { changed, cluster, internal, ping, request } from "../bus/bus-harness.ts";
import { encodeBundle } from "../reference/books/bundles.ts";
import { type Frame, frameFrom, frameOf } from "../wire/bytes.ts";
import { app, Gated, hello, identities, other, policyOf, replica, stranger } from "./gated.ts";

/** A request for change events. */
const question = (number: number): Frame =>
  changed(request(5n, number, 64), ({ bytes }) => {
    bytes[requestHeader.at.operation] = Operation.getChangeEvents;
  });

/** As the replica received it. */
function lastDelivered({ harness }: Gated): Frame {
  const bytes = Buffer.from(harness.delivered.at(-1)!, "hex");
  const copy = frameOf(bytes.length);
  copy.bytes.set(bytes);
  return copy;
}

/** Answers with one change event, or three cells. @returns Whether the gate let the reply out. */
function answer({ harness }: Gated, { bytes, words }: Frame): boolean {
  const fields = new ReplyFields();
  fields.cluster.set(cluster);
  u128Copy(fields.client, 0, words, requestHeader.word.client);
  u128Copy(fields.requestChecksum, 0, words, frame.word.checksum);
  fields.operation = bytes[requestHeader.at.operation]!;
  fields.bodySize = 384;
  const reply = harness.pool.get(1024)!;
  writeReply(reply.bytes, reply.words, 0, fields);
  const sent = harness.bus.sendToClient(fields.client, 0, reply);
  harness.pool.unref(reply);
  harness.turns(300);
  return sent;
}

test("a reply is withheld if its right was removed after the request was admitted", () => {
  const gated = new Gated();
  const socket = gated.dial(other, question(1).bytes);
  const bound = lastDelivered(gated);
  expect([answer(gated, bound), socket.read().length]).toEqual([true, 256 + 384]);
  gated.gate.reload(policyOf([{ ...identities[1], read: [1] }]), () => true);
  expect([answer(gated, bound), socket.read().length, socket.ended]).toEqual([false, 0, false]);
});

test("only the latest request gets a reply, which names it as the client sent it", async () => {
  const gated = new Gated({ replica: 2, replicaCount: 3 });
  const socket = gated.dial(other, question(1).bytes);
  const older = lastDelivered(gated);
  gated.harness.feed(socket, question(2).bytes);
  gated.harness.until(() => gated.delivered === 2, "delivered");
  const latest = lastDelivered(gated);
  // A follower forwards a late copy of the older one.
  gated.dial(await replica("pacioli-replica-0"), internal(Command.ping, 0).bytes, older.bytes);
  expect(gated.delivered).toBe(4);
  expect([answer(gated, older), answer(gated, latest)]).toEqual([false, true]);
  expect(socket.read().subarray(128, 144)).toEqual(question(2).bytes.subarray(0, 16));
});

test("a request that a follower forwarded is answered on the client's own connection", async () => {
  const follower = new Gated();
  follower.dial(other, question(1).bytes);
  const bound = lastDelivered(follower);
  const primary = new Gated({ replica: 2, replicaCount: 3 });
  const socket = primary.dial(other, ping(5n).bytes);
  primary.dial(await replica("pacioli-replica-0"), internal(Command.ping, 0).bytes, bound.bytes);
  expect(answer(primary, bound)).toBe(true);
  expect(socket.read().subarray(128, 144)).toEqual(question(1).bytes.subarray(0, 16));
});

test.each([Operation.readBook, Operation.postEntries, Operation.changeBook, Operation.readFeed])(
  "the reply to operation %i needs a right to its book where and when it leaves",
  async (operation) => {
    const grant = ({ gate }: Gated, books: object): void =>
      gate.reload(policyOf([{ name: "other", certificates: ["other"], books }]), () => true);
    const sent = changed(request(5n, 1, 128), ({ bytes, words }) => {
      bytes[requestHeader.at.operation] = operation;
      bytes.set(emptyRequest({ by: "other", verified: true }), 256);
      sealHeader(bytes, words, 0);
    });
    const follower = new Gated();
    grant(follower, { main: "admin" });
    follower.dial(other, sent.bytes);
    const bound = lastDelivered(follower);
    const primary = new Gated({ replica: 2, replicaCount: 3 });
    primary.dial(other, ping(5n).bytes);
    primary.dial(await replica("pacioli-replica-0"), internal(Command.ping, 0).bytes, bound.bytes);
    for (const gated of [follower, primary]) {
      expect(answer(gated, bound)).toBe(true);
      grant(gated, { second: "admin" });
      expect(answer(gated, bound)).toBe(false);
    }
  },
);

test.each([Operation.readBook, Operation.postEntries])(
  "the reply to a bundle of operation %i needs a right to each of its books",
  (operation) => {
    const gated = new Gated();
    const grant = (books: object): void =>
      gated.gate.reload(policyOf([{ name: "other", certificates: ["other"], books }]), () => true);
    const poster = { by: "other", verified: true };
    const body = encodeBundle(
      ["a", "b"].map((book) => ({ operation, body: emptyRequest(poster, book) })),
    );
    const sent = changed(request(5n, 1, body.length), ({ bytes, words }) => {
      bytes[requestHeader.at.operation] = bundleFor(operation);
      bytes.set(body, 256);
      sealHeader(bytes, words, 0);
    });
    grant({ a: "post", b: "post" });
    gated.dial(other, sent.bytes);
    const bound = lastDelivered(gated);
    expect(answer(gated, bound)).toBe(true);
    grant({ a: "post" });
    expect(answer(gated, bound)).toBe(false);
  },
);

test("a page of the whole feed leaves only while its caller may read all ledgers", () => {
  const gated = new Gated();
  const grant = (rights: object): void =>
    gated.gate.reload(
      policyOf([{ name: "other", certificates: ["other"], ...rights }]),
      () => true,
    );
  const sent = changed(request(5n, 1, 128), ({ bytes, words }) => {
    bytes[requestHeader.at.operation] = Operation.readFeed;
    bytes.set(emptyRequest(undefined, ""), 256);
    sealHeader(bytes, words, 0);
  });
  grant({ read: "all" });
  gated.dial(other, sent.bytes);
  const bound = lastDelivered(gated);
  expect(answer(gated, bound)).toBe(true);
  grant({ read: [1], books: { "*": "admin" } });
  expect(answer(gated, bound)).toBe(false);
});

test("binding does not turn the client id 0 into a valid one", () => {
  const gated = new Gated();
  gated.dial(app, ping(0n).bytes, request(0n, 1, 128).bytes);
  expect([gated.harness.bus.counters.messagesReceived, gated.delivered]).toEqual([2, 0]);
});

test("no message buffer keeps a token", () => {
  const gated = new Gated();
  gated.dial(stranger, hello("secret"));
  const { pool } = gated.harness;
  const all = Array.from({ length: pool.smallCount }, () => Buffer.from(pool.get(256)!.bytes));
  expect(all.filter((bytes) => bytes[frame.at.command] === 22)).toHaveLength(1);
  expect(all.filter((bytes) => bytes.includes("secret"))).toEqual([]);
});

test("a stranger's ping is ignored; its request is answered by an eviction of the current view", () => {
  const gated = new Gated();
  gated.view = 7;
  const socket = gated.dial(stranger, ping(5n).bytes);
  expect(socket.read()).toHaveLength(0);
  gated.harness.feed(socket, question(1).bytes);
  gated.harness.turns(300);
  const eviction = socket.read();
  expect([eviction[frame.at.command], eviction[frame.at.view]]).toEqual([Command.eviction, 7]);
  expect(gated.delivered).toBe(0);
});

test("a certificate that now belongs to another identity loses its connection", () => {
  const gated = new Gated();
  const sockets = [app, other].map((from) => gated.dial(from, ping(5n).bytes));
  gated.gate.reload(policyOf([{ ...identities[0], name: "renamed" }, identities[1]!]), () => true);
  gated.harness.turns();
  expect(sockets.map(({ ended }) => ended)).toEqual([true, false]);
});

test("a status question passes from any identity, and from nobody else", () => {
  const gated = new Gated();
  const asking = frameOf(256);
  writeStatusQuestion(asking, cluster);
  gated.dial(stranger, asking.bytes);
  gated.dial(stranger, hello("wrong"), asking.bytes);
  expect(gated.delivered).toBe(0);
  gated.harness.onDelivered = (message, connection) => {
    gated.harness.bus.sendOn(connection, message);
  };
  const socket = gated.dial(other, asking.bytes);
  expect([gated.delivered, socket.read().length]).toEqual([1, 256]);
});

test("a hello for another cluster is logged as a client's mistake", () => {
  const gated = new Gated();
  const greeting = changed(frameFrom(hello("")), ({ words }) => {
    words[frame.word.cluster]! += 1;
  });
  gated.dial(other, greeting.bytes);
  expect(gated.harness.lines).toEqual([expect.stringContaining("warn a client asks for cluster")]);
});
