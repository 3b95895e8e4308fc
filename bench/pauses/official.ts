/** Calls of TigerBeetle's own client, which finds a new primary and repeats requests by its own rules. */
import { strictEqual } from "node:assert";
import { makeAccount, makeTransfer } from "../../test/reference/make.ts";

export async function officialCalls(ports: readonly number[]) {
  // Its addon does not load on every machine.
  const { createClient, CreateTransferStatus } = await import("tigerbeetle-node");
  const client = createClient({ cluster_id: 0n, replica_addresses: ports.map(String) });
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  let id = 0n;
  return {
    read: (): Promise<unknown> => client.lookupAccounts([1n]),
    async write(): Promise<void> {
      const [result] = await client.createTransfers([makeTransfer(++id, 1n, 2n, 1n)]);
      strictEqual(result!.status, CreateTransferStatus.created);
    },
  };
}
