// Three replicas, each on an ext4 file system of its own that really fills up. Each step checks a promise of
// docs/operating/deploy.md, and that the balances show exactly what was acknowledged.
// Usage, as root: node test/file-systems/full-cluster.mjs   (exit code 77: cannot run here)
import { deepEqual, equal, match, notEqual, ok } from "node:assert/strict";
import { rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { CreateTransferStatus, createClient } from "../../dist/client/index.js";
import { account, ext4, fill, pacioli, Server, transfers, withMounts } from "./disks.mjs";

/** Only ends a run that hangs. Milliseconds. */
const patient = { timeoutMs: 60_000 };
/** A write that takes this long counts as waiting. Milliseconds. */
const briefly = { timeoutMs: 3000 };
const batch = 2000;
/** Of a development file. */
const slotCount = 64;

async function freePorts(count) {
  const listeners = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(listeners.map((each) => new Promise((done) => each.on("listening", done))));
  const ports = listeners.map((each) => each.address().port);
  await Promise.all(listeners.map((each) => new Promise((done) => each.close(done))));
  return ports;
}

async function until(isDone) {
  const endMs = performance.now() + patient.timeoutMs;
  while (!isDone()) {
    ok(performance.now() < endMs, `never true: ${isDone}`);
    await pause(200);
  }
}

class Replica {
  server = null;
  earlierLogs = "";

  constructor(folder, index, addresses) {
    this.index = index;
    this.addresses = addresses;
    const disk = ext4(join(folder, `disk-${index}`), join(folder, `image-${index}`), 600);
    this.path = join(disk, "ledger.pacioli");
    this.filler = join(disk, "filler");
    const place = [`--replica=${index}`, "--replica-count=3"];
    const made = pacioli({}, "format", "--cluster=0", "--development", ...place, this.path);
    equal(made.status, 0, made.stderr);
  }

  /** Does not wait for `listening on`: without room for a state sync, a replica votes but never prints that. */
  async start() {
    const { addresses, index } = this;
    this.earlierLogs += this.server?.log ?? "";
    const args = [`--backend=${index === 1 ? "portable" : "auto"}`];
    this.server = Server.spawn(this.path, { addresses, args });
    await until(() => this.server.log.includes("this is replica"));
  }

  get runs() {
    return this.server.child.exitCode === null && this.server.child.signalCode === null;
  }

  /** As its log says. */
  get isFull() {
    // A state sync opens the replica anew.
    const log = this.server.log.split("this is replica").at(-1);
    return log.lastIndexOf("there is no room") > log.lastIndexOf("space is available again");
  }

  fill() {
    fill(this.filler);
  }

  free() {
    rmSync(this.filler);
  }
}

class Scene {
  /** Transfers 1 to this have been acknowledged. */
  acknowledged = 0;
  /** So many more have been sent without an answer. */
  unanswered = 0;

  constructor(replicas, addresses) {
    this.replicas = replicas;
    this.addresses = addresses;
    this.writer = this.connect();
    this.reader = this.connect();
  }

  connect() {
    return createClient({ cluster_id: 0n, replica_addresses: this.addresses.split(",") });
  }

  command(...args) {
    return pacioli({}, ...args, `--addresses=${this.addresses}`);
  }

  async primary() {
    let leader = null;
    await until(() => {
      leader = JSON.parse(this.command("status", "--json").stdout).leader;
      return leader !== null;
    });
    return this.replicas[leader.replica];
  }

  /** Repeats the unanswered transfers, if there are any. */
  async pay(count = batch, options = patient) {
    const allowed = this.unanswered > 0 ? ["created", "exists"] : ["created"];
    this.unanswered ||= count;
    const sent = transfers(this.acknowledged + 1, this.unanswered);
    for (const { status } of await this.writer.createTransfers(sent, options))
      ok(allowed.includes(CreateTransferStatus[status]), CreateTransferStatus[status]);
    this.acknowledged += this.unanswered;
    this.unanswered = 0;
  }

  /** Returns the timeout if the write waits, or else null. */
  async tryToPay() {
    try {
      await this.pay(batch, briefly);
      return null;
    } catch (error) {
      if (error.code !== "ERR_TIMEOUT") throw error;
      return error;
    }
  }

  async expectRead(client = this.reader) {
    const [debited, credited] = await client.lookupAccounts([1n, 2n], patient);
    const shown = Number(debited.debits_posted);
    equal(credited.credits_posted, debited.debits_posted);
    ok(
      shown === this.acknowledged || shown === this.acknowledged + this.unanswered,
      `${shown} transfers are shown, and ${this.acknowledged} were acknowledged`,
    );
  }

  async expectOnlyReads() {
    await this.expectRead();
    await this.expectRead(this.writer);
    equal((await this.tryToPay())?.reason, "disk_full");
    await this.expectRead(this.writer);
    const visitor = this.connect();
    await this.expectRead(visitor).finally(() => visitor.destroy());
  }

  async expectEveryTransfer() {
    for (let first = 1; first <= this.acknowledged; first += 8000) {
      const ids = transfers(first, Math.min(8000, this.acknowledged + 1 - first)).map(
        ({ id }) => id,
      );
      const found = await this.reader.lookupTransfers(ids, patient);
      deepEqual(
        found.map(({ id }) => id),
        ids,
      );
    }
    await this.expectRead();
  }
}

/** In this order: each begins where the one before ends. */
const steps = {
  async "three disks fill up: writes wait, and reads go on"(scene) {
    const { replicas } = scene;
    await scene.writer.createAccounts([account(1n), account(2n)], patient);
    await scene.pay();
    await scene.expectRead();
    for (const replica of replicas) replica.fill();
    // The third may have a little headroom left when the writes end.
    while (replicas.filter(({ isFull }) => isFull).length < 2) await scene.tryToPay();
    await pause(1000);
    await scene.expectOnlyReads();
  },

  async "all three crash, and restart on their full disks"(scene) {
    for (const { server } of scene.replicas) await server.kill();
    await Promise.all(scene.replicas.map((replica) => replica.start()));
    await until(() => scene.replicas.filter(({ isFull }) => isFull).length >= 2);
    await scene.expectEveryTransfer();
    await scene.expectOnlyReads();
  },

  async "two disks are full: writes still wait, and reads go on"(scene) {
    const first = scene.replicas.find(({ isFull }) => !isFull) ?? scene.replicas[0];
    first.free();
    await until(() => !first.isFull);
    await scene.expectOnlyReads();
  },

  async "one disk is full: writes resume, and leave the full replica behind"(scene) {
    const [second, last] = scene.replicas.filter(({ isFull }) => isFull);
    scene.full = last;
    second.free();
    // Enough to use up its headroom, and then more ops than a journal holds.
    for (let count = 0; count < 60; count += 1) await scene.pay(2 * batch);
    for (let count = 0; count < 2 * slotCount; count += 1) await scene.pay(1);
    await scene.expectRead();
    // It may just have reopened for a state sync, and not yet have tried to grow.
    await until(() => last.isFull);
  },

  async "the full replica restarts, its vote elects a new primary, and reads go on"(scene) {
    const { full } = scene;
    await full.server.kill();
    await full.start();
    await scene.pay();
    await until(() => full.isFull);
    const primary = await scene.primary();
    notEqual(primary, full);
    await primary.server.kill();
    await scene.expectEveryTransfer();
    // No quorum can log their sessions. They must not end the reads of the clients that have one.
    const visitors = Array.from({ length: 12 }, () => scene.connect());
    await Promise.allSettled(
      visitors.map((each) => each.lookupAccounts([1n], { timeoutMs: 15_000 })),
    );
    await scene.expectRead();
    for (const visitor of visitors) visitor.destroy();
    await primary.start();
    await scene.pay();
  },

  async "room returns, and the replica catches up"(scene) {
    const { full } = scene;
    full.free();
    await until(() => scene.command("switchover", `--to=${full.index}`).status === 0);
    await scene.pay();
    await scene.expectRead();
  },

  async "a primary fills up alone: it hands over, is refused the role, and writes go on"(scene) {
    const primary = await scene.primary();
    primary.fill();
    while (!primary.isFull) await scene.pay(2 * batch);
    await scene.pay();
    notEqual(await scene.primary(), primary);
    const { status, stderr } = scene.command("switchover", `--to=${primary.index}`);
    equal(status, 1);
    match(stderr, /disk of replica \d is full/);
    await scene.expectRead();
    primary.free();
  },

  async "every replica has the right books, in a sound file"(scene) {
    for (const { index } of scene.replicas) {
      await until(() => scene.command("switchover", `--to=${index}`).status === 0);
      await scene.pay(1);
      await scene.expectEveryTransfer();
    }
    for (const { server } of scene.replicas) equal(await server.stop(), 0, server.lastWords);
    for (const { path } of scene.replicas) {
      const { status, stdout, stderr } = pacioli({}, "inspect", "integrity", path);
      equal(status, 0, stdout + stderr);
    }
  },
};

await withMounts(async (folder) => {
  const addresses = (await freePorts(3)).join();
  const replicas = [0, 1, 2].map((index) => new Replica(folder, index, addresses));
  await Promise.all(replicas.map((replica) => replica.start()));
  const scene = new Scene(replicas, addresses);
  try {
    for (const [name, step] of Object.entries(steps)) {
      ok(
        replicas.every(({ runs }) => runs),
        "a replica has ended",
      );
      console.log(name);
      await step(scene);
    }
    console.log(`right, after ${scene.acknowledged} transfers`);
  } catch (error) {
    for (const { index, earlierLogs, server } of replicas)
      console.log(`replica ${index}:\n${earlierLogs}${server.log}`);
    throw error;
  }
});
