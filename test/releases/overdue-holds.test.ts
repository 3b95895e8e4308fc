/** The ledger answers a request without executing it if its op cannot end all overdue holds. */
import { setTimeout as pause } from "node:timers/promises";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { times } from "../books/items.ts";
import { ada, bob, chart, line } from "../books/shop.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, startFresh } from "../support/processes/server.ts";
import { lastRelease, releasedLibrary } from "./modules.ts";

afterAll(cleanUp);

test.each([
  ["the last release", releasedLibrary(lastRelease)],
  ["today", { openBooks, createClient }],
])("the library of %s books its calls in order behind many overdue holds", async (_, library) => {
  const { server } = await startFresh({ development: true });
  await untilLevel([server.port], levelLatest.number);
  const client = library.createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  onTestFinished(() => client.destroy());
  const books = await library.openBooks(client, { chart });
  await books.post("top-up", { lines: [line("bank", ada, 20_000)] });
  const cart = { hold: { seconds: 2 }, lines: times(1000, () => line(ada, bob, 1)) };
  await Promise.all(times(20, (number) => books.post(`cart ${number}`, cart)));

  server.signal("SIGSTOP");
  await pause(2000);
  const first = books.post("first", { lines: [line(ada, bob, 20_000)] });
  await pause(50);
  const second = books.post("second", { lines: [line(bob, "bank", 20_000)] });
  await pause(50);
  server.signal("SIGCONT");
  expect(await Promise.all([first, second])).toMatchObject(times(2, () => ({ replayed: false })));
});
