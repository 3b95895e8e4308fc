/** Format levels of single servers and embedded files, and what `status`, `inspect` and `restore` do with them. */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Client, createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { releasedMain } from "../releases/released.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { levelsInFile, untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  ServerProcess,
  type StartOptions,
  temporaryFolder,
} from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";
import { nightlyTest } from "../support/sweeps.ts";

const latest = levelLatest.number;
let oldMain = "";
beforeAll(() => {
  oldMain = releasedMain("feb387d");
});
afterAll(cleanUp);

/** Checks that `paid` payments were made so far, and makes more, each in an op of its own. */
async function pay(client: Client, paid: number, more: number): Promise<number> {
  if (paid === 0) await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  expect((await client.lookupAccounts([2n]))[0]!.credits_posted).toBe(BigInt(paid));
  for (let id = paid + 1; id <= paid + more; id += 1) {
    const [result] = await client.createTransfers([makeTransfer(BigInt(id), 1n, 2n, 1n)]);
    expect(result!.status).toBe(created);
  }
  return paid + more;
}

/** Runs one server after the other on a data file. */
class Visits {
  private paid = 0;

  constructor(public path: string) {}

  /** Starts a server, waits for the level, pays, and kills the server. Returns its log and what `status` showed. */
  async visit(options: StartOptions, level: number, payments: number) {
    const server = await ServerProcess.start(this.path, options);
    const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
    this.paid = await pay(watchedClient(client, [server.port]), this.paid, payments);
    client.destroy();
    await untilLevel([server.port], level);
    const status = (await pacioliHere(["status", `--addresses=${server.port}`])).stdout;
    await server.kill();
    return { log: server.log, status };
  }
}

async function inspected(path: string): Promise<string> {
  const { status, stdout, stderr } = await pacioliHere(["inspect", path]);
  expect(status, stdout + stderr).toBe(0);
  return stdout;
}

nightlyTest(
  "a single server moves between the releases until it is raised on request",
  async () => {
    const file = new Visits(freshDataFile({ args: ["--level-max=1"] }));
    const { path } = file;
    const staysAt = (level: number) =>
      new RegExp(
        ` primary .* ${level} +ready .*\\n.* level max ${level}, supports 1 to ${latest}$`,
        "m",
      );
    const hint = new RegExp(`to raise it, restart with --level-max=${latest}`, "g");
    await file.visit({ main: oldMain }, 1, 30);
    const unraised = await file.visit({}, 1, 30);
    expect(unraised.log.match(hint)).toHaveLength(1);
    expect(unraised.status).toMatch(staysAt(1));
    expect(await inspected(path)).toMatch(/^level +1\nopens with +every release$/m);
    expect((await file.visit({ main: oldMain }, 1, 0)).status).toMatch(
      / primary .* 1 +unknown .*\n.* level max 1, supports 1$/m,
    );

    // Few ops, so that only the journal has the raise.
    const raising = await file.visit({ args: ["--level-max=2"] }, 2, 1);
    expect(raising.log).toContain("stays at format level 2");
    expect(raising.status).toMatch(staysAt(2));
    const journaled = await levelsInFile(path);
    expect(journaled).toMatchObject({ level: 2, checkpointLevel: 1, levelNeeded: 2 });
    const text = await inspected(path);
    expect(text).toContain(
      `2 from op ${journaled.raiseOp} in the journal; the checkpoint has level 1`,
    );
    expect(text).toMatch(/^opens with +releases that support level 2$/m);

    copyDataFile(path, `${path}.before`);
    await expect(ServerProcess.start(path, { main: oldMain })).rejects.toThrow(
      "The data file has format version 2, this program reads 1.",
    );
    execFileSync("cmp", [path, `${path}.before`]);

    // A restored file keeps the raise, and the option does not take it back.
    file.path = `${path}.restored`;
    expect((await pacioliHere(["restore", `--from=${path}`, file.path])).status).toBe(0);
    expect(await levelsInFile(file.path)).toEqual(journaled);
    const args = ["--level-max=1", "--changed-accounts=8MiB"];
    const lowered = await file.visit({ args }, 2, 50);
    expect(lowered.log).toContain("a level is never lowered");
    expect(await levelsInFile(file.path)).toEqual({
      level: 2,
      checkpointLevel: 2,
      raiseOp: null,
      levelNeeded: 2,
      changedAccountsBytes: 8 * 2 ** 20,
      levelMaxDefault: 1,
    });
    expect(await inspected(file.path)).toMatch(/^level +2\nchanged accounts +up to 8MiB$/m);

    const last = await file.visit({ args: [`--level-max=${latest}`] }, latest, 50);
    expect(last.log).not.toMatch(hint);
    expect(await levelsInFile(file.path)).toMatchObject({
      checkpointLevel: latest,
      levelNeeded: latest,
    });
    await assertIntact([file.path]);
  },
);

test("a new file gets the latest level at its first start, unless that start postpones it", async () => {
  const file = new Visits(freshDataFile());
  expect(await inspected(file.path)).toMatch(
    new RegExp(`^starts with +--level-max=${latest}, unless`, "m"),
  );
  await file.visit({ args: ["--level-max=1"] }, 1, 1);
  expect(await levelsInFile(file.path)).toMatchObject({ level: 1, levelNeeded: 1 });
  await file.visit({}, latest, 1);
});

test("an embedded file is raised when it is new, or on request", async () => {
  const folder = temporaryFolder();
  const levelAfter = async (name: string, paid: number, levelMax?: number): Promise<number> => {
    const ledger = await openLedger(join(folder, name), { levelMax });
    await pay(ledger, paid, 1);
    await ledger.close();
    return (await levelsInFile(join(folder, name))).levelNeeded;
  };
  expect(await levelAfter("new", 0)).toBe(latest);
  expect(await levelAfter("held", 0, 1)).toBe(1);
  expect(await levelAfter("held", 1)).toBe(1);
  expect(await levelAfter("held", 2, 2)).toBe(2);
});

test.each([0, latest + 1, 1.5, "2"])("openLedger rejects levelMax %j", async (levelMax) => {
  await expect(openLedger(":memory:", { levelMax: levelMax as number })).rejects.toThrow(
    `levelMax must be a whole number from 1 to ${latest}`,
  );
});
