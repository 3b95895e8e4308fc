// @module-tag nightly
/**
 * A cluster of 29dae8f3 (0.2.0) is upgraded member by member while that release's library posts entries and holds. After
 * the raise, the holds from before it take parts.
 */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { type NewEntry, openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { ada, all, bob, chart, codeOf, fees, line } from "../books/shop.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pause } from "../support/processes/fault-load.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { SeenCheckpoints } from "../support/processes/seen-checkpoints.ts";
import { cleanUp, mainScript } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";
import { releasedLibrary } from "./modules.ts";
import { releasedMain } from "./released.ts";

afterAll(cleanUp);

const release = "29dae8f3";
const callers = 4;
const usd = (sum: number): string => `${sum.toFixed(2)} USD`;

test("holds of 0.2.0 survive an upgrade under load, and are then captured in parts", async () => {
  const cluster = await ClusterProcesses.start(3, {
    release: { name: release, main: releasedMain(release) },
  });
  const { ports } = cluster;
  await untilLevel(ports, 4);
  const library = releasedLibrary(release);
  const options = { cluster_id: 0n, replica_addresses: ports };
  const clients = [library.createClient(options), createClient(options)] as const;
  onTestFinished(() => {
    for (const client of clients) client.destroy();
  });
  const old = await library.openBooks(clients[0]);
  // It stays connected through the raise, and must notice it.
  const books = await openBooks(clients[1]);
  await old.define(chart);

  const holds: string[] = [];
  async function placeHold(key: string, hold: NewEntry["hold"]): Promise<void> {
    await old.post(`top-up ${key}`, { lines: [line("bank", ada, 11)] });
    await old.post(key, { hold, lines: [line(ada, bob, 10), line(ada, fees, 1)] });
    holds.push(key);
  }
  const part = (settles: string, sum: number) =>
    books.post(`${settles}: ${sum}`, {
      settles,
      action: "capture-part",
      lines: [line(ada, bob, sum)],
    });
  await placeHold("without a deadline", {});
  await placeHold("with a deadline", { seconds: 86_400 });
  await expect(part(holds[0]!, 3)).rejects.toMatchObject({
    code: "ERR_FORMAT_LEVEL",
    message: expect.stringContaining("--level-max=5"),
  });

  let stop = false;
  async function load(caller: number): Promise<void> {
    for (let count = 0; !stop; count += 1) {
      await placeHold(`card ${caller}-${count}`, count % 2 === 0 ? {} : { seconds: 86_400 });
      await pause(50);
    }
  }
  function untilMoreHolds(): Promise<void> {
    const wanted = holds.length + 5 * callers;
    return until(
      () => holds.length >= wanted,
      () => cluster.allLogs,
    );
  }
  async function upgrade(): Promise<void> {
    for (const member of ports.keys()) {
      await untilMoreHolds();
      await cluster.end(member, member === 1 ? "kill" : "stop");
      await cluster.startReplica(member, cluster.addresses, { main: mainScript });
    }
    await untilLevel(ports, levelLatest.number);
    await untilMoreHolds();
    stop = true;
  }
  const loads = Array.from({ length: callers }, (_, caller) => load(caller));
  await watched(Promise.all([upgrade(), ...loads]), ports);

  async function expectEach(posted: number, held: number, paid: number): Promise<void> {
    for (const reader of [old, books]) {
      expect(await reader.balance(ada, "USD")).toMatchObject({
        posted: usd(posted * holds.length),
        held: usd(held * holds.length),
      });
      expect((await reader.balance(bob, "USD")).posted).toBe(usd(paid * holds.length));
    }
  }
  const forEachHold = <T>(call: (key: string) => Promise<T>) =>
    watched(Promise.all(holds.map(call)), ports);
  await expectEach(11, 11, 0);
  for (const sum of [3, 2]) await forEachHold((key) => part(key, sum));
  await expectEach(6, 6, 5);
  const remaining = [line(ada, bob, 5), line(ada, fees, 1)];
  const open = await all(books.entries({ state: "held" }));
  expect(open.map((hold) => hold.remaining)).toEqual(holds.map(() => remaining));
  expect(await codeOf(part(holds[0]!, 6))).toBe("exceeds_hold");

  const ends = await forEachHold((settles) =>
    books.post(`${settles}: rest`, { settles, action: "capture" }),
  );
  expect(ends.map(({ lines }) => lines)).toEqual(holds.map(() => remaining));
  await expectEach(0, 0, 10);
  await cluster.stop();
  const checkpoints = new SeenCheckpoints(cluster.files);
  checkpoints.compare();
  expect(checkpoints.compared).toBeGreaterThan(0);
});
