// @module-tag quick
/** Buses of several replicas on one network: dialling, reconnecting, silence. */
import { describe, expect, test } from "vitest";
import { CloseCause } from "../../src/bus/causes.ts";
import { connectTicksMax } from "../../src/bus/replica-dialer.ts";
import { sendQueueReplicaMax } from "../../src/bus/send-queue.ts";
import { Prng } from "../../src/core/prng.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { Command } from "../../src/wire/header.ts";
import { Introduction, writeIntroduction } from "../../src/wire/introduction.ts";
import { FakeNames } from "../support/fake-names.ts";
import { frameOf, hex } from "../wire/bytes.ts";
import { BusHarness, cluster, internal, ping } from "./bus-harness.ts";
import { FakeIo } from "./fake-io.ts";

const hosts = [3001, 3002, 3003].map((port) => ({ host: "127.0.0.1", port }));

function replicaOf(io: FakeIo, replica: number, seed = 0): BusHarness {
  const harness = new BusHarness({
    io,
    port: hosts[replica]!.port,
    seed: seed * 10 + replica,
    bus: { replica, replicaCount: 3 },
  });
  harness.answer = false;
  harness.bus.dialReplicas(hosts);
  return harness;
}

/** Sends a prepare with a body of this size; without one, a heartbeat, which says who sends. */
function send(from: BusHarness, to: number, own: number, bodySize: number): string {
  const frame = internal(bodySize === 0 ? Command.commit : Command.prepare, own, bodySize);
  const message = from.pool.get(frame.bytes.length)!;
  message.bytes.set(frame.bytes);
  expect(from.bus.sendToReplica(to, message)).toBe(true);
  from.pool.unref(message);
  return hex(frame.bytes);
}

function run(harnesses: BusHarness[], ticks: number): void {
  for (let tick = 0; tick < ticks; tick += 1) {
    for (const harness of harnesses) harness.bus.tick();
    harnesses[0]!.io.turn();
  }
}

/** All say something to all: who is not heard for long is taken for gone. */
function greet(harnesses: BusHarness[]): void {
  harnesses.forEach((harness, own) => {
    for (let to = 0; to < harnesses.length; to += 1) {
      if (to !== own) send(harness, to, own, 0);
    }
  });
  run(harnesses, 50);
}

/** Time passes while each speaks twice a second on every connection that it has, as running replicas do. */
function live(harnesses: BusHarness[], ticks: number, mute: BusHarness[] = []): void {
  for (let left = ticks; left > 0; left -= 50) {
    for (const harness of harnesses) {
      for (const to of hosts.keys())
        if (harness.bus.isReplicaConnected(to))
          send(harness, to, harness.bus["options"].replica, 0);
    }
    run([...harnesses, ...mute], 50);
  }
}

function connectedReplicas(io: FakeIo): BusHarness[] {
  const harnesses = [0, 1, 2].map((replica) => replicaOf(io, replica));
  live(harnesses, 200);
  return harnesses;
}

/** What was delivered, without heartbeats. */
const preparesAt = ({ delivered }: BusHarness): string[] =>
  delivered.filter((one) => one.length > 512);

describe("a replica at a new address", () => {
  function movedTo(io: FakeIo, port: number, seed = 0): BusHarness {
    const bus = { replica: 2, replicaCount: 3, hasNewAddress: true };
    const harness = new BusHarness({ io, port, seed, bus });
    harness.answer = false;
    harness.bus.dialReplicas(hosts);
    return harness;
  }

  test.each([
    ["do not know it", 3009],
    ["know it, and dial at the same time", 3003],
  ])("keeps one connection to replicas that %s", (_, port) => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const io = new FakeIo(new Prng(seed));
      const all = [replicaOf(io, 0, seed), replicaOf(io, 1, seed), movedTo(io, port, seed)];
      const dials = () => all.map(({ bus }) => bus.counters.dialled + bus.counters.dialsFailed);
      live(all, 1000);
      const before = dials();
      live(all, 1000);
      greet(all);
      expect(dials()).toEqual(before);
      expect(io.handlesOpen).toBe(3 + 6);
      for (const harness of all) harness.close();
    }
  });

  test("does not displace a process that still answers at the old one", () => {
    const io = new FakeIo(new Prng(1));
    const all = [0, 1, 2].map((replica) => replicaOf(io, replica));
    live(all, 1000);
    all.push(movedTo(io, 3009));
    live(all, 1000);
    // Nor does it while that process is too busy to answer.
    all[2]!.bus.sendOn = () => true;
    live(all, 700);
    expect(all[0]!.bus.counters.closes[CloseCause.peerContradiction]).toBeGreaterThan(0);
    expect(all[0]!.lines).toEqual([
      expect.stringMatching(
        /^error replica 2 connected to this .* stop the old process.* index order/,
      ),
    ]);
    expect(all[2]!.lost).toEqual([]);
    expect(all[3]!.delivered).toEqual([]);
    for (const harness of all) harness.close();
  });

  test("gives way to the process at the old one only if its peer rejects it", () => {
    const io = new FakeIo(new Prng(2));
    const all = [replicaOf(io, 0), replicaOf(io, 1), movedTo(io, 3009)];
    live(all, 1000);
    const original = replicaOf(io, 2);
    all.push(original);
    all[0]!.isStranger = (replica) => all[0]!.bus.connectionTo(replica)?.dialled === false;
    all[1]!.isStranger = () => false;
    live(all, 1000);
    expect([0, 1].map((peer) => original.bus.isReplicaConnected(peer))).toEqual([true, false]);
    expect(original.lost).toEqual([]);
    for (const harness of all) harness.close();
  });
});

