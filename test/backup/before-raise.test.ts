/** A restore can go back to a moment before a raise, even if the books were idle until that raise. */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { backupDefaults } from "../../src/backup/defaults.ts";
import { planRestore } from "../../src/backup/plan.ts";
import { openBooks } from "../../src/books/index.ts";
import { Primary } from "../../src/consensus/primary.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { lastRelease, releasedLibrary } from "../releases/modules.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterEach(async () => {
  vi.restoreAllMocks();
  await cleanUp();
});

/** As on a primary that has just started, and does not know the cluster's time yet. */
function pulseWithoutClock() {
  const primary = Primary.prototype as unknown as { prepareOwn(upgrade: unknown): boolean };
  const { prepareOwn } = primary;
  return vi.spyOn(primary, "prepareOwn").mockImplementation(function (this: Primary, upgrade) {
    return prepareOwn.call(this, upgrade);
  });
}

const lines = [{ debit: "bank", credit: "wallets:ada", amount: "1 USD" }];

/** Closed books of level 4, their backup, and a past moment that is well after their last op. */
async function idleBooks() {
  const home = temporaryFolder();
  const [file, folder] = [join(home, "books.pacioli"), join(home, "backup")];
  const old = await releasedLibrary(lastRelease).openBooks(file, { levelMax: 4 });
  await old.define({
    zone: "UTC",
    currencies: { USD: 0 },
    accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
  });
  await old.post("before", { lines });
  await old.backup(folder);
  await old.close();
  const time = BigInt(Date.now() + 100) * 1_000_000n;
  await sleep(120);
  return { file, folder, time };
}

test.each(["with", "without"])(
  "a moment before the raise has level 4, if pulses %s the clock then build the totals",
  async (clock) => {
    const { file, folder, time } = await idleBooks();
    if (clock === "without") pulseWithoutClock();
    const raised = await openBooks(file);
    await raised.post("after", { lines });
    await raised.backup(folder);
    await raised.close();

    const catalog = await readCatalog(folder);
    expect((await planRestore(catalog, { time }, () => {})).level).toBe(4);
    expect((await planRestore(catalog, null, () => {})).level).toBe(levelLatest.number);
  },
);

test("a moment before the raise has level 4, even if bases lie on pulses without the clock", async () => {
  const { file, folder, time } = await idleBooks();
  vi.spyOn(backupDefaults, "baseEveryMs", "get").mockReturnValue(0);
  const { mock } = pulseWithoutClock();
  // Requests wait meanwhile, because each of them would read the clock.
  const waiting = vi.spyOn(Primary.prototype, "flush").mockReturnValue();
  const raised = await openLedger(file);
  const primary = mock.contexts.at(-1) as Primary;
  const { superblock } = primary["state"];
  for (let bases = 0; bases < 2; bases += 1) {
    const { checkpointOp } = superblock;
    while (superblock.checkpointOp === checkpointOp) {
      primary.pad();
      await sleep(1);
    }
    await raised.backup(folder);
  }
  waiting.mockRestore();
  await raised.createAccounts([{ id: 1n, ledger: 1, code: 1 }]);
  await raised.backup(folder);
  await raised.close();

  const catalog = await readCatalog(folder);
  const { run, last } = catalog.ranges[0]!;
  expect(run.bases.filter((base) => base.time <= time)).toHaveLength(3);
  expect((await planRestore(catalog, { time }, () => {})).level).toBe(4);
  expect(await planRestore(catalog, { time: last.time }, () => {})).toMatchObject({
    level: levelLatest.number,
    last: { op: last.op },
  });
});
