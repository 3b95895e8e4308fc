/**
 * TigerBeetle's clients were built for logged reads. They mix reads and writes while a cluster of the last release is
 * upgraded, raises its level and fails over. That release's own client runs beside them, and after the raise today's
 * posts entries. The whole sweep adds earlier official clients from the registry, and runs their own tests.
 */
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { ada, chart, line } from "../books/shop.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { ClientProcess } from "../support/processes/client-process.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { ClusterSession } from "../support/processes/cluster-session.ts";
import { pause } from "../support/processes/fault-load.ts";
import { untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  format,
  mainScript,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { sized, sweep } from "../support/sweeps.ts";
import { installOfficial, withSuite } from "./official-suite.ts";

const versions = sized<string[]>([], ["0.16.4", "0.16.29", "0.16.44", "0.16.66", "0.17.0"]);
/** On today's Node.js, `id()` of the clients up to 0.16.44 throws. `.ci/download nightly` fetches this one. */
const node20 = join(projectRoot, "build/node-20/bin/node");
let folder = "";
const fileOf = (version: string, name: string) =>
  join(folder, "node_modules", `client-${version}`, "dist", name);

beforeAll(() => {
  if (versions.length > 0) folder = installOfficial(versions);
});
afterAll(cleanUp);

test("clients see every acknowledged write through an upgrade and failovers", sweep, async () => {
  const oldMain = releasedMain(lastRelease);
  const cluster = await ClusterProcesses.start(3, {
    release: { name: lastRelease, main: oldMain },
  });
  const { ports } = cluster;
  const paths = [
    join(dirname(oldMain), "..", "dist", "client", "index.js"),
    ...versions.map((version) => fileOf(version, "index.js")),
  ];
  const clients = [
    new ClientProcess(ports),
    ...paths.map((path) => new ClientProcess(ports, `file://${path}`)),
  ];
  onTestFinished(() => {
    for (const client of clients) client.close();
  });
  await clients[0]!.call("createAccounts", [makeAccount(1n), makeAccount(2n)]);

  let [sent, acknowledged, stop] = [0n, 0n, false];
  const progressed = new Set<ClientProcess>();
  const balance = async (client: ClientProcess) =>
    (await client.call("lookupAccounts", [1n]))[0]!.debits_posted;
  const work = async (client: ClientProcess): Promise<void> => {
    while (!stop) {
      sent += 1n;
      await client.call("createTransfers", [makeTransfer(sent, 1n, 2n, 1n)]);
      acknowledged += 1n;
      for (let read = 0; read < 3; read += 1) {
        const before = acknowledged;
        expect(await balance(client)).toBeGreaterThanOrEqual(before);
        await pause(30);
      }
      progressed.add(client);
    }
  };
  const untilAllProgress = (): Promise<void> => {
    progressed.clear();
    return until(
      () => progressed.size === clients.length,
      () => cluster.allLogs,
    );
  };
  const replace = async (member: number): Promise<void> => {
    await untilAllProgress();
    await cluster.end(member, "kill");
    await cluster.startReplica(member, cluster.addresses, { main: mainScript });
  };
  const operate = async (): Promise<void> => {
    for (const member of ports.keys()) await replace(member);
    await untilLevel(ports, levelLatest.number);
    const own = createClient({ cluster_id: 0n, replica_addresses: ports });
    onTestFinished(() => own.destroy());
    const books = await openBooks(own);
    const hold = { hold: {}, lines: [line("bank", ada, 7)] };
    await books.define(chart);
    await books.post("hold", hold);
    for (let failover = 0; failover < sized(1, 2); failover += 1) {
      const probe = await ClusterSession.register(ports);
      probe.close();
      await replace(probe.view % ports.length);
    }
    expect(await books.post("hold", hold)).toMatchObject({ replayed: true });
    await books.post("capture", { settles: "hold" });
    expect(await books.balance(ada, "USD")).toMatchObject({ posted: "7.00 USD" });
    // The second round begins with a write after reads in the last view.
    await untilAllProgress();
    await untilAllProgress();
    stop = true;
  };
  await Promise.all([operate(), ...clients.map(work)]);
  expect(await balance(clients[0]!)).toBe(sent);
  await cluster.stop();
});

for (const version of versions) {
  test(`the official client ${version} passes its own tests`, sweep, async () => {
    const { code, output, passed } = await withSuite(async (runSuite) => {
      const path = join(temporaryFolder(), "0.pacioli");
      format(path);
      const server = await ServerProcess.start(path);
      return runSuite(`${server.port}`, {
        program: fileOf(version, "test.js"),
        node: node20,
      }).finally(() => server.stop());
    });
    expect(code, output).toBe(0);
    expect(passed).toBeGreaterThan(10);
  });
}
