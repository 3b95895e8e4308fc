/**
 * A stopped cluster of each release starts with any two of its three files. It serves its recorded answers at the lowest
 * level that serves, and goes to the latest one when the third has joined.
 *
 * Replica 0 was killed, 1 stopped cleanly, and 2 is further behind than the journal reaches.
 */
import { join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { levelLatest, levelServed } from "../../src/core/format-level.ts";
import { makeAccount } from "../reference/make.ts";
import { created } from "../reference/records.ts";
import { freePorts } from "../support/ports.ts";
import { levelsInFile, untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  pacioli,
  removeDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";
import { isNightly } from "../support/sweeps.ts";
import { bookSet, type Frozen, level4Set, plainSet } from "./frozen-files.ts";
import { lastRelease, type Release, releasedLevel } from "./released.ts";

afterAll(cleanUp);

/** 29dae8f3 has left no cluster, so `resize` makes one of its single file. That raises nothing. */
function resizedLevel4(): Frozen {
  const single = level4Set(false);
  const folder = temporaryFolder();
  const files = [0, 1, 2].map((replica) => join(folder, `${replica}.pacioli`));
  const args = ["resize", `--from=${single.files[0]}`, "--replica-count=3", ...files];
  expect(pacioli(args)).toMatchObject({ status: 0 });
  removeDataFile(single.files[0]!);
  return { ...single, files };
}

function clusterOf(release: Release): Frozen {
  if (release === "feb387d" || release === "c05a9a5") return plainSet(release, "cluster");
  return release === "29dae8f3" ? resizedLevel4() : bookSet(release, "cluster");
}

/** Without replica 0 or 1, all entries depend on the journal of one file. */
const cases: readonly (readonly [Release, absent: number])[] = isNightly
  ? (Object.keys(releasedLevel) as Release[]).flatMap((release) =>
      [0, 1, 2].map((absent) => [release, absent] as const),
    )
  : [
      ["feb387d", 0],
      ["0514db22", 1],
      [lastRelease, 1],
    ];

test.each(cases)("a cluster of %s starts without replica %d", async (release, absent) => {
  const { files, expectAnswers } = clusterOf(release);
  expect(await levelsInFile(files[0]!)).toMatchObject({ level: releasedLevel[release] });
  const ports = await freePorts(3);
  const start = (replica: number) =>
    ServerProcess.start(files[replica]!, { addresses: ports.join() });
  const present = [0, 1, 2].filter((replica) => replica !== absent);
  const presentPorts = present.map((replica) => ports[replica]!);
  const servers = await Promise.all(present.map(start));
  const client = createClient({ cluster_id: 0n, replica_addresses: ports });
  onTestFinished(() => client.destroy());
  await watched(expectAnswers(client), presentPorts);
  await untilLevel(presentPorts, levelServed.number);

  servers.push(await start(absent));
  await untilLevel(ports, levelLatest.number);
  expect(await client.createAccounts([makeAccount(10n ** 9n)])).toMatchObject([
    { status: created },
  ]);
  await Promise.all(servers.map((server) => server.stop()));
  removeDataFile(files[0]!);
});
