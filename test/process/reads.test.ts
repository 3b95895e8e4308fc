/** Reads against three real replicas and a standby: what they write, and which member answers them. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ClientInitArgs, createClient } from "../../src/client/index.ts";
import { Follower, filesOf, now } from "../backup/backups.ts";
import { scrape, untilReady, untilScraped } from "../monitoring/scrape.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, pacioli, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";

let cluster: ClusterProcesses;
let standby: ServerProcess;
/** The ports for metrics, the standby's last. */
let metrics: number[];

beforeAll(async () => {
  cluster = await ClusterProcesses.format(3);
  const [port, ...others] = await freePorts(5);
  metrics = others;
  const path = join(temporaryFolder(), "3.pacioli");
  pacioli(["format", "--cluster=0", "--standby=3", "--replica-count=3", "--development", path]);
  const servers = [...cluster.files, path].map((file, member) => {
    const args = [`--standbys=${port}`, `--metrics=${metrics[member]}`];
    return ServerProcess.start(file, { addresses: cluster.addresses, args });
  });
  standby = (await Promise.all(servers))[3]!;
  await untilLevel(cluster.ports, 5);
  await Promise.all(metrics.map(untilReady));
});
afterAll(cleanUp);

function connect(options: Partial<ClientInitArgs> = {}) {
  const client = createClient({ cluster_id: 0n, replica_addresses: cluster.ports, ...options });
  onTestFinished(() => client.destroy());
  return client;
}

const figures = (name: string): Promise<number[]> =>
  Promise.all(metrics.map(async (port) => (await scrape(port))[name] ?? 0));

/** Repeats `work` until only one member, in this role, counts its requests. A busy machine may cause a fallback. */
function untilServedBy(role: string, operation: string, work: () => Promise<void>): Promise<void> {
  const name = `pacioli_requests_total{operation="${operation}"}`;
  return until(
    async () => {
      const before = await figures(name);
      await work();
      const after = await figures(name);
      const roles = (await figures("pacioli_primary")).map((leads) =>
        leads ? "primary" : "follower",
      );
      return (
        [...roles.slice(0, 3), "standby"].filter((_, at) => after[at] !== before[at]).join() ===
        role
      );
    },
    () => `a ${role} to answer alone`,
  );
}

test("reads of an idle cluster write nothing to journals or the backup", sweep, async () => {
  const clients = Array.from({ length: 20 }, (_, index) =>
    connect({ readFrom: index % 4 === 0 ? "followers" : "primary" }),
  );
  await Promise.all(clients.map((client) => client.createAccounts([makeAccount(9n)])));
  const head = Math.max(...(await figures("pacioli_head_op")));
  for (const port of metrics)
    await untilScraped(port, (all) => all["pacioli_executed_op"] === head);
  const backup = new Follower(join(temporaryFolder(), "backup"), [
    `--addresses=${cluster.addresses}`,
  ]);
  const written = async () => {
    await backup.untilRestorable(now());
    return {
      heads: await figures("pacioli_head_op"),
      writes: await figures("pacioli_journal_write_duration_seconds_count"),
      backup: (["log", "bases"] as const)
        .flatMap((kind) => filesOf(backup.folder, kind))
        .map((path) => statSync(path).size),
    };
  };
  const before = await written();
  expect(before.writes).not.toContain(0);
  const reads = sized(10_000, 100_000);
  let found = 0;
  await Promise.all(
    clients.map(async (client) => {
      for (let count = 0; count < reads / clients.length; count += 1) {
        const accounts = await client.lookupAccounts([9n]);
        found += accounts.length;
      }
    }),
  );
  expect(found).toBe(reads);
  expect(await written()).toEqual(before);
  await backup.stop();
});

test("export reads from a standby", async () => {
  const from = [`--addresses=${cluster.addresses}`, `--standbys=${standby.port}`];
  const run = (...args: string[]) =>
    pacioliHere(["export", ...from, ...args, "--what=accounts", join(temporaryFolder(), "a.csv")]);
  expect((await run()).stderr).toContain("--standbys needs --read-from=followers");
  await untilServedBy("standby", "query_accounts", async () => {
    expect(await run("--read-from=followers")).toMatchObject({ status: 0 });
  });
});

test("each kind of member shows another client's last write; a lost standby is left out", async () => {
  const writer = connect();
  await writer.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const readers = {
    primary: connect(),
    follower: connect({ readFrom: "followers" }),
    standby: connect({ readFrom: "followers", standbyAddresses: [standby.port] }),
  };
  let paid = 0n;
  const payAndRead = async (reader: typeof writer): Promise<void> => {
    for (let count = 0; count < 10; count += 1) {
      paid += 1n;
      await (count % 3 === 2 ? reader : writer).createTransfers([makeTransfer(paid, 1n, 2n, 1n)]);
      expect(await reader.lookupAccounts([1n])).toMatchObject([{ debits_posted: paid }]);
    }
  };
  for (const [role, reader] of Object.entries(readers)) {
    await untilServedBy(role, "lookup_accounts", () => payAndRead(reader));
  }
  metrics.pop();
  await standby.kill();
  await untilServedBy("follower", "lookup_accounts", () => payAndRead(readers.standby));
});

test.each([
  [{ readFrom: "follower" }, 'readFrom must be "primary" or "followers"'],
  [{ standbyAddresses: [1] }, 'needs readFrom: "followers"'],
  [{ readFrom: "followers", standbyAddresses: "1" }, "must be an array"],
  [{ readFrom: "followers", standbyAddresses: [1, 2, 3, 4, 5, 6, 7] }, "6 at most"],
])("createClient rejects %j", (options, text) => {
  expect(() => connect(options as Partial<ClientInitArgs>)).toThrow(text);
});
