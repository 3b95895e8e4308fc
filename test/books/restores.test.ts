/** Restores that a client could miss or not survive, in the simulated world of the seeds. */
import { expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { Command, frame, requestHeader } from "../../src/wire/header.ts";
import { openSuperblock } from "../wal/harness.ts";
import type { MemoryFileIo } from "../wal/memory-file-io.ts";
import { Host } from "./seeds/network.ts";
import { World } from "./seeds/world.ts";
import { ada, chart, line } from "./shop.ts";

const { word } = superblockLayout;
const entry = { lines: [line("bank", ada, 1)] };

const withView = (view: number) => (io: MemoryFileIo) => {
  const setView = (words: Uint32Array): void => {
    words[word.view] = words[word.logView] = view;
  };
  openSuperblock(io).rewrite(setView, () => {});
  io.run();
};

test("no entry is repeated after a second restore of a backup, with the same view and more ops", async () => {
  const world = new World(1);
  const { cluster } = world;
  const open = (host: Host) => openBooks(world.connect(host).client as never);

  async function script(): Promise<void> {
    await world.sleep(3000);
    await (await open(new Host(1000))).define(chart);
    const backup = await world.backUp();
    world.restore(backup, true);
    const host = new Host(1000);
    const books = await open(host);
    await books.post("lost", entry);

    host.isCutOff = true;
    const { view } = cluster.primary!.replica;
    world.restore(backup, true, withView(view));
    const other = await open(new Host(1000));
    for (let key = 0; key < 20; key += 1) await other.post(`other-${key}`, entry);
    host.isCutOff = false;
    await expect(books.post("sent", entry)).rejects.toThrow("the ledger was restored");
    expect(await books.post("sent", entry)).toMatchObject({ replayed: false });
  }
  await world.run(script()).finally(() => world.end());
});

test("no entry is repeated if a read has shown the restore before the eviction", async () => {
  const world = new World(1);

  async function script(): Promise<void> {
    await world.sleep(3000);
    const host = new Host(1000);
    const { client, queue } = world.connect(host);
    const [books, other] = await Promise.all(
      ["main", "other"].map((book) => openBooks(client as never, { book, chart })),
    );
    await books!.post("first", entry);
    const backup = await world.backUp();
    host.isDeaf = true;
    const posting = books!.post("sent", entry).catch((error) => error.message);
    await world.sleep(100);
    host.onSent = (bytes) => {
      const isRequest = bytes[frame.at.command] === Command.request;
      host.loss = Number(isRequest && bytes[requestHeader.at.operation] === Operation.postEntries);
    };
    world.restore(backup, false);
    host.isDeaf = false;
    await other!.entry("first");
    expect(queue.history).toMatchObject({ restores: 1, firstEpoch: 0 });
    for (let count = 0; count < 4; count += 1)
      await openBooks(world.connect(new Host(1000)).client as never);
    Object.assign(host, { loss: 0, onSent: () => {} });
    expect(await posting).toContain("the ledger was restored");
  }
  await world.run(script()).finally(() => world.end());
});

test("a client reconnects if a restore ends its session before it has heard of that session", async () => {
  const world = new World(1);
  const open = (host: Host) => openBooks(world.connect(host).client as never);

  async function script(): Promise<void> {
    await world.sleep(3000);
    await (await open(new Host(1000))).define(chart);
    const host = Object.assign(new Host(1000), { isDeaf: true });
    const opening = open(host);
    await world.sleep(500);
    world.restore(await world.backUp(), true);
    host.isDeaf = false;
    expect(await (await opening).post("first", entry)).toMatchObject({ replayed: false });
  }
  await world.run(script()).finally(() => world.end());
});

test.each([
  ["keeps its session", false, 600_000],
  ["is over a million views back", true, 2_000_000],
])("a client reconnects after a second restore that %s", async (_, endsSessions, view) => {
  const world = new World(1);

  async function script(): Promise<void> {
    await world.sleep(3000);
    const books = await openBooks(world.connect(new Host(1000)).client as never);
    await books.define(chart);
    const backup = await world.backUp();
    world.restore(backup, endsSessions, withView(view));
    await books.entry("lost");
    await books.post("lost", entry);
    world.restore(backup, endsSessions, withView(200_000));
    await expect(books.post("sent", entry)).rejects.toThrow("the ledger was restored");
    expect(await books.post("sent", entry)).toMatchObject({ replayed: false });
  }
  await world.run(script()).finally(() => world.end());
});
