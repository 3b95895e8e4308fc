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

test("an option that is nearly right is warned of once, and the program goes on", async () => {
  const warnings = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const mistaken: object = { timeoutMS: 5000, name: "books" };
  const client = connect([await start()], mistaken);
  for (let calls = 0; calls < 3; calls += 1) {
    expect(await client.lookupAccounts([1n], mistaken)).toEqual([]);
  }
  expect(warnings.mock.calls.map(([text]) => text)).toEqual([
    "createClient: there is no option 'timeoutMS'; did you mean timeoutMs?",
    "a call: there is no option 'timeoutMS'; did you mean timeoutMs?",
  ]);
});