describe("three replicas", () => {
  test("find each other, whichever starts first, and talk both ways", () => {
    const io = new FakeIo(new Prng(5));
    const harnesses = connectedReplicas(io);
    for (let own = 0; own < 3; own += 1) {
      for (let to = 0; to < 3; to += 1) {
        if (own === to) continue;
        expect(harnesses[own]!.bus.isReplicaConnected(to), `${own} to ${to}`).toBe(true);
        greet(harnesses);
        harnesses[to]!.delivered.length = 0;
        const sent = [send(harnesses[own]!, to, own, 40_000), send(harnesses[own]!, to, own, 9)];
        live(harnesses, 300);
        expect(preparesAt(harnesses[to]!)).toEqual(sent);
      }
    }
    // One connection per pair.
    expect(io.handlesOpen).toBe(3 + 6);
    for (const harness of harnesses) harness.close();
    expect(io.handlesOpen).toBe(0);
  });

  test("a queue holds a limited number of messages for a replica", () => {
    const io = new FakeIo(new Prng(6));
    io.capacity = 1024;
    const harnesses = connectedReplicas(io);
    harnesses[1]!.delivered.length = 0;
    const frame = internal(Command.prepare, 0, 10_000);
    const message = harnesses[0]!.pool.get(frame.bytes.length)!;
    message.bytes.set(frame.bytes);
    const offer = () => harnesses[0]!.bus.sendToReplica(1, message);
    const results = Array.from({ length: sendQueueReplicaMax + 2 }, offer);
    expect(results.filter((sent) => sent).length).toBe(sendQueueReplicaMax);
    expect(message.references).toBe(sendQueueReplicaMax + 1);
    harnesses[0]!.pool.unref(message);
    while (harnesses[1]!.delivered.length < sendQueueReplicaMax) {
      send(harnesses[1]!, 0, 1, 0);
      run(harnesses, 100);
    }
    expect(harnesses[1]!.delivered.length).toBe(sendQueueReplicaMax);
    for (const harness of harnesses) harness.close();
  });

  test("one that restarts is dialled again", () => {
    const io = new FakeIo(new Prng(7));
    const harnesses = connectedReplicas(io);
    for (let round = 1; round <= 5; round += 1) {
      const restarted = round % 3;
      harnesses[restarted]!.close();
      const others = harnesses.filter((_, index) => index !== restarted);
      run(others, 20);
      for (const other of others) {
        expect(other.bus.isReplicaConnected(restarted)).toBe(false);
        expect(other.lost.pop()).toBe(restarted);
        expect(other.lost).toEqual([]);
      }
      live(others, 300);
      harnesses[restarted] = replicaOf(io, restarted, round);
      live(harnesses, 350);
      for (const other of others) expect(other.bus.isReplicaConnected(restarted)).toBe(true);
    }
    expect(harnesses[0]!.bus.counters.dialsFailed).toBeGreaterThan(1);
    for (const harness of harnesses) harness.close();
    expect(io.handlesOpen).toBe(0);
  });

  test("one behind a network that swallows packets is reached soon after the outage", () => {
    const io = new FakeIo(new Prng(13));
    io.unreachable.add(hosts[1]!.port);
    const harnesses = [replicaOf(io, 0), replicaOf(io, 1)];
    run(harnesses, 6800);
    expect(harnesses[0]!.bus.counters.dialsFailed).toBeGreaterThan(10);
    expect(harnesses[0]!.bus.isReplicaConnected(1)).toBe(false);
    io.unreachable.clear();
    // What is left of an attempt, and a second.
    run(harnesses, connectTicksMax + 110);
    expect(harnesses[0]!.bus.isReplicaConnected(1)).toBe(true);
    for (const harness of harnesses) harness.close();
    expect(io.handlesOpen).toBe(0);
  });

  test("one that answers nothing keeps its connection for ten seconds, and is then dialled again", () => {
    const io = new FakeIo(new Prng(14));
    const harnesses = connectedReplicas(io);
    const [first, busy, last] = harnesses as [BusHarness, BusHarness, BusHarness];
    live(harnesses, 3000);
    busy.bus.sendOn = () => true;
    live([first, last], 900, [busy]);
    expect(harnesses.map(({ lost }) => lost)).toEqual([[], [], []]);
    live([first, last], 150, [busy]);
    expect(harnesses.map(({ lost }) => lost.length)).toEqual([1, 2, 1]);
    const unheard = harnesses.map(({ bus }) => bus.counters.closes[CloseCause.unheard]);
    expect(unheard).toEqual([1, 0, 1]);
    live([first, last], 200, [busy]);
    expect(first.bus.isReplicaConnected(1)).toBe(true);
    for (const harness of harnesses) harness.close();
    expect(io.handlesOpen).toBe(0);
  });

  test("a silent connection is replaced as soon as its replica answers on another", () => {
    const io = new FakeIo(new Prng(15));
    const harnesses = connectedReplicas(io);
    const dead = harnesses[1]!.bus.connectionTo(0)!;
    const { generation } = dead;
    const sendOn = dead.send.bind(dead);
    dead.send = (message) => dead.generation === generation || sendOn(message);
    live(harnesses, 300);
    expect(harnesses[0]!.lost).toEqual([1]);
    live(harnesses, 1500);
    expect(harnesses[0]!.lost).toEqual([1]);
    expect(io.handlesOpen).toBe(3 + 6);
    for (const harness of harnesses) harness.close();
  });

  test("one that answers the probe a moment before its first connection keeps that connection", () => {
    const io = new FakeIo(new Prng(18));
    const harnesses = [replicaOf(io, 0), replicaOf(io, 1)];
    live(harnesses, 200);
    const { counters } = harnesses[0]!.bus;
    for (const heard = counters.messagesReceived; counters.messagesReceived === heard;)
      run(harnesses, 1);
    run(harnesses, 5);
    live(harnesses, 200);
    expect(harnesses[0]!.lost).toEqual([]);
    expect(io.handlesOpen).toBe(2 + 2);
    for (const harness of harnesses) harness.close();
  });

  test("a link that needs many seconds for one chunk of a message is not silent", () => {
    const io = new FakeIo(new Prng(16));
    io.capacity = 512;
    const [lower, upper] = [replicaOf(io, 0), replicaOf(io, 1)];
    live([lower, upper], 200);
    const sent = send(upper, 0, 1, 100_000);
    live([lower, upper], 300);
    expect(preparesAt(lower)).toEqual([]);
    live([lower, upper], 900);
    expect(lower.lost).toEqual([]);
    expect(preparesAt(lower)).toEqual([sent]);
    for (const harness of [lower, upper]) harness.close();
  });

  test("a dial that reaches the wrong replica leaves that replica's connection alone", () => {
    const io = new FakeIo(new Prng(17));
    const lower = new BusHarness({ io, port: 3001, bus: { replica: 0, replicaCount: 3 } });
    lower.bus.dialReplicas([hosts[0]!, hosts[2]!, hosts[2]!]);
    lower.onReplica = (replica) => send(lower, replica, 0, 0);
    const upper = replicaOf(io, 2);
    live([lower, upper], 1000);
    expect(lower.bus.counters.closes[CloseCause.peerContradiction]).toBeGreaterThan(5);
    expect(lower.lost).not.toContain(2);
    expect(upper.lost).toEqual([]);
    for (const harness of [lower, upper]) harness.close();
  });

  test("only the first message of a connection counts as its introduction", () => {
    const harness = new BusHarness({ bus: { replica: 1, replicaCount: 3 } });
    const peer = harness.dial();
    for (const to of [2, 1]) {
      const message = frameOf(256);
      writeIntroduction(message, cluster, Introduction.probe, 0, to);
      harness.feed(peer, message.bytes);
    }
    harness.feed(peer, internal(Command.commit, 0).bytes);
    harness.turns(100);
    expect(peer.read()).toHaveLength(256);
    expect(harness.delivered).toEqual([]);
    harness.finish();
  });

  test("one that speaks, then is lost, is dialled again at once", () => {
    const io = new FakeIo(new Prng(9));
    const dialling = replicaOf(io, 0);
    run([dialling], 1500);
    expect(dialling.bus.counters.dialsFailed).toBeGreaterThan(20);
    let other = replicaOf(io, 1);
    run([dialling, other], 150);
    for (let round = 1; round <= 10; round += 1) {
      send(dialling, 1, 0, 0);
      run([dialling, other], 20);
      send(other, 0, 1, 0);
      run([dialling, other], 20);
      other.close();
      other = replicaOf(io, 1, round);
      // The shortest delay is 50 to 100 ms; without a word from it, it could be a second.
      run([dialling, other], 20);
      expect(dialling.bus.isReplicaConnected(1)).toBe(true);
    }
    dialling.close();
    other.close();
  });

  test("an impostor is found out, even of a release that ignores introductions", () => {
    const io = new FakeIo(new Prng(8));
    const dialling = replicaOf(io, 0);
    // Listens where replica 1 should be, but says that it is replica 2.
    const impostor = new BusHarness({
      io,
      port: hosts[1]!.port,
      bus: { replica: 2, replicaCount: 3 },
    });
    impostor.bus["onIntroduction"] = () => {};
    run([dialling, impostor], 50);
    send(dialling, 1, 0, 0);
    run([dialling, impostor], 50);
    expect(impostor.bus.isReplicaConnected(0)).toBe(true);
    send(impostor, 0, 2, 0);
    run([dialling, impostor], 50);
    expect(dialling.bus.counters.closes[CloseCause.peerContradiction]).toBe(1);
    expect(dialling.delivered).toEqual([]);
    expect(dialling.lines).toEqual([
      "error the peer at 127.0.0.1:3002 is replica 2, but replica 1 was expected; " +
        "give every replica the same --addresses, in index order, unless it has just taken over that address.",
    ]);
    dialling.close();
    impostor.close();
  });
});

