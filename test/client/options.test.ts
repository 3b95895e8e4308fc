// @module-tag quick
/** Options that are missing, wrong, or nearly right. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { type ClientInitArgs, createClient } from "../../src/client/client.ts";
import { connect, endAll, start, stopTime } from "./harness.ts";

beforeEach(stopTime);
afterEach(async () => {
  await endAll();
  vi.restoreAllMocks();
});

const example = 'createClient({ cluster_id: 0n, replica_addresses: ["3001"] })';

test.each<readonly [unknown, string]>([
  [undefined, `createClient takes an object, got undefined: ${example}`],
  [{}, `createClient: cluster_id and replica_addresses are missing: ${example}`],
  [{ cluster_id: 0n }, `createClient: replica_addresses is missing: ${example}`],
  [
    { clusterId: 0n, replica_addresses: ["3001"] },
    "createClient: there is no option 'clusterId'; did you mean cluster_id?",
  ],
  [{ cluster_id: 0, replica_addresses: ["3001"] }, "cluster_id must be a bigint, got 0: write 0n"],
  // A variable of the environment that is not set.
  [
    { cluster_id: 0n, replica_addresses: [process.env["PACIOLI_NOT_SET"]] },
    'replica_addresses[0] must be a string such as "3001", got undefined',
  ],
])("%o: %s", (args, message) => {
  expect(() => createClient(args as ClientInitArgs)).toThrow(message);
});

test("a call refuses every unknown option, and createClient one that is nearly right", async () => {
  const addresses = [await start()];
  const mistaken: object = { timeoutMS: 5000 };
  const own: object = { name: "books" };
  const advice = "there is no option 'timeoutMS'; did you mean timeoutMs?";
  expect(() => connect(addresses, mistaken)).toThrow(`createClient: ${advice}`);
  const client = connect(addresses, own);
  await expect(client.lookupAccounts([1n], mistaken)).rejects.toThrow(`a call: ${advice}`);
  await expect(client.lookupAccounts([1n], own)).rejects.toThrow("there is no option 'name'");
  expect(await client.lookupAccounts([1n], { timeoutMs: undefined })).toEqual([]);
});
