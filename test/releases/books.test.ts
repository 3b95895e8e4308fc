// @module-tag nightly
/** One client asks for books while its server is upgraded, and then raised. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { Visitor } from "../access/secured.ts";
import { emptyRequest } from "../books/empty-request.ts";
import { ada, chart, line } from "../books/shop.ts";
import { freePorts } from "../support/ports.ts";
import { cleanUp, pacioli, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { releasedLevel, releasedMain } from "./released.ts";

afterAll(cleanUp);

test.each(["feb387d", "c05a9a5"] as const)("from %s", async (release) => {
  const main = releasedMain(release);
  const path = join(temporaryFolder(), "old.pacioli");
  execFileSync(process.execPath, [main, "format", "--cluster=0", "--development", path], {
    stdio: "pipe",
  });
  const port = (await freePorts(1))[0]!;
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => client.destroy());
  for (const [options, remedy] of [
    // Early 0.1.0 does not tell that it is alone.
    [{ main }, `upgrade and restart ${release === "feb387d" ? "every replica" : "the server"}`],
    [{}, "restart the server"],
  ] as const) {
    const server = await ServerProcess.start(path, { port, ...options });
    await expect(openBooks(client)).rejects.toMatchObject({
      code: "ERR_FORMAT_LEVEL",
      outcome: "none",
      message: expect.stringContaining(
        `it is ${releasedLevel[release]}, and this needs 4; to raise it, ${remedy} with --level-max=4`,
      ),
    });
    expect(await client.lookupAccounts([1n])).toEqual([]);
    await server.stop();
  }
  const server = await ServerProcess.start(path, { port, args: ["--level-max=4"] });
  const books = await openBooks(client, { by: "app" });
  await books.define(chart);
  expect(await books.post("first", { lines: [line("bank", ada, 1)] })).toMatchObject({
    by: "app",
    verified: false,
  });

  // Without TLS, no name is verified.
  const visitor = await Visitor.enter(port, undefined, { hello: null });
  const claim = visitor.build(Operation.postEntries, emptyRequest({ by: "app", verified: true }));
  expect(await visitor.answerTo(claim)).toEqual({ kind: "eviction", reason: 5 });
  await server.stop();
  expect(pacioli(["inspect", path]).stdout).toMatch(/entries requested\ncommitted +\d+ +0 +0 +1\n/);
});
