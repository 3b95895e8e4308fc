/** An embedded ledger does not wait for a lock in silence. */
import { rmSync, writeFileSync } from "node:fs";
import { afterAll, expect, test, vi } from "vitest";
import { openLedger } from "../../src/embedded/index.ts";
import { cleanUp, freshDataFile } from "../support/processes/server.ts";

afterAll(cleanUp);

test("the wait for another machine's lock emits a warning", async () => {
  const path = freshDataFile();
  writeFileSync(
    `${path}.lock`,
    "pacioli-lock 1\npid 17\nstarted -\nboot other\ncontainer -\nmachine other\ndisk shared\n" +
      "kernel -\ndescriptor 20\ndevice 1\nid abcdef\nrenewed 0000000000\n",
  );
  const text = `${path}: process 17 has left a lock`;
  const warn = vi.spyOn(process, "emitWarning").mockImplementation((warning) => {
    if (String(warning).startsWith(text)) rmSync(`${path}.lock`);
  });
  await (await openLedger(path)).close();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining(text), "PacioliWarning");
});
