/** More clients than a server has connections, all of them idle: new ones and tools are answered, and those at work are left alone. */
import { type AddressInfo, connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { type Client, createClient } from "../../src/client/index.ts";
import {
  cleanUp,
  format,
  pacioli,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";

afterAll(cleanUp);

/** Counts the connections that a client makes to a server. */
async function counted(port: number): Promise<{ port: number; made: () => number; end(): void }> {
  let made = 0;
  const relay: Server = createServer((near) => {
    made += 1;
    const far = connect(port, "127.0.0.1");
    near.pipe(far).pipe(near);
    for (const socket of [near, far]) {
      socket.on("error", () => {});
      socket.on("close", () => [near, far].forEach((other) => void other.destroy()));
    }
  });
  await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
  return {
    port: (relay.address() as AddressInfo).port,
    made: () => made,
    end: () => void relay.close(),
  };
}

test.each(firstInCi(1, ["uring", "portable"]))("idle clients make room (%s)", async (backend) => {
  // Two sessions and 66 connections.
  const path = join(temporaryFolder(), "0.pacioli");
  format(path, { args: ["--clients-max=2"] });
  const server = await ServerProcess.start(path, { backend });
  const to = (port: number): Client =>
    createClient({ cluster_id: 0n, replica_addresses: [String(port)] });
  const relay = await counted(server.port);
  const working = to(relay.port);
  const idle: Client[] = [];
  for (let count = 0; count < 70; count += 1) {
    const client = to(server.port);
    idle.push(client);
    // So that its session is never the one that was used least recently.
    expect(await client.lookupAccounts([1n])).toEqual([]);
    expect(await working.lookupAccounts([1n])).toEqual([]);
  }
  const address = `--addresses=${server.port}`;
  const status = pacioli(["status", address]);
  expect(status.status, status.stderr + status.stdout).toBe(0);
  const statement = pacioli(["repl", address, "--command=lookup_accounts id=1;"]);
  expect(statement.status, statement.stderr).toBe(0);
  expect(await working.lookupAccounts([1n])).toEqual([]);
  expect(relay.made()).toBe(1);
  for (const client of [working, ...idle]) client.destroy();
  relay.end();
  await server.stop();
});
