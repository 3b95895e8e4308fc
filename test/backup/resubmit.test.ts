/** examples/resubmit.mjs with the rows that the load of cluster.test.ts does not have. */
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createClient, type ExtendedClient, TransferFlags } from "../../src/client/index.ts";
import { transferColumns } from "../../src/records/columns.ts";
import { cleanUp, startFresh, temporaryFolder } from "../process/server.ts";
import { makeAccount } from "../reference/make.ts";

const batch = 8189;
const columns = transferColumns.map(({ name }) => name);
const usual = { debit_account_id: 1n, credit_account_id: 2n, amount: 1n, ledger: 1, code: 1 };
type Row = Record<string, string | number | bigint>;

let port: number;
let client: ExtendedClient;

beforeAll(async () => {
  ({ port } = (await startFresh({ cluster: 7n })).server);
  client = createClient({ cluster_id: 7n, replica_addresses: [`${port}`] });
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
});

afterAll(async () => {
  client.destroy();
  await cleanUp();
});

function resubmit(rows: readonly Row[]) {
  const path = join(temporaryFolder(), "later.csv");
  const cells = rows.map((row) => {
    const whole: Row = { type: "single_phase", flags: "none", ...usual, ...row };
    return columns.map((name) => whole[name] ?? 0);
  });
  writeFileSync(path, [columns, ...cells].map((line) => `${line.join()}\r\n`).join(""));
  const args = ["examples/resubmit.mjs", "--cluster=7", `--addresses=${port}`, path];
  return new Promise((resolve) => {
    execFile(process.execPath, args, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });
}

test("every field is kept; expiries and the flag 'imported' are dropped", async () => {
  const fields = {
    ...usual,
    id: 2n ** 100n + 1n,
    amount: 2n ** 90n + 1n,
    code: 9,
    timeout: 86_400,
    user_data_128: 2n ** 127n + 1n,
    user_data_64: 2n ** 63n + 1n,
    user_data_32: 2 ** 31 + 1,
  };
  const expiry = { type: "two_phase_expired", id: 0, pending_id: fields.id };
  expect(await resubmit([{ ...fields, flags: "pending|imported" }, expiry])).toEqual({
    code: 0,
    stdout: "1 transfers are in the ledger\n",
    stderr: "",
  });
  const found = await client.lookupTransfers([fields.id]);
  expect(found).toMatchObject([{ ...fields, flags: TransferFlags.pending }]);
});

test("a chain stays in one batch, and every rejection is printed", async () => {
  const plain = Array.from({ length: batch - 1 }, (_, index) => ({ id: 100 + index }));
  const chain = [{ id: 1, flags: "linked" }, { id: 2 }];
  const rejected = [
    { id: 3, code: 0 },
    { id: 4, flags: "linked" },
  ];
  expect(await resubmit([...plain, ...chain, ...rejected])).toEqual({
    code: 1,
    stdout: `${batch + 1} transfers are in the ledger\n`,
    stderr: "transfer 3: code_must_not_be_zero\ntransfer 4: linked_event_chain_open\n",
  });
});

test.each([
  [{ debit_account_id: 99 }, "first create these accounts: 99."],
  [{ flags: "pendng" }, "transfer 6 has an unknown flag 'pendng'"],
])("nothing is submitted if a row has %o", async (fields, text) => {
  const result = await resubmit([{ id: 5 }, { id: 6, ...fields }]);
  expect(result).toEqual({ code: 1, stdout: "", stderr: expect.stringContaining(text) });
  expect(await client.lookupTransfers([5n, 6n])).toEqual([]);
});
