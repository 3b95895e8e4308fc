/** Runs `pacioli restore` into a new folder, and reads what it has made. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { pacioliHere } from "../support/processes/command-here.ts";
import { temporaryFolder } from "../support/processes/server.ts";

/** Also checks that it leaves all files or none, and nothing else. */
export async function restore(
  from: readonly string[],
  count = 1,
  args: readonly string[] = [],
  folder = temporaryFolder(),
) {
  const names = Array.from({ length: count }, (_, index) => `${index}.pacioli`);
  const files = names.map((name) => join(folder, name));
  const result = await pacioliHere([
    "restore",
    ...from.map((path) => `--from=${path}`),
    ...args,
    ...files,
  ]);
  const creates = result.status === 0 && !args.includes("--dry-run");
  expect(readdirSync(folder).sort(), result.stderr).toEqual(creates ? names : []);
  return { ...result, files };
}

export async function inspect(file: string) {
  const { stdout, stderr } = await pacioliHere(["inspect", "--json", file]);
  expect(stderr).toBe("");
  return JSON.parse(stdout) as {
    superblock: { history: string | null; fileVersion: number };
    journal: { opHead: number };
  };
}
