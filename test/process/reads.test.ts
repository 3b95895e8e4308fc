/** Reads against three real replicas and a standby: what they write, and which member answers them. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { type ClientInitArgs, createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { Follower, filesOf, now } from "../backup/backups.ts";
import { scrape, untilReady, untilScraped } from "../monitoring/scrape.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { ClusterProcesses, freePorts } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, pacioli, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { Disturbed, repeatIfDisturbed } from "../support/repeat.ts";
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
  await untilLevel(cluster.ports, levelLatest.number);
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

/** A client uses another member only if one keeps it waiting this long, for a pong or an answer. Milliseconds. */
const patienceMs = 100;

type Timed = <T>(read: () => Promise<T>) => Promise<T>;

/**
 * Only one member, in this role, counts the requests of `work`.
 * @param work - Makes its reads through `timed`. A repeat needs a new client: the old one avoids a slow member for 10 s.
 */
function expectServedBy(
  role: string,
  operation: string,
  work: (timed: Timed, repeats: number) => Promise<void>,
): Promise<void> {
  const name = `pacioli_requests_total{operation="${operation}"}`;
  return repeatIfDisturbed(async (repeats) => {
    // No request of an earlier run may still wait to be counted.
    await untilExecuted();
    const views = await figures("pacioli_view");
    const before = await figures(name);
    let slowestMs = 0;
    await work(async (read) => {
      const startMs = performance.now();
      const result = await read();
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      return result;
    }, repeats);
    const after = await figures(name);
    const roles = (await figures("pacioli_primary")).map((leads) =>
      leads ? "primary" : "follower",
    );
    const served = [...roles.slice(0, 3), "standby"].filter((_, at) => after[at] !== before[at]);
    if (served.join() !== role) {
      const outcome = `${served} answered in place of a ${role}`;
      const viewsNow = await figures("pacioli_view");
      if (new Set([...views, ...viewsNow]).size > 1)
        throw new Disturbed(`the views ${views} became ${viewsNow}, and ${outcome}`);
      if (slowestMs >= patienceMs)
        throw new Disturbed(`a read took ${Math.round(slowestMs)} ms, and ${outcome}`);
    }
    expect(served).toEqual([role]);
  });
}

/** Every member has executed the whole log. */
async function untilExecuted(): Promise<void> {
  const head = Math.max(...(await figures("pacioli_head_op")));
  for (const port of metrics)
    await untilScraped(port, (all) => all["pacioli_executed_op"]! >= head);
}

test("reads of an idle cluster write nothing to journals or the backup", sweep, async () => {
  const clients = Array.from({ length: 20 }, (_, index) =>
    connect({ readFrom: index % 4 === 0 ? "followers" : "primary" }),
  );
  await Promise.all(clients.map((client) => client.createAccounts([makeAccount(9n)])));
  await untilExecuted();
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
  await expectServedBy("standby", "query_accounts", async (timed) => {
    expect(await timed(() => run("--read-from=followers"))).toMatchObject({ status: 0 });
  });
});

test("each kind of member shows another client's last write; a lost standby is left out", async () => {
  const writer = connect();
  await writer.createAccounts([makeAccount(1n), makeAccount(2n)]);
  const options = {
    primary: {},
    follower: { readFrom: "followers" },
    standby: { readFrom: "followers", standbyAddresses: [standby.port] },
  } satisfies Record<string, Partial<ClientInitArgs>>;
  let reader = writer;
  let paid = 0n;
  const payAndRead = async (timed: Timed): Promise<void> => {
    for (let count = 0; count < 10; count += 1) {
      paid += 1n;
      await (count % 3 === 2 ? reader : writer).createTransfers([makeTransfer(paid, 1n, 2n, 1n)]);
      const accounts = await timed(() => reader.lookupAccounts([1n]));
      expect(accounts).toMatchObject([{ debits_posted: paid }]);
    }
  };
  for (const [role, own] of Object.entries(options)) {
    await expectServedBy(role, "lookup_accounts", (timed) => {
      reader = connect(own);
      return payAndRead(timed);
    });
  }
  metrics.pop();
  await standby.kill();
  await expectServedBy("follower", "lookup_accounts", (timed, repeats) => {
    if (repeats > 0) reader = connect(options.standby);
    return payAndRead(timed);
  });
});

test.each([
  [{ readFrom: "follower" }, 'readFrom must be "primary" or "followers"'],
  [{ standbyAddresses: [1] }, 'needs readFrom: "followers"'],
  [{ readFrom: "followers", standbyAddresses: "1" }, "must be an array"],
  [{ readFrom: "followers", standbyAddresses: [1, 2, 3, 4, 5, 6, 7] }, "6 at most"],
])("createClient rejects %j", (options, text) => {
  expect(() => connect(options as Partial<ClientInitArgs>)).toThrow(text);
});
