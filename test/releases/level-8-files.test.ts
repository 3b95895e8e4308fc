/** The books that 0.6.0 stored at level 8, which include those of level 7, and what its files know about each other. */
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Refusal, refusalText } from "../../src/wal/refusal.ts";
import { freePorts } from "../support/processes/cluster.ts";
import { pacioli, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import { connect, testBookSets } from "./book-set-tests.ts";
import { historyNameAt } from "./history-name.ts";

const { folder, released, copyOf, expectAnswers } = testBookSets("965224d0", nightlyTest);

/** Starts copies of these files, by replica. @returns The ports of all replicas. */
async function serve(names: readonly (string | null)[]): Promise<number[]> {
  const ports = await freePorts(names.length);
  const servers = names
    .filter((name) => name !== null)
    .map((name) => ServerProcess.spawn(copyOf(name), { addresses: ports.join() }));
  for (const server of servers) onTestFinished(async () => void (await server.stop()));
  await Promise.all(servers.map((server) => server.untilListening()));
  return ports;
}

async function expectHistoryName(ports: readonly number[], name: string): Promise<void> {
  await (await connect(ports)("issuer")).chart();
  expect(await historyNameAt(ports[0]!)).toBe(released.historyNames![`${name}.pacioli`]);
}

// Only a replay reads the release's requests for shared limits.
test("the killed replica has a count and entries under shared limits to replay", () => {
  const { stdout } = pacioli(["inspect", "wal", join(folder, "cluster-0.pacioli")]);
  expect(stdout).toMatch(/(\n.* good +changeBook.*){9}(\n.* good +postEntries.*){7}/);
});

test("a single server keeps the name of its history", async () => {
  await expectHistoryName(await serve(["stopped"]), "stopped");
});

nightlyTest("a restored cluster keeps the name of its history, and its answers", async () => {
  const ports = await serve(["restored-0", "restored-1", "restored-2"]);
  await expectHistoryName(ports, "restored-0");
  await expectAnswers(connect(ports), released.restored!);
});

// The snapshot is from the last start of its replica, so only the marks in the files give it away.
nightlyTest("the replicas refuse a snapshot of their peer", async () => {
  const ports = await serve(["cluster-0", null, "cluster-2"]);
  await expectHistoryName(ports, "cluster-0");
  const stray = ServerProcess.spawn(copyOf("snapshot"), { addresses: ports.join() });
  expect(await stray.untilEnded()).toMatchObject({ code: 1 });
  expect(stray.log).toContain(refusalText(Refusal.oldCopy));
});

test("a file that the release has refused stays refused without its peers", async () => {
  const addresses = (await freePorts(3)).join();
  const stray = ServerProcess.spawn(copyOf("refused"), { addresses });
  expect(await stray.untilEnded()).toMatchObject({ code: 1 });
  expect(stray.log).toContain(refusalText(Refusal.oldCopy));
});
