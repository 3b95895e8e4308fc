/** The way back to release 0.2.0: a moment before the raise to level 5, on books that were idle until the raise. */
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import { planRestore } from "../../src/backup/plan.ts";
import { openBooks } from "../../src/books/index.ts";
import { Primary } from "../../src/consensus/primary.ts";
import { cleanUp, temporaryFolder } from "../process/server.ts";

afterEach(async () => {
  vi.restoreAllMocks();
  await cleanUp();
});

/** As on a primary that has just started, and does not know the cluster's time yet. */
function pulseWithoutClock(): void {
  const primary = Primary.prototype as unknown as { prepareOwn(upgrade: unknown): boolean };
  const { prepareOwn } = primary;
  vi.spyOn(primary, "prepareOwn").mockImplementation(function (this: Primary, upgrade) {
    return prepareOwn.call(this, upgrade);
  });
}

test.each(["with", "without"])(
  "a moment before the raise has level 4, if pulses %s the clock then build the totals",
  async (clock) => {
    const home = temporaryFolder();
    const [file, folder] = [join(home, "books.pacioli"), join(home, "backup")];
    const lines = [{ debit: "bank", credit: "wallets:ada", amount: "1 USD" }];
    const old = await openBooks(file, { levelMax: 4 });
    await old.define({
      zone: "UTC",
      currencies: { USD: 0 },
      accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
    });
    await old.post("before", { lines });
    await old.backup(folder);
    await old.close();
    const time = BigInt(Date.now() + 5) * 1_000_000n;
    await new Promise((resolve) => setTimeout(resolve, 20));

    if (clock === "without") pulseWithoutClock();
    const raised = await openBooks(file, { levelMax: 5 });
    await raised.post("after", { lines });
    await raised.backup(folder);
    await raised.close();

    const catalog = await readCatalog(folder);
    expect((await planRestore(catalog, { time }, () => {})).level).toBe(4);
    expect((await planRestore(catalog, null, () => {})).level).toBe(5);
  },
);
