/** The format level at which an embedded ledger opens, and what it says about it. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { ClientRequests } from "../../src/consensus/clients/client-requests.ts";
import { Replica } from "../../src/consensus/replica.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import { makeAccount, makeQueryFilter } from "../reference/make.ts";
import { lastRelease, releasedModule } from "../releases/modules.ts";
import { levelsInFile } from "../support/processes/levels.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);
afterEach(() => vi.restoreAllMocks());

const [served, latest] = [levelServed.number, levelLatest.number];
const released = releasedModule<{ openLedger: typeof openLedger }>(
  lastRelease,
  "embedded/ledger.js",
);
const newPath = (): string => join(temporaryFolder(), "books.pacioli");

/** The number of accounts in each file. */
const accountCounts = new Map<string, number>();

/** Checks that the file has the accounts of all earlier visits, adds one, and closes the ledger. */
async function addAccount(ledger: Ledger, path: string): Promise<void> {
  const count = accountCounts.get(path) ?? 0;
  expect(await ledger.queryAccounts(makeQueryFilter())).toHaveLength(count);
  await ledger.createAccounts([makeAccount(BigInt(count + 1))]);
  accountCounts.set(path, count + 1);
  await ledger.close();
}

/** Returns the level of the ledger, its warnings about that, and the requests that it dropped before its raise. */
async function visit(path: string, options: { levelMax?: number } = {}) {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const onMessage = vi.spyOn(Replica.prototype, "onMessage");
  // The replica's own count includes the copies that a client sends when the machine is slow.
  const requests = ClientRequests.prototype as unknown as { awaitsRaise(): boolean };
  const awaitsRaise = vi.spyOn(requests, "awaitsRaise");
  await addAccount(await openLedger(path, options), path);
  const { levels } = onMessage.mock.contexts[0] as Replica;
  expect(awaitsRaise).toHaveBeenCalled();
  const dropped = awaitsRaise.mock.results.filter(({ value }) => value).length;
  const warnings = warn.mock.calls.filter(([text]) => /level/.test(`${text}`));
  vi.restoreAllMocks();
  if (path !== ":memory:") expect((await levelsInFile(path)).levelNeeded).toBe(levels.level);
  return { level: levels.level, warnings, dropped };
}

async function visitWithLastRelease(path: string, options: { levelMax?: number } = {}) {
  await addAccount(await released.openLedger(path, options), path);
}

const raised = { level: latest, warnings: [], dropped: 0 };
const held = {
  level: served,
  warnings: [
    [expect.stringMatching(/stays at format level 8.*open it with levelMax: 9/), "PacioliWarning"],
  ],
  dropped: 0,
};

test("a new ledger takes its first request at once, at the latest level", async () => {
  expect(await visit(newPath())).toEqual(raised);
  expect(await visit(":memory:")).toEqual(raised);
});

test.each([{}, { levelMax: 3 }])("a file that 0.6.0 made with %j rises", async (options) => {
  const path = newPath();
  await visitWithLastRelease(path, options);
  expect(await visit(path)).toEqual(raised);
});

test("a file of 0.6.0 can go back while levelMax holds it, and rises without the option", async () => {
  const path = newPath();
  await visitWithLastRelease(path);
  expect(await visit(path, { levelMax: served })).toEqual(held);
  await visitWithLastRelease(path);
  expect(await visit(path)).toEqual(raised);
});

test("a file that was made with levelMax 8 stays there, also after 0.6.0 has used it", async () => {
  const path = newPath();
  expect(await visit(path, { levelMax: served })).toEqual(held);
  await visitWithLastRelease(path);
  expect(await visit(path)).toEqual(held);
  expect(await visit(path, { levelMax: latest })).toEqual(raised);
});

test("levelMax 7 is refused with advice, and leaves no file behind", async () => {
  const path = newPath();
  await expect(openLedger(path, { levelMax: 7 })).rejects.toThrow(
    /^levelMax: 7 is below format level 8, .* remove the option, or give 8 /,
  );
  expect(existsSync(path)).toBe(false);
});

test.each([0, latest + 1, 1.5, "9"])("openLedger rejects levelMax %j", async (levelMax) => {
  await expect(openLedger(":memory:", { levelMax: levelMax as number })).rejects.toThrow(
    `levelMax must be a whole number from ${served} to ${latest}`,
  );
});
