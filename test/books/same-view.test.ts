/** A restore that no view and no op shows, in the simulated world of the seeds. */
import { expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { superblockLayout } from "../../src/wal/superblock-layout.ts";
import { openSuperblock } from "../wal/harness.ts";
import { Host } from "./seeds/network.ts";
import { World } from "./seeds/world.ts";
import { ada, chart, line } from "./shop.ts";

const { word } = superblockLayout;
const entry = { lines: [line("bank", ada, 1)] };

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
    world.restore(backup, true, (io) => {
      const keepView = (words: Uint32Array): void => {
        words[word.view] = words[word.logView] = view;
      };
      openSuperblock(io).rewrite(keepView, () => {});
      io.run();
    });
    const other = await open(new Host(1000));
    for (let key = 0; key < 20; key += 1) await other.post(`other-${key}`, entry);
    host.isCutOff = false;
    await expect(books.post("sent", entry)).rejects.toThrow("the ledger was restored");
    expect(await books.post("sent", entry)).toMatchObject({ replayed: false });
  }
  await world.run(script()).finally(() => world.end());
});
