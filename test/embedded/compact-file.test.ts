/** A new embedded file checkpoints by the size of its ops, survives kills, and works with every command. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { type Chart, openBooks } from "../../src/books/index.ts";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { StorageEngine } from "../../src/storage/engine.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

const newPath = (): string => join(temporaryFolder(), "ledger");
const accounts = [makeAccount(1n), makeAccount(2n)];

let nextId = 1n;
const batch = (count: number) =>
  Array.from({ length: count }, () => makeTransfer(nextId++, 1n, 2n, 1n));

async function succeeds(...args: string[]): Promise<string> {
  const { status, stdout, stderr } = await pacioliHere(args);
  expect(status, stdout + stderr).toBe(0);
  return stdout;
}

async function postedIn(path: string): Promise<bigint> {
  const ledger = await openLedger(path);
  const [account] = await ledger.lookupAccounts([1n]);
  await ledger.close();
  return account!.debits_posted;
}

async function checkpointsOf(ledger: Ledger, requests: number, size: number): Promise<number> {
  const freeze = vi.spyOn(StorageEngine.prototype, "freeze");
  for (let left = requests; left > 0; left -= 1) await ledger.createTransfers(batch(size));
  const count = freeze.mock.calls.length;
  freeze.mockRestore();
  return count;
}

test("a checkpoint follows 96 small requests, or 24 of the largest", async () => {
  const ledger = await openLedger(newPath());
  await ledger.createAccounts(accounts);
  expect(await checkpointsOf(ledger, 192, 1)).toBe(2);
  expect(await checkpointsOf(ledger, 25, 8189)).toBe(1);
  await ledger.close();
});

test("a small ledger takes no more room than in a file that is held at level 8", async () => {
  const [compact, earlier] = [newPath(), newPath()];
  for (const ledger of [await openLedger(compact), await openLedger(earlier, { levelMax: 8 })]) {
    await ledger.createAccounts(accounts);
    await ledger.close();
  }
  expect(statSync(compact).size).toBeLessThanOrEqual(statSync(earlier).size);
  expect(await succeeds("inspect", "superblock", earlier)).toContain("64 journal slots");
});

test("a killed program loses no acknowledged batch, whatever their sizes", async () => {
  const folder = temporaryFolder(join(projectRoot, "build"));
  const path = join(folder, "ledger");
  writeFileSync(
    join(folder, "program.mjs"),
    `import { writeSync } from "node:fs";
    import { id, openLedger } from "pacioli/embedded";
    const ledger = await openLedger("ledger");
    await ledger.createAccounts([1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })));
    const one = () => ({ id: id(), debit_account_id: 1n, credit_account_id: 2n, amount: 1n, ledger: 1, code: 1 });
    for (const sizes of [[8189, 1], [300, 4200], [1, 1, 2100]]) {
      (async () => {
        for (;;) for (const length of sizes) {
          await ledger.createTransfers(Array.from({ length }, one));
          writeSync(1, length + "\\n");
        }
      })();
    }`,
  );
  let posted = 0n;
  for (const batches of [5, 60, 25]) {
    const child = spawn(process.execPath, ["program.mjs"], {
      cwd: folder,
      stdio: ["ignore", "pipe", "inherit"],
    });
    let printed = "";
    child.stdout.on("data", (data) => {
      printed += data;
      if (printed.split("\n").length > batches) child.kill("SIGKILL");
    });
    expect(await once(child, "close")).toEqual([null, "SIGKILL"]);
    const acknowledged = printed.split("\n").reduce((sum, line) => sum + BigInt(line), posted);
    posted = await postedIn(path);
    expect(posted).toBeGreaterThanOrEqual(acknowledged);
    expect(posted).toBeLessThanOrEqual(acknowledged + 8189n + 4200n + 2100n);
  }
  await succeeds("inspect", "integrity", path);
});

test("a backup has no gap after a large op has ended the checkpoint of a close", async () => {
  const [path, folder] = [newPath(), newPath()];
  const first = await openLedger(path);
  await first.createAccounts(accounts);
  await first.backup(folder);
  // The last of these is op 96, which takes the strides up to op 99.
  for (const size of [1, 1, 1, ...Array<number>(23).fill(8189)])
    await first.createTransfers(batch(size));
  await first.close();
  expect(await succeeds("inspect", "superblock", path)).toMatch(/checkpoint +op 96\b/);
  const second = await openLedger(path);
  await second.createTransfers(batch(8189));
  await second.backup(folder);
  await second.close();
  expect(await succeeds("backup", "status", folder)).toMatch(/\(op 0\) to \S+ \(op 100\)\n/);
});

const [source, backup] = [newPath(), newPath()];
const sizes = [8189, 8189, 1, 300, 2100, 4200, 8189];
const total = BigInt(sizes.reduce((sum, size) => sum + size));

beforeAll(async () => {
  const ledger = await openLedger(source);
  await ledger.createAccounts(accounts);
  await ledger.backup(backup);
  for (const size of sizes) await ledger.createTransfers(batch(size));
  await ledger.backup(backup);
  await ledger.close();
});

test.each([
  ["a backup", backup],
  ["the file", source],
])("a restore from %s keeps the journal, and its large ops", async (_, from) => {
  const path = newPath();
  await succeeds("restore", `--from=${from}`, path);
  expect(await succeeds("inspect", "superblock", path)).toContain("224 journal slots");
  await succeeds("inspect", "integrity", path);
  expect(await postedIn(path)).toBe(total);
});

test("a cluster gets the small journal instead, and so needs all its files in one run", async () => {
  const [copy, first, second, again] = [newPath(), newPath(), newPath(), newPath()];
  await succeeds("restore", `--from=${source}`, copy);
  const resize = ["resize", `--from=${copy}`, "--replica-count=2"];
  expect(await pacioliHere([...resize, "--replica=0", first])).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("needs all new files in one run"),
  });
  expect(await succeeds(...resize, first, second)).toMatch(/64 journal slots.* --development/s);
  await succeeds("resize", `--from=${first}`, `--from=${second}`, "--replica-count=1", again);
  expect(await postedIn(again)).toBe(total);
});

test("an undo that divides a large op ends the log with a checkpoint", async () => {
  const [file, folder, ids, path] = [newPath(), newPath(), newPath(), newPath()];
  const chart: Chart = {
    zone: "UTC",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability" } },
  };
  const books = await openBooks(file, { chart });
  await books.backup(folder);
  const pay = (credit: string) => ({ debit: "bank", credit, amount: "1.00 USD" });
  const notes = Array.from({ length: 600 }, (_, at) => ({
    key: `note-${at}`,
    entry: { memo: "x".repeat(500), lines: [pay("wallets:ada")] },
  }));
  // Without the bonus, the list cannot open its accounts. So large holds that open them follow the notes.
  const payroll = (name: string) =>
    Array.from({ length: 7 }, (_, team) => ({
      key: `${name}-${team}`,
      entry: {
        lines: Array.from({ length: 200 }, (_, at) =>
          pay(`wallets:${String(200 * team + at).padStart(192, "0")}`),
        ),
      },
    }));
  const bonus = payroll("bonus");
  await books.postMany([...notes, ...bonus]);
  await books.postMany(payroll("salary"), { atomic: true });
  await books.backup(folder);
  await books.close();
  writeFileSync(ids, ["key", ...bonus.map(({ key }) => key)].join("\n"));
  await succeeds("undo", `--from=${folder}`, `--without=${ids}`, "--accept=all", path);
  expect(await succeeds("inspect", "superblock", path)).toMatch(/checkpoint +op 96\b/);
  await succeeds("inspect", "integrity", path);
  const undone = await openBooks(path);
  expect((await undone.balance("bank", "USD")).posted).toBe("2000.00 USD");
  await undone.close();
});
