/** Too few files or too little memory: one sentence that says what to raise, and no trace. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { shortageText } from "../../src/cli/shortage.ts";
import { MemoryError } from "../../src/native/system/memory.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { type CommandResult, cleanUp, freshDataFile, shell } from "../support/processes/server.ts";

afterAll(cleanUp);

const script = join(projectRoot, "scripts", "pacioli.mjs");

function limited(limit: string, ...args: string[]): CommandResult {
  const words = [process.execPath, script, ...args].map((word) => `'${word}'`);
  return shell(`${limit}; exec ${words.join(" ")}`);
}

// How many files Node.js has open while it loads a program differs between its versions.
test("with few files a command works, or says what to raise", () => {
  const path = freshDataFile();
  let refused = 0;
  for (let count = 32; count >= 19 && refused < 2; count -= count > 24 ? 8 : 1) {
    const { status, stderr } = limited(`ulimit -n ${count}`, "inspect", path);
    if (status === 0) continue;
    refused += 1;
    expect(status, `${count}: ${stderr}`).toBe(1);
    expect(stderr).toMatch(
      /^pacioli: (too many files are open to |cannot open .* because too many files are open; ).*ulimit -n.*\.\n$/i,
    );
  }
  expect(refused).toBeGreaterThan(0);
});

test("a server with little address space does not begin", () => {
  const args = ["start", "--addresses=0", "--development", freshDataFile()];
  // With more arenas of 64 MiB, Node.js itself may not fit.
  const { status, stdout, stderr } = limited(
    "export MALLOC_ARENA_MAX=1; ulimit -v 1200000",
    ...args,
  );
  expect(stderr).toMatch(/^pacioli: not enough memory; .* 1171 MiB .*ulimit -v unlimited.*\.\n$/);
  expect([status, stdout]).toEqual([1, ""]);
});

test.each<[unknown, RegExp | null]>([
  [
    Object.assign(new Error("?"), { code: "EMFILE", path: "/a" }),
    /open '\/a' because too many files are open; .*ulimit -n/,
  ],
  [
    Object.assign(new Error("?"), { code: "ENFILE" }),
    /open another file because too many files are open; .*fs\.file-max/,
  ],
  [Object.assign(new Error("spawn ENOMEM"), { code: "ENOMEM" }), /not enough memory/],
  [new MemoryError("the system has none"), /not enough memory \(the system has none\)/],
  [new RangeError("Array buffer allocation failed"), /not enough memory/],
  [new RangeError("Offset is outside the bounds of the DataView"), null],
  [Object.assign(new Error("?"), { code: "ENOENT" }), null],
  ["a string", null],
])("%s", (error, sentence) => {
  if (sentence === null) expect(shortageText(error)).toBeNull();
  else expect(shortageText(error)).toMatch(sentence);
});
