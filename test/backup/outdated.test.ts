/** The backup of 0.5.0, which cannot read level 8, beside replicas that can. */
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { readCatalog } from "../../src/backup/catalog.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { stateBody, Topic } from "../../src/wire/backup-message.ts";
import { Child } from "../feeds/services.ts";
import { scrape, untilScraped } from "../monitoring/scrape.ts";
import { releasedMain } from "../releases/released.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { levelsOn, untilLevel } from "../support/processes/levels.ts";
import { cleanUp, ServerProcess, temporaryFolder } from "../support/processes/server.ts";
import { linkTo, recorderOf, statusOf } from "./backups.ts";

afterAll(cleanUp);

const main = releasedMain("9fd79128");
const release = { name: "9fd79128", main };

function followWithOld(addresses: string, folder: string): Child {
  const args = [main, "backup", `--addresses=${addresses}`, "--follow", "--interval=50ms", folder];
  return new Child(process.execPath, args, {});
}

test("a cluster that restarts with the new release waits for it, and status says so", async () => {
  const cluster = await ClusterProcesses.start(2, { args: ["--level-max=7"] });
  await untilLevel(cluster.ports, 7);
  const folder = join(temporaryFolder(), "backup");
  const backup = followWithOld(cluster.addresses, folder);
  await backup.says("is complete");
  for (const [replica, names] of ["replica 0", "replicas 0 and 1"].entries()) {
    await cluster.kill(replica);
    await cluster.startReplica(replica, cluster.addresses, { args: [] });
    let text = "";
    await until(
      async () => {
        text = (await pacioliHere(["status", `--addresses=${cluster.addresses}`])).stdout;
        return text.includes(`level ${levelLatest.number} waits for ${names} (a backup of`);
      },
      () => text,
    );
  }
  // A replica knows its level only once it has replayed its journal.
  await cluster.untilCaughtUp(1);
  expect(await levelsOn(cluster.ports)).toEqual([7, 7]);
  expect(await backup.stop(), backup.stderr).toBe(0);
  expect(await statusOf(folder)).toMatchObject({ status: 0 });
  await cluster.stop();
});

test("after the raise, the replica names it, and its folder is unhealthy until this release continues it", async () => {
  const { files, ports, addresses } = await ClusterProcesses.format(1, { release });
  const [metrics] = await freePorts(1);
  const start = (level: number) =>
    ServerProcess.start(files[0]!, {
      addresses,
      args: [`--level-max=${level}`, `--metrics=${metrics}`],
    });
  let server = await start(7);
  const folder = join(temporaryFolder(), "backup");
  const backup = followWithOld(addresses, folder);
  await backup.says("is complete");
  expect((await scrape(metrics!))["pacioli_backup_outdated"]).toBe(0);
  const { opKnown } = await readCatalog(folder);
  await server.stop();
  server = await start(8);
  await untilScraped(metrics!, (samples) => samples["pacioli_backup_outdated"] === 1);
  await backup.until(async () => (await readCatalog(folder)).opKnown > opKnown);
  await backup.until(() => server.log.includes("a backup of version 0.5.0 or earlier"));
  await backup.stop();
  expect(await statusOf(folder)).toMatchObject({
    status: 1,
    problems: [expect.stringContaining("cannot read the ledger's format level 8")],
  });

  const link = linkTo(ports[0]!);
  expect(await recorderOf(folder, [link]).recorder.run()).toBe(true);
  expect(await statusOf(folder)).toMatchObject({ status: 0, problems: [] });

  // This release in turn, when the ledger has a later level.
  const later: BackupLink = {
    name: link.name,
    trouble: "",
    async ask(question) {
      const answer = await link.ask(question);
      if (answer !== null && question.topic === Topic.state)
        answer.words[stateBody.word.level] = levelLatest.number + 1;
      return answer;
    },
  };
  await expect(recorderOf(folder, [later]).recorder.run()).rejects.toThrow(
    "cannot read the ledger's",
  );
  link.close();
  await server.stop();
});
