import { afterAll, expect, test } from "vitest";
import { makeAccount } from "../reference/make.ts";
import { cleanUp } from "../support/processes/server.ts";
import { Replacement } from "./replacement.ts";

afterAll(cleanUp);

test("the manual's steps for a new address leave a quorum during each restart", async () => {
  const run = await Replacement.begin(true);
  let client = run.connect();
  let count = 0;
  const write = async (): Promise<void> => {
    count += 1;
    await client.createAccounts([makeAccount(BigInt(count))]);
  };
  // More than a journal, so that the replacement reopens after a state sync.
  while (count < 80) await write();
  await run.replace();
  client.destroy();
  client = run.connect();
  await run.restartOthers(write);
  expect(await client.queryAccounts({ limit: 100 })).toHaveLength(82);
  client.destroy();
});