describe("what the handler is told", () => {
  test("connections that are new, on both sides and before the first message", () => {
    const io = new FakeIo(new Prng(11));
    const [lower, upper] = [replicaOf(io, 0), replicaOf(io, 1)];
    const events: string[] = [];
    lower.onReplica = (replica) => events.push(`0 reaches ${replica}`);
    upper.onReplica = (replica) => events.push(`1 reaches ${replica}`);
    upper.onDelivered = () => events.push("delivered");
    run([lower, upper], 100);
    expect(events).toEqual(["0 reaches 1"]);
    send(lower, 1, 0, 0);
    send(lower, 1, 0, 0);
    run([lower, upper], 20);
    expect(events).toEqual(["0 reaches 1", "1 reaches 0", "delivered", "delivered"]);
    lower.close();
    upper.close();
  });

  test("dials that failed; a name is looked up for each, and also after a connection has ended", () => {
    const io = new FakeIo(new Prng(12));
    const lower = new BusHarness({ io, port: 3001, bus: { replica: 0, replicaCount: 2 } });
    const names = new FakeNames();
    const failed: number[] = [];
    lower.onDialFail = (replica) => failed.push(replica);
    lower.bus.dialReplicas([hosts[0]!, { host: "ledger-1", port: 3002 }], names);
    const upper = new BusHarness({ io, port: 3002, bus: { replica: 1, replicaCount: 2 } });
    run([lower, upper], 200);
    names.answer();
    for (const host of ["10.0.0.1", "10.0.0.2"]) {
      lower.bus.connectionTo(1)?.close(CloseCause.requested);
      run([lower, upper], 40);
      names.answer(host);
      run([lower, upper], 5);
      expect(lower.bus.connectionTo(1)?.host).toBe(host);
    }
    expect(failed).toEqual([1]);
    lower.close();
    upper.close();
  });
});

