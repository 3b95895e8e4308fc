// @module-tag quick
/** A program that embeds the ledger outlives what the machine does not have. */
import { join, resolve } from "node:path";
import { afterAll, expect, test } from "vitest";
import { cleanUp, shell, temporaryFolder } from "../support/processes/server.ts";
import { needs } from "../support/systems.ts";

afterAll(cleanUp);

test(
  "without memory for the engine a ledger is refused, and the program goes on",
  needs("memoryLimit"),
  () => {
    const program = `
    const { openLedger } = require(${JSON.stringify(resolve("dist/entry/embedded.cjs"))});
    openLedger(${JSON.stringify(join(temporaryFolder(), "books.pacioli"))}).then(
      () => console.log("opened"),
      (error) => setImmediate(() => console.log("refused:", error.message)),
    );`;
    // Where an engine takes a gigabyte for its index at once. It never touches most of it.
    const node = `exec '${process.execPath}' --max-old-space-size=100 --eval '${program}'`;
    // Each arena of malloc reserves 64 MiB, and with them Node.js alone would reach the limit.
    const { stdout, stderr } = shell(`export MALLOC_ARENA_MAX=1; ulimit -v 1500000; ${node}`);
    expect(stdout, stderr).toMatch(
      /^refused: '.*books\.pacioli' cannot be opened: .* bytes of memory\n$/,
    );
  },
);
