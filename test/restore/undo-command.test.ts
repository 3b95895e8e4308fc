/** `pacioli restore --without` on backups of an embedded ledger: what it accepts, refuses and writes. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openLedger } from "../../src/embedded/index.ts";
import { copyOfBackup } from "../backup/backups.ts";
import { makeAccount, makeTransfer as move } from "../reference/make.ts";
import { TransferFlag } from "../reference/records.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

const home = temporaryFolder();
const [file, backup, late] = [join(home, "books"), join(home, "backup"), join(home, "late")];
let gapped: string;
let afterMistake: bigint;

beforeAll(async () => {
  const ledger = await openLedger(file);
  await ledger.createAccounts([1n, 2n, 3n].map((id) => makeAccount(id)));
  await ledger.createTransfers([move(1n, 1n, 2n, 100n), move(2n, 1n, 99n, 1n)]);
  const chain = [move(665n, 1n, 3n, 1n, { flags: TransferFlag.linked }), move(666n, 1n, 2n, 900n)];
  afterMistake = (await ledger.createTransfers(chain))[1]!.timestamp;
  await ledger.createTransfers([move(3n, 2n, 3n, 5000n, { flags: TransferFlag.balancingDebit })]);
  await ledger.backup(backup);
  gapped = copyOfBackup(backup);
  for (let id = 1000n; id < 1250n; id += 1n) await ledger.createTransfers([move(id, 1n, 3n, 1n)]);
  for (const folder of [gapped, late]) await ledger.backup(folder);
  await ledger.close();
});
afterAll(cleanUp);

async function restore(from: string, ids: string, ...args: string[]) {
  const folder = temporaryFolder();
  const path = join(folder, "new");
  writeFileSync(join(home, "ids"), ids);
  const result = await pacioliHere([
    "undo",
    `--from=${from}`,
    `--without=${join(home, "ids")}`,
    ...args,
    path,
  ]);
  return { ...result, path, files: readdirSync(folder).sort() };
}

test("a difference stops the restore until exactly that list is accepted", async () => {
  const dry = await restore(backup, "666", "--dry-run");
  expect(dry).toMatchObject({ status: 1, files: [] });
  expect(dry.stdout).toContain("removed too: 1\n  transfer 665: 1 from account 1 to 3\n");
  expect(dry.stdout).toContain("transfer 3: 1000 from account 2 to 3 (now 100)");
  const [accept, code] = /--accept=(\w+)/.exec(dry.stderr)!;

  const other = await restore(backup, "1", accept);
  expect(other).toMatchObject({ status: 1, files: [expect.stringMatching(/csv$/)] });
  expect(other.stderr).toContain("is not the code of this list");

  const done = await restore(backup, "666", accept);
  expect(done).toMatchObject({ status: 0, files: ["new", `new.undo-${code}.csv`] });
  const ledger = await openLedger(done.path);
  expect(await ledger.queryTransfers({ limit: 9 })).toMatchObject([
    { id: 1n },
    { id: 3n, amount: 100n },
  ]);
  await ledger.close();
});

nightlyTest("with --until, the later transfers do not bring the mistake back", async () => {
  const { status, stderr, path } = await restore(backup, "666", `--until=${afterMistake}`);
  expect(status, stderr).toBe(0);
  const rows = readFileSync(`${path}.later-transfers.csv`, "utf8").trimEnd().split("\n");
  expect(rows.map((row) => row.split(",")[2])).toEqual(["id", "3"]);
});

test.each([
  ["unknown and rejected ids", () => backup, "77\n666\n2", /no transfer with the id 77, 2;/],
  ["a transfer before a gap", () => gapped, "1249\n666", /transfer 666 cannot .* gap/],
  ["a transfer before the first base", () => late, "666", /666 cannot .* where the backup begins/],
  ["a data file", () => file, "666", /--without needs a backup folder/],
])("refuses %s, and leaves nothing behind", async (_, from, ids, message) => {
  const result = await restore(from(), ids, "--accept=all");
  expect(result).toMatchObject({ status: 1, stderr: expect.stringMatching(message), files: [] });
});
