/** What `start` and `inspect` say about a file or an address that cannot be used: always a next step. */
import { closeSync, existsSync, ftruncateSync, openSync, writeFileSync, writeSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { openLedger } from "../../src/embedded/index.ts";
import { superblockCopySpacing } from "../../src/wal/data-file.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, format, ServerProcess, temporaryFolder } from "../support/processes/server.ts";

let folder = "";
beforeAll(() => {
  folder = temporaryFolder();
});
afterAll(cleanUp);

/** What `start` ends with, and what it logged before. */
async function run(
  path: string,
  replicaCount: number,
  address: string,
): Promise<{ log: string; end: string }> {
  const addresses = Array.from({ length: replicaCount }, (_, index) =>
    replicaCount === 1 ? address : String(3901 + index),
  );
  const result = await pacioliHere([
    "start",
    `--addresses=${addresses.join(",")}`,
    "--development",
    path,
  ]);
  expect(result.status).toBe(1);
  const [, log, end] = /^((?:.*\n)*)pacioli: (.*)\n$/.exec(result.stderr) ?? [];
  expect(end).toBeDefined();
  return { log: log!, end: end! };
}

const start = async (path: string, replicaCount = 1): Promise<string> =>
  (await run(path, replicaCount, "0")).end;

function formatted(name: string, replicaCount: number): string {
  const path = join(folder, name);
  format(path, { cluster: 1n, replicaCount });
  return path;
}

test("a file that is none", async () => {
  const small = join(folder, "small");
  writeFileSync(small, "dear diary");
  expect(await start(small)).toMatch(/it has 10 bytes, .*; check the path, /);
  const large = join(folder, "large");
  writeFileSync(large, "dear diary\n".repeat(10_000));
  expect(await start(large)).toMatch(/ no superblock was found\. Check the path, .*\.$/);
});

test.each([
  ["is empty", 0],
  ["ends within the superblock", 4096],
  ["has only zeros", 2 ** 20],
])("a file that %s may be a member's, so the advice is never to format", async (_, size) => {
  const path = join(folder, `lost-${size}`);
  writeFileSync(path, Buffer.alloc(size));
  const said = await start(path, 3);
  expect(said).toMatch(/; in a replicated cluster, move the file away .* 'pacioli recover'\.$/);
  expect(said).not.toContain("format");
});

const remedies: [number, RegExp][] = [
  [1, /; restore the data file from a copy\.\n?$/],
  // An old copy would have forgotten what the replica has promised since.
  [3, /; move the file away and rebuild the replica from the others with 'pacioli recover'\.\n?$/],
];

test.each(remedies)("a file that was cut, in a cluster of %i", async (replicaCount, remedy) => {
  const path = formatted(`cut-${replicaCount}`, replicaCount);
  const file = openSync(path, "r+");
  ftruncateSync(file, 2 ** 20);
  closeSync(file);
  expect(await start(path, replicaCount)).toMatch(remedy);
  expect((await pacioliHere(["inspect", path])).stderr).toMatch(remedy);
});

test("superblocks of which too few are left to know the cluster", async () => {
  const path = formatted("superblocks", 1);
  const file = openSync(path, "r+");
  for (let copy = 0; copy < 3; copy += 1) writeSync(file, "x", copy * superblockCopySpacing + 5000);
  closeSync(file);
  expect(await start(path)).toMatch(
    /^'.*': No two .* To continue, restore the data file from a copy; in a replicated cluster, .* with 'pacioli recover'\.$/,
  );
});

test("a port that is taken leaves no new data file behind", async () => {
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  const { port } = other.address() as { port: number };
  const place = join(folder, "never");
  const one = await pacioliHere(["development", `--port=${port}`, `--file=${join(place, "new")}`]);
  const two = await pacioliHere([
    "development",
    `--port=${port}`,
    "--replicas=2",
    `--directory=${place}`,
  ]);
  other.close();
  for (const { status, stderr } of [one, two]) {
    expect(status).toBe(1);
    expect(stderr).toBe(
      `pacioli: cannot listen on 127.0.0.1:${port} (EADDRINUSE); ` +
        "choose another address or stop the process that uses it.\n",
    );
  }
  expect(existsSync(place)).toBe(false);
});

test("nobody waits for the log to be replayed before a server says that its port is taken", async () => {
  const path = join(folder, "replayed");
  const ledger = await openLedger(path);
  await ledger.createAccounts([{ id: 1n, ledger: 1, code: 1 }]);
  await ledger.close();
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  const { port } = other.address() as { port: number };
  const { log, end } = await run(path, 1, String(port));
  other.close();
  expect(end).toContain(`cannot listen on 127.0.0.1:${port} (EADDRINUSE)`);
  expect(log).not.toContain("replaying");
  const server = await ServerProcess.start(path, { port });
  await server.stop();
  expect(server.log).toContain("replaying ops");
});

test("an IPv6 address that is taken stands in brackets, a superblock copy that was mended is told", async () => {
  const path = formatted("ipv6", 1);
  const file = openSync(path, "r+");
  writeSync(file, "x", 2 * superblockCopySpacing + 5000);
  closeSync(file);
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, "::1", resolve));
  try {
    const { port } = other.address() as { port: number };
    const { log, end } = await run(path, 1, `[::1]:${port}`);
    expect(log).toMatch(
      / warn +superblock copy 2 has a wrong checksum: rewritten from the others \[superblock_damaged\]$/m,
    );
    expect(end).toBe(
      `cannot listen on [::1]:${port} (EADDRINUSE); choose another address or stop the process that uses it.`,
    );
  } finally {
    other.close();
  }
  expect((await pacioliHere(["inspect", "superblock", path])).status).toBe(0);
});
