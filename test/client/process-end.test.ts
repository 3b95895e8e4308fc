// @module-tag quick
/** A program ends when nothing of its is under way, whether it destroyed its client or not. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { promisify } from "node:util";
import { expect, test } from "vitest";

/** One call that is given up, with a client that would wait for weeks. */
const program = `
  import { createClient } from "pacioli/client";
  const [port] = process.argv.slice(1);
  const client = createClient({
    cluster_id: 0n, replica_addresses: [port], connectTimeoutMs: 2_000_000_000,
  });
  await client.lookupAccounts([1n], { timeoutMs: 300 }).catch(({ code }) => console.log(code));`;

async function run(port: number): Promise<string> {
  const args = ["--input-type=module", "--eval", program, String(port)];
  // One that goes on is ended, so that the test fails instead of waiting with it.
  return (await promisify(execFile)(process.execPath, args, { timeout: 300_000 })).stdout;
}

test("after a call to a server that accepts and never answers", async () => {
  const server = createServer((socket) => socket.on("error", () => {}).resume());
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  expect(await run((server.address() as AddressInfo).port)).toBe("ERR_TIMEOUT\n");
  server.close();
});

test("after a call to an address where nobody listens", async () => {
  expect(await run(1)).toBe("ERR_TIMEOUT\n");
});
