/** Format levels of single servers, and what `status`, `inspect`, `restore` and `resize` do with them. */

import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Client, createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { lastRelease, releasedLevel, releasedMain } from "../releases/released.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { levelsInFile, untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  copyDataFile,
  freshDataFile,
  ServerProcess,
  type StartOptions,
} from "../support/processes/server.ts";
import { watchedClient } from "../support/processes/server-watch.ts";

const latest = levelLatest.number;
const old = releasedLevel[lastRelease];
const held = [`--level-max=${old}`];
let oldMain = "";
beforeAll(() => {
  oldMain = releasedMain(lastRelease);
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

async function oldFile(): Promise<Visits> {
  const file = new Visits(freshDataFile({ release: { name: lastRelease, main: oldMain } }));
  await file.visit({ main: oldMain }, old, 30);
  return file;
}

const advice = `to raise it, restart with --level-max=${latest}`;

test("a server's file moves between the releases while it is held back, and a plain start raises it", async () => {
  const file = await oldFile();
  const { path } = file;
  const unraised = await file.visit({ args: held }, old, 30);
  expect(unraised.log.split(advice)).toHaveLength(2);
  expect(unraised.log).toContain("omitting --level-max can raise it too");
  expect(unraised.status).toMatch(
    new RegExp(` primary .* ${old} +ready .*\\n.* level max ${old}, `),
  );
  await file.visit({ main: oldMain }, old, 1);

  // So few ops follow that only the journal has the raise.
  expect((await file.visit({}, latest, 1)).log).not.toContain(advice);
  const journaled = await levelsInFile(path);
  expect(journaled).toMatchObject({ level: latest, checkpointLevel: old, levelNeeded: latest });
  const text = await inspected(path);
  expect(text).toContain(
    `${latest} from op ${journaled.raiseOp} in the journal; the checkpoint has level ${old}`,
  );
  expect(text).toMatch(new RegExp(`^opens with +releases that support level ${latest}$`, "m"));

  copyDataFile(path, `${path}.before`);
  await expect(ServerProcess.start(path, { main: oldMain })).rejects.toThrow(
    `The data file has format version ${latest}, this program reads 1 to ${old}.`,
  );
  execFileSync("cmp", [path, `${path}.before`]);

  // A restored file keeps the raise, and the option does not take it back.
  file.path = `${path}.restored`;
  expect((await pacioliHere(["restore", `--from=${path}`, file.path])).status).toBe(0);
  expect(await levelsInFile(file.path)).toEqual(journaled);
  const lowered = await file.visit({ args: [...held, "--changed-accounts=8MiB"] }, latest, 50);
  expect(lowered.log).toContain("a level is never lowered");
  expect(await levelsInFile(file.path)).toEqual({
    level: latest,
    checkpointLevel: latest,
    raiseOp: null,
    levelNeeded: latest,
    changedAccountsBytes: 8 * 2 ** 20,
    levelMaxDefault: null,
  });
  expect(await inspected(file.path)).toMatch(/^changed accounts +up to 8MiB$/m);
  await assertIntact([file.path]);
});

test("a file remembers the --level-max of its formatting, also through a resize", async () => {
  const file = new Visits(freshDataFile({ args: held }));
  expect(await inspected(file.path)).toMatch(new RegExp(`^starts with +${held}, unless`, "m"));
  const { log } = await file.visit({}, old, 1);
  expect(log).toContain(advice);
  expect(log).not.toContain("omitting");
  await file.visit({ main: oldMain }, old, 1);

  const from = `--from=${file.path}`;
  file.path += ".resized";
  const resized = await pacioliHere(["resize", from, "--clients-max=32", file.path]);
  expect(resized).toMatchObject({ status: 0 });
  await file.visit({}, old, 1);
  await file.visit({ main: oldMain }, old, 1);

  const three = [0, 1, 2].map((replica) => `${file.path}.${replica}`);
  copyDataFile(file.path, `${file.path}.copy`);
  const grown = await pacioliHere([
    "resize",
    `--from=${file.path}.copy`,
    "--replica-count=3",
    ...three,
  ]);
  expect(grown).toMatchObject({ status: 0 });
  for (const path of three)
    expect(await levelsInFile(path)).toMatchObject({ levelNeeded: old, levelMaxDefault: old });

  await file.visit({ args: [`--level-max=${latest}`] }, latest, 1);
});

// The last release wrote its own level into every single server's file, although nobody had asked for it.
test("a cluster that a resize makes of the last release's file is not held back", async () => {
  const { path } = await oldFile();
  const three = [0, 1, 2].map((replica) => `${path}.${replica}`);
  const grown = await pacioliHere(["resize", `--from=${path}`, "--replica-count=3", ...three]);
  expect(grown).toMatchObject({ status: 0 });
  for (const each of three)
    expect(await levelsInFile(each)).toMatchObject({ levelNeeded: old, levelMaxDefault: null });
});

test("a level that is no longer served is refused with advice, and the file stays as it is", async () => {
  const path = freshDataFile();
  copyDataFile(path, `${path}.before`);
  const text = `${old - 1} is below format level ${old}, the lowest that this release serves; remove the option`;
  await expect(openLedger(path, { levelMax: old - 1 })).rejects.toThrow(`levelMax: ${text}`);
  const started = ServerProcess.start(path, { args: [`--level-max=${old - 1}`] });
  await expect(started).rejects.toThrow(`--level-max=${text}`);
  execFileSync("cmp", [path, `${path}.before`]);
});
