/** A backup of a single server: one that is too slow for it, and one that needs its permission. */

import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { clusterWords } from "../../src/backup/identity.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { NetworkLink } from "../../src/cli/backup/network-link.ts";
import { createClient } from "../../src/client/index.ts";
import { Topic } from "../../src/wire/backup-message.ts";
import { SecurityFolder } from "../access/secured.ts";
import { writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { firstInCi, nightlyTest } from "../support/sweeps.ts";
import { expectRestores, Follower, linkTo, now, recorderOf, statusOf } from "./backups.ts";
import { Written } from "./written.ts";

afterAll(cleanUp);

async function served(...args: string[]) {
  const path = freshDataFile();
  const server = await ServerProcess.start(path, { args });
  const client = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
  const written = new Written(5);
  await written.open(client);
  return { path, server, client, written, folder: join(temporaryFolder(), "backup") };
}

test.each(firstInCi(1, ["auto", "portable"]))(
  "a base survives the reuse of its blocks (%s)",
  async (backend) => {
    const path = freshDataFile();
    const server = await ServerProcess.start(path, { backend });
    const client = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
    const written = new Written(4);
    await written.open(client);
    await written.write(client, 60, 100);
    const link = linkTo(server.port);
    let held: Promise<void> | undefined;
    /** Before the first block is read. The questions keep the hold on a slow machine. */
    async function passCheckpoints(hold: Uint32Array): Promise<void> {
      for (let count = 0; count < 10; count += 1) {
        await written.write(client, 10, 100);
        await link.ask({ topic: Topic.hold, hold });
      }
    }
    const slow: BackupLink = {
      name: "slow",
      trouble: "",
      async ask(question) {
        if (question.topic === Topic.blocks) held ??= passCheckpoints(question.hold!);
        if (question.topic === Topic.blocks) await held;
        return link.ask(question);
      },
    };
    const folder = temporaryFolder();
    const { recorder, logged } = recorderOf(folder, [slow]);
    expect(await recorder.run()).toBe(true);
    link.close();
    client.destroy();
    expect(logged).toEqual([expect.stringMatching(/^the base at op (40|60) is complete$/)]);
    await expectRestores(folder, written, recorder.restorable);
    await server.stop();
    expect(readdirSync(dirname(path)).filter((name) => name.includes("held"))).toEqual([]);
  },
);

nightlyTest(
  "a backup that falls behind the spool reports the gap, and starts a new base",
  async () => {
    const [metrics] = await freePorts(1);
    const { server, client, written, folder } = await served(
      "--backup-spool=2MiB",
      `--metrics=${metrics}`,
    );
    const args = [`--addresses=${server.port}`, "--interval=50ms"];
    const follower = new Follower(folder, args);
    await follower.untilRestorable(now());
    expect((await pacioliHere(["backup", ...args, folder])).stderr).toMatch(
      /another backup is writing to/,
    );

    follower.child.kill("SIGSTOP");
    await written.write(client, 3, 8189);
    await written.write(client, 70);
    follower.child.kill("SIGCONT");
    const end = now() + 1_000_000n;
    await follower.untilRestorable(end);
    await follower.until(async () => {
      const text = await (await fetch(`http://127.0.0.1:${metrics}/metrics`)).text();
      const seconds = /^pacioli_backup_restorable_timestamp_seconds(?:{.*})? (.*)/m.exec(text)?.[1];
      return Number(seconds) >= Number(end) / 1e9;
    });
    await follower.stop();
    client.destroy();
    await server.stop();
    expect(follower.log).toMatch(/warn +gap: the replicas no longer have ops \d+ to \d+/);
    expect(await statusOf(folder)).toMatchObject({ status: 0, gaps: 1, ranges: [{}, {}] });
    await expectRestores(folder, written, end);
  },
);

test("only an administrator of all ledgers may take a backup", async () => {
  const files = await SecurityFolder.make();
  const identities = [
    { name: "root", certificates: ["root"], admin: "all" },
    { name: "writer", certificates: ["writer"], write: "all", admin: [1] },
  ];
  const server = await ServerProcess.start(freshDataFile(), { args: files.withAccess(identities) });
  const { authority } = files;
  const credentialsOf = async (name: string) => ({
    ca: authority.ca,
    ...(await authority.issue({ name })),
  });
  const address = { host: "127.0.0.1", port: server.port };
  for (const [name, why] of [
    ["writer", /identity 'writer' may not take backups/],
    ["stranger", /refused this client/],
  ] as const) {
    const link = new NetworkLink(address, clusterWords(0n), {
      tls: await credentialsOf(name),
      token: undefined,
    });
    await until(
      async () => {
        expect(await link.ask({ topic: Topic.log, op: 1 })).toBe(null);
        return why.test(link.trouble);
      },
      () => link.trouble,
    );
    link.close();
  }
  const { ca, cert, key } = writeCredentials(files.folder, "root", await credentialsOf("root"));
  const tls = [`--tls-ca=${ca}`, `--tls-cert=${cert}`, `--tls-key=${key}`];
  const result = await pacioliHere([
    "backup",
    `--addresses=${server.port}`,
    ...tls,
    temporaryFolder(),
  ]);
  expect(result.stdout, result.stderr).toMatch(/^restorable +the beginning/m);
  await server.stop();
});

test("a single run fails if nobody answers", async () => {
  const [port] = await freePorts(1);
  const link = linkTo(port!);
  const { recorder } = recorderOf(temporaryFolder(), [link], { patienceMs: 200 });
  await expect(recorder.run()).rejects.toThrow(/^no replica answers the backup \(.*127\.0\.0\.1/);
  link.close();
});