describe("mistakes in a cluster's configuration are named", () => {
  const own = { bus: { replica: 1, replicaCount: 3 } };

  /** What the bus logs about a stranger who connects and says this. */
  function said(bytes: Uint8Array): string[] {
    const harness = new BusHarness(own);
    harness.answer = false;
    for (let round = 0; round < 3; round += 1) {
      const peer = harness.dial();
      harness.feed(peer, bytes);
      harness.until(() => peer.ended, "closed");
    }
    harness.finish();
    return harness.lines;
  }

  test("the data file of another cluster", () => {
    const other = internal(Command.ping, 0);
    other.words.set([5, 0, 0, 0], 20);
    sealHeader(other.bytes, other.words, 0);
    expect(said(other.bytes)).toEqual([
      "error an incoming replica with index 0 belongs to cluster 5, but this replica belongs to cluster " +
        `${11n + (22n << 32n) + (33n << 64n) + (44n << 96n)}; one of them has the data file or the ` +
        "addresses of another cluster; 'pacioli inspect FILE' shows which.",
    ]);
  });

  test("a client of another cluster, once a minute, and not as an error", () => {
    const other = ping(7n);
    other.words.set([5, 0, 0, 0], 20);
    sealHeader(other.bytes, other.words, 0);
    expect(said(other.bytes)).toEqual([
      expect.stringMatching(/^warn a client asks for cluster 5, but this is cluster \d+; /),
    ]);
  });

  test("two data files of one index", () => {
    expect(said(internal(Command.ping, 1).bytes)).toEqual([
      expect.stringMatching(/^error an incoming peer is replica 1, the same as this replica; two/),
    ]);
  });

  test("an index that the cluster does not have", () => {
    expect(said(internal(Command.ping, 4).bytes)).toEqual([
      expect.stringMatching(
        /replica 4, but this cluster has 3 replicas; .* another --replica-count/,
      ),
    ]);
  });

  test("two processes that are the same replica, alternately", () => {
    const harness = new BusHarness(own);
    harness.answer = false;
    for (let round = 0; round < 3; round += 1) {
      harness.feed(harness.dial(), internal(Command.ping, 0).bytes);
      harness.turns();
    }
    // Twice may be a replica that restarts.
    expect(harness.lines.filter((line) => line.startsWith("error"))).toEqual([]);
    harness.feed(harness.dial(), internal(Command.ping, 0).bytes);
    harness.turns();
    expect(harness.lines.filter((line) => line.startsWith("error"))).toEqual([
      expect.stringMatching(/^error two processes claim to be replica 0; stop/),
    ]);
    harness.finish();
  });

  test("restarts far from each other are none", () => {
    const harness = new BusHarness(own);
    harness.answer = false;
    for (let round = 0; round < 10; round += 1) {
      harness.feed(harness.dial(), internal(Command.ping, 0).bytes);
      harness.ticks(600);
    }
    expect(harness.lines.filter((line) => line.startsWith("error"))).toEqual([]);
    harness.finish();
  });

  test("a replica that ends every connection", () => {
    const io = new FakeIo(new Prng(10));
    const dialling = replicaOf(io, 0);
    const { port } = hosts[1]!;
    // Of another cluster: it closes what introduces itself.
    const other = new BusHarness({
      io,
      port,
      bus: { replica: 1, replicaCount: 3, cluster: Uint32Array.of(5, 0, 0, 0) },
    });
    for (let round = 0; round < 12; round += 1) {
      run([dialling, other], 120);
      if (dialling.bus.isReplicaConnected(1)) send(dialling, 1, 0, 0);
    }
    expect(dialling.lines.filter((line) => line.startsWith("error"))).toEqual([
      "error replica 1 at 127.0.0.1:3002 closes every connection without replying; another cluster or program may " +
        "have that address, and otherwise its log has the reason.",
    ]);
    expect(other.lines.filter((line) => line.startsWith("error"))).toEqual([
      expect.stringMatching(/^error an incoming replica with index 0 belongs to cluster/),
    ]);
    dialling.close();
    other.close();
  });

  test("a sentence is told again after a minute", () => {
    const harness = new BusHarness(own);
    harness.answer = false;
    for (let round = 0; round < 4; round += 1) {
      harness.feed(harness.dial(), internal(Command.ping, 1).bytes);
      harness.ticks(round % 2 === 0 ? 5900 : 200);
    }
    expect(harness.lines.length).toBe(2);
    harness.finish();
  });
});
