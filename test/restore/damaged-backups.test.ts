/** A restore goes around damage that no scrub has noted yet, and never loses a backup's ops to it unasked. */
import {
  cpSync,
  fstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { readBase } from "../../src/backup/bases.ts";
import { readCatalog } from "../../src/backup/catalog.ts";
import { packName } from "../../src/backup/names.ts";
import { createClient } from "../../src/client/index.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { checkPageCache } from "../../src/native/system/page-cache.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import { copyOfBackup, filesOf, flip, linkTo, recorderOf } from "../backup/backups.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { restore } from "./restoring.ts";

vi.mock("../../src/native/system/page-cache.ts", { spy: true });

const fresh = (name: string): string => join(temporaryFolder(), name);
/** 80 transfers of 1, and bases at op 0 and at two checkpoints. */
const backup = fresh("backup");
/** The same backup before its last segment, with 70 transfers. */
let older: string;

beforeAll(async () => {
  const server = await ServerProcess.start(freshDataFile());
  const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  const link = linkTo(server.port);
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  for (let id = 1n; id <= 80n; id += 1n) {
    await client.createTransfers([makeTransfer(id, 1n, 2n, 1n)]);
    if (id % 10n === 0n) await recorderOf(backup, [link], { baseEveryMs: 0 }).recorder.run();
    if (id === 70n) older = copyOfBackup(backup);
  }
  link.close();
  client.destroy();
  await server.kill();
});
afterAll(cleanUp);

/** A copy with a flipped bit in the newest pack of one base. */
async function withRottenBase(index: number): Promise<string> {
  const copy = copyOfBackup(backup);
  const { folder, identity, bases } = await readCatalog(copy);
  expect(bases.length).toBeGreaterThan(2);
  const { packs } = await readBase(folder, identity, bases.at(index)!);
  flip(join(copy, packName(packs.at(-1)!.digest)));
  return copy;
}

async function balanceIn(file: string): Promise<bigint> {
  const ledger = await openLedger(file);
  return (await ledger.lookupAccounts([1n]).finally(() => ledger.close()))[0]!.debits_posted;
}

async function exportedRows(...args: string[]): Promise<number> {
  const path = fresh("transfers.jsonl");
  const { status, stderr } = await pacioliHere(["export", ...args, path]);
  expect(status, stderr).toBe(0);
  return readFileSync(path, "utf8").split("\n").length - 1;
}

test("an earlier base replaces a damaged one, and nothing is written to the backup", async () => {
  const copy = await withRottenBase(-1);
  const names = readdirSync(copy, { recursive: true });
  const { status, stderr, files } = await restore([copy]);
  expect(status, stderr).toBe(0);
  expect(stderr).toMatch(/does not match its digest.*does not need those files/s);
  expect(await balanceIn(files[0]!)).toBe(80n);
  expect((await restore([older, copy], 1, ["--dry-run"])).stdout).toContain(`taking '${copy}'`);
  expect((await restore([copy], 1, ["--dry-run", "--until=5"])).stdout).toContain("would write");
  expect(await exportedRows(`--from=${copy}`)).toBe(80);
  expect(readdirSync(copy, { recursive: true })).toEqual(names);
});

test("--without takes the furthest of several backups, and an intact base before the mistake", async () => {
  const copy = await withRottenBase(-2);
  const [ids, path] = [fresh("ids"), fresh("new")];
  writeFileSync(ids, `${(await readCatalog(copy)).bases.at(-2)!.op + 1}\n80\n`);
  const args = ["restore", `--from=${older}`, `--from=${copy}`, `--without=${ids}`, path];
  const { status, stderr } = await pacioliHere(args);
  expect(status, stderr).toBe(0);
  expect(await balanceIn(path)).toBe(78n);
});

test.each([
  ["missing", rmSync],
  ["damaged", flip],
])("an older source does not hide that the last segment is %s", async (_, spoil) => {
  const copy = copyOfBackup(backup);
  spoil(filesOf(copy, "log").at(-1)!);
  const refused = await restore([copy, older], 1, ["--dry-run"]);
  expect(refused.status, refused.stdout).toBe(1);
  expect(refused.stderr).toContain("were committed");
  const [until] = /--until=\d+/.exec(refused.stderr)!;
  const accepted = await restore([copy, older], 1, ["--dry-run", until, "--later-transfers=none"]);
  expect(accepted.status, accepted.stderr).toBe(0);
  expect((await restore([copy, backup], 1, ["--dry-run"])).status).toBe(0);
});

test("export reads the backup that --backup-id names", async () => {
  const both = fresh("both");
  const ledger = await openLedger(freshDataFile());
  await ledger.backup(both).finally(() => ledger.close());
  cpSync(backup, both, { recursive: true });
  const id = `--backup-id=${(await readCatalog(backup)).identity.backupId}`;
  expect(await exportedRows(`--from=${both}`, id)).toBe(80);
  expect((await pacioliHere(["export", id, fresh("a.csv")])).stderr).toContain("needs --from");
});

test("a file whose disk has damaged the blocks of an intact backup gets no name", async () => {
  const cluster = new Uint32Array(4);
  const layout = new DataFileLayout({ ...developmentPreset, cluster, replica: 0, replicaCount: 1 });
  onTestFinished(() => void vi.mocked(checkPageCache).mockReset());
  vi.mocked(checkPageCache).mockImplementation((_, fd) => {
    for (let at = layout.gridAt; at < fstatSync(fd).size; at += layout.blockSize) {
      writeSync(fd, "rotten", at + 5000);
    }
    return { readFd: fd, bypassesCache: false, note: null };
  });
  const { stderr } = await restore([backup]);
  expect(stderr).toMatch(/does not hold what was written to it: grid block \d+ .* is damaged/);
});
