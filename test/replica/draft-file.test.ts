/** Data files in the making: nobody finds half of one, and nothing stays of those that were given up. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openLedger } from "../../src/embedded/ledger.ts";
import { formatFile } from "../../src/server/format-file.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { has } from "../support/systems.ts";

afterAll(cleanUp);

function format(path: string): Promise<string | null> {
  return formatFile({ path, cluster: 0n, replica: 0, replicaCount: 1, development: true }).then(
    () => null,
    (error: Error) => error.message,
  );
}

test("a file has its name when it is whole, and the first of two that are made gets it", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "books.pacioli");
  const made = [format(path), format(path)];
  expect(readdirSync(folder)).not.toContain("books.pacioli");
  const problems = (await Promise.all(made)).filter((problem) => problem !== null);
  expect(problems).toEqual([`'${path}' already exists; give the name of a new file.`]);
  expect(readdirSync(folder)).toEqual(["books.pacioli"]);
  await (await openLedger(path)).close();
});

test("what a crash has left of a file does not stand in the way of the next attempt", async () => {
  const folder = temporaryFolder();
  const path = join(folder, "books.pacioli");
  const left = `${path}.0123abcd.draft`;
  writeFileSync(left, "half of");
  // A process of an earlier boot or, where boots have no id, one that does not exist.
  const [pid, boot] = has.proc ? [1, "earlier"] : [4_000_000, "-"];
  writeFileSync(
    `${left}.lock`,
    `pacioli-lock 1\npid ${pid}\nstarted 0\nboot ${boot}\ncontainer -\n`,
  );
  writeFileSync(join(folder, "books.pacioli.draft"), "somebody's own");
  await (await openLedger(path)).close();
  expect(readdirSync(folder).sort()).toEqual(["books.pacioli", "books.pacioli.draft"]);
});

test("ledgers that are opened at once on a new file: one has it, the others hear that it is in use", async () => {
  const path = join(temporaryFolder(), "books.pacioli");
  const opened = await Promise.allSettled([openLedger(path), openLedger(path), openLedger(path)]);
  const reasons = opened.map((one) => (one.status === "rejected" ? String(one.reason) : "open"));
  expect(reasons.filter((reason) => reason === "open")).toHaveLength(1);
  expect(reasons.filter((reason) => reason.includes("is in use by"))).toHaveLength(2);
  for (const one of opened) if (one.status === "fulfilled") await one.value.close();
});
