/** Runs `pacioli restore --without` on a backup of an embedded ledger with books. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "csv-parse/sync";
import { expect, onTestFinished } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { temporaryFolder } from "../support/processes/server.ts";

export const fresh = () => join(temporaryFolder(), "new");

/** `changes` are the rows of the saved list, in short. @param old - Or the folder of its backup. */
export async function attempt(old: Ledger | string, names: string, ...args: string[]) {
  const [backup, file, path] = [typeof old === "string" ? old : fresh(), fresh(), fresh()];
  if (typeof old !== "string") await old.backup(backup);
  writeFileSync(file, names);
  const options = [`--from=${backup}`, `--without=${file}`, ...args];
  const result = await pacioliHere(["restore", ...options, path]);
  const list = /list is in '(.*)'/.exec(result.stdout)?.[1];
  const rows = parse<Record<string, string>>(list ? readFileSync(list) : "", { columns: true });
  const changes = rows.map(({ change, key, transfer_id, status, new_content }) =>
    `${change} ${key}${transfer_id} ${status}${new_content}`.trim(),
  );
  return { ...result, path, rows, changes };
}

export async function undo(old: Ledger | string, names: string, ...args: string[]) {
  const result = await attempt(old, names, "--accept=all", ...args);
  expect(result.status, result.stderr).toBe(0);
  const ledger = await openLedger(result.path);
  onTestFinished(() => ledger.close());
  return { ...result, ledger, books: await openBooks(ledger) };
}
