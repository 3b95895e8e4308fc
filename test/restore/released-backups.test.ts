/** The tools read the frozen backup of every release. They neither change it, nor raise the files that they make of it. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { all, codeOf } from "../books/shop.ts";
import {
  lastRelease,
  type Release,
  releasedLevel,
  releasedMain,
  unpacked,
} from "../releases/released.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, pacioli } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import { inspect, restore } from "./restoring.ts";
import { attempt, fresh } from "./undo-entries.ts";

afterAll(cleanUp);

const main = releasedMain(lastRelease);
const success = { status: 0 };

function digestsOf(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
    .map((path) => `${path} ${createHash("sha256").update(readFileSync(path)).digest("hex")}`)
    .sort();
}

/** Unpacks the backup. The test fails if it has changed at the end. */
function backupOf(release: Release): string {
  const [archive, name] =
    release === "c05a9a5" ? ["c05a9a5-backup", "c05a9a5-backup"] : ["books", "backup"];
  const cwd = unpacked(`${release}/${archive}.tar.xz`, name);
  const digests = digestsOf(cwd);
  onTestFinished(() => expect(digestsOf(cwd)).toEqual(digests));
  return join(cwd, name);
}

async function expectLevel(file: string, level: number): Promise<void> {
  expect(await inspect(file)).toMatchObject({
    superblock: { fileVersion: level },
    levels: { level },
  });
  expect(pacioli(["inspect", "integrity", file], undefined, main)).toMatchObject(success);
}

// The first release had no backups.
const releases = (Object.keys(releasedLevel) as Release[]).slice(1).reverse();

test.each(firstInCi(1, releases))(
  "the backup of %s is verified, exported and restored as by the last release",
  async (release) => {
    const [backup, level] = [backupOf(release), releasedLevel[release]];
    expect(await pacioliHere(["backup", "verify", backup])).toMatchObject(success);
    for (const what of ["accounts", "transfers", ...(release === "c05a9a5" ? [] : ["books"])]) {
      const command = ["export", `--from=${backup}`, `--what=${what}`];
      const [own, released] = [`${fresh()}.jsonl`, `${fresh()}.jsonl`];
      expect(await pacioliHere([...command, own])).toMatchObject(success);
      expect(pacioli([...command, released], undefined, main)).toMatchObject(success);
      expect(readFileSync(own, "utf8"), what).toBe(readFileSync(released, "utf8"));
    }
    const restored = await restore([backup], 1, ["--replica=0"]);
    expect(restored).toMatchObject(success);
    await expectLevel(restored.files[0]!, level);
  },
);

test("an undo removes an entry from the backup of 0.3.0, and keeps the others", async () => {
  const backup = backupOf("0514db22");
  const undone = await attempt(backup, "book,key\nmain,chargeback", "--accept=all");
  expect(undone).toMatchObject({ ...success, changes: ["removed chargeback"] });
  await expectLevel(undone.path, releasedLevel["0514db22"]);

  const open = async (path: string) => {
    const ledger = await openLedger(path);
    onTestFinished(() => ledger.close());
    return openBooks(ledger);
  };
  const [old, books] = [await open((await restore([backup])).files[0]!), await open(undone.path)];
  const entries = await all(old.entries());
  expect(entries.length).toBeGreaterThan(180);
  expect(await all(books.entries())).toMatchObject(
    entries.map(({ key, date, recorded, lines, state }) => ({
      ...{ key, date, recorded },
      ...(key === "chargeback" ? { state: "undone", lines: [] } : { state, lines }),
    })),
  );
  const lines = [{ debit: "riders:r20:purse", credit: "bank", amount: "700 EUR" }];
  expect(await codeOf(books.post("unforced", { lines }))).toBe("below_minimum");

  // A reversal leaves the same balances, although not the same turnover.
  await old.post("reversal", { reverses: "chargeback" });
  const accounts = (await all(old.accounts())).map(({ name }) => name);
  for (const name of [...accounts, "riders", "drivers"]) {
    const { posted, held, incoming } = await old.balance(name, "EUR");
    expect(await books.balance(name, "EUR"), name).toMatchObject({ posted, held, incoming });
  }
});

test("a restore of an old backup to an earlier moment lists what follows it", async () => {
  const backup = backupOf("0514db22");
  const exported = `${fresh()}.jsonl`;
  await pacioliHere(["export", `--from=${backup}`, "--what=books", exported]);
  const recordsIn = (path: string): { key?: string; recorded: string }[] =>
    readFileSync(path, "utf8")
      .split("\n")
      .slice(0, -2)
      .map((text) => JSON.parse(text));
  const records = recordsIn(exported);
  const { recorded } = records.find(({ key }) => key === "payout")!;
  const later = `${fresh()}.csv`;
  const restored = await restore([backup], 1, [
    `--until=${recorded}`,
    `--later-transfers=${later}`,
  ]);
  expect(restored).toMatchObject(success);
  await expectLevel(restored.files[0]!, releasedLevel["0514db22"]);
  const listed = recordsIn(`${later}.books.jsonl`);
  expect(listed.map(({ key }) => key)).toContain("chargeback");
  expect(listed).toMatchObject(records.filter((record) => record.recorded > recorded));
});
