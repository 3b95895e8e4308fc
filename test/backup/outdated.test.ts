/** A backup and its replicas may be of different releases. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { createClient } from "../../src/client/index.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import type { Memory } from "../../src/wal/headers.ts";
import { stateBody, Topic } from "../../src/wire/backup-message.ts";
import { Child } from "../feeds/services.ts";
import { scrape, untilScraped } from "../monitoring/scrape.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { levelsOn, untilLevel } from "../support/processes/levels.ts";
import { cleanUp, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { expectRestores, Follower, linkTo, now, recorderOf, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

afterAll(cleanUp);

const main = releasedMain(lastRelease);
const release = { name: lastRelease, main };
const [served, latest] = [levelServed.number, levelLatest.number];

function followWithLast(addresses: string, folder: string): Child {
  const args = [main, "backup", `--addresses=${addresses}`, "--follow", "--interval=50ms", folder];
  return new Child(process.execPath, args, {});
}

/** Changes each answer about the replica's state. */
function withState(link: BackupLink, change: (answer: Memory) => Memory): BackupLink {
  return {
    name: link.name,
    trouble: "",
    async ask(question) {
      const answer = await link.ask(question);
      return answer !== null && question.topic === Topic.state ? change(answer) : answer;
    },
  };
}

const statingLevel = (level: number) => (answer: Memory) => {
  answer.words[stateBody.word.level] = level;
  return answer;
};

test("a cluster's raise waits for the backup of the last release, and status says so", async () => {
  const cluster = await ClusterProcesses.start(2, { args: [`--level-max=${served}`] });
  await untilLevel(cluster.ports, served);
  const folder = join(temporaryFolder(), "backup");
  const backup = followWithLast(cluster.addresses, folder);
  await backup.says("is complete");
  for (const [replica, names] of ["replica 0", "replicas 0 and 1"].entries()) {
    await cluster.kill(replica);
    await cluster.startReplica(replica, cluster.addresses, { args: [] });
    let text = "";
    await until(
      async () => {
        text = (await pacioliHere(["status", `--addresses=${cluster.addresses}`])).stdout;
        return text.includes(`level ${latest} waits for ${names} (a backup of`);
      },
      () => text,
    );
  }
  // A replica knows its level only once it has replayed its journal.
  await cluster.untilCaughtUp(1);
  expect(await levelsOn(cluster.ports)).toEqual([served, served]);
  expect(await backup.stop(), backup.stderr).toBe(0);
  expect(await statusOf(folder)).toMatchObject({ status: 0 });
  await cluster.stop();
});

test("a single server names a backup that its raise has outdated, and this release continues the folder", async () => {
  const { files, ports, addresses } = await ClusterProcesses.format(1, { release });
  const [metrics] = await freePorts(1);
  const start = (level: number) =>
    ServerProcess.start(files[0]!, {
      addresses,
      args: [`--level-max=${level}`, `--metrics=${metrics}`],
    });
  let server = await start(served);
  const folder = join(temporaryFolder(), "backup");
  const backup = followWithLast(addresses, folder);
  await backup.says("is complete");
  expect((await scrape(metrics!))["pacioli_backup_outdated"]).toBe(0);
  const { opKnown } = await readCatalog(folder);
  await server.stop();
  server = await start(latest);
  await untilScraped(metrics!, (samples) => samples["pacioli_backup_outdated"] === 1);
  await backup.until(async () => (await readCatalog(folder)).opKnown > opKnown);
  await backup.until(() => server.log.includes(`a backup that reads up to level ${served}`));
  await backup.stop();
  expect(await statusOf(folder)).toMatchObject({
    status: 1,
    problems: [expect.stringContaining(`cannot read the ledger's format level ${latest}`)],
  });
  expect(await pacioliHere(["backup", "verify", folder])).toMatchObject({
    status: 1,
    stdout: expect.stringMatching(
      /^problem: .* cannot read the ledger's format level .*: the backup is NOT healthy\n$/ms,
    ),
  });

  const link = linkTo(ports[0]!);
  expect(await recorderOf(folder, [link]).recorder.run()).toBe(true);
  expect(await statusOf(folder)).toMatchObject({ status: 0, problems: [] });

  // This release in turn refuses a ledger of a later level.
  const later = withState(link, statingLevel(latest + 1));
  await expect(recorderOf(folder, [later]).recorder.run()).rejects.toThrow(
    "cannot read the ledger's",
  );
  link.close();
  await server.stop();
});

test("a backup and a replica each refuse the other if it states no level", async () => {
  const cluster = await ClusterProcesses.format(1);
  const server = await ServerProcess.start(cluster.files[0]!, { addresses: cluster.addresses });
  const link = linkTo(server.port);
  const cutShort = ({ bytes, words }: Memory): Memory => ({
    bytes: bytes.subarray(0, stateBody.at.isFirstFile),
    words: words.subarray(0, stateBody.word.isFirstFile),
  });
  for (const change of [statingLevel(0), cutShort]) {
    const { recorder } = recorderOf(temporaryFolder(), [withState(link, change)]);
    await expect(recorder.run()).rejects.toThrow(
      "runs version 0.5.0 or earlier); back up with the release of the replicas",
    );
  }
  expect(await link.ask({ topic: Topic.state })).toBeNull();
  await until(
    () => server.log.includes("a backup of version 0.5.0 or earlier is refused"),
    () => server.log,
  );
  link.close();
  await server.stop();
});

test.each([1, 3])(
  "a backup follows %i replicas from below the served levels through their raise",
  async (count) => {
    const cluster = await ClusterProcesses.format(count, { release });
    const { files, ports, addresses } = cluster;
    const startAll = (options: object) =>
      Promise.all(files.map((file) => ServerProcess.start(file, { addresses, ...options })));
    const old = await startAll({ main, args: ["--level-max=4"] });
    await untilLevel(ports, 4);
    const folder = join(temporaryFolder(), "backup");
    const follower = new Follower(folder, [`--addresses=${addresses}`, "--interval=50ms"]);
    await follower.untilRestorable(now());
    await Promise.all(old.map((server) => server.stop()));

    const servers = await startAll({ args: [] });
    const client = createClient({ cluster_id: 0n, replica_addresses: addresses.split(",") });
    const written = new Written(count);
    await written.open(client);
    await written.write(client, 5);
    await untilLevel(ports, latest);
    await written.write(client, 5);
    client.destroy();
    const end = now();
    await follower.untilRestorable(end);
    await follower.stop();
    await Promise.all(servers.map((server) => server.stop()));
    expect((await readCatalog(folder)).ranges).toHaveLength(1);
    expect(await statusOf(folder)).toMatchObject({ status: 0, problems: [] });
    expect(await statusOf(folder, "verify")).toMatchObject({ status: 0 });
    await expectRestores(folder, written, end);
  },
);
