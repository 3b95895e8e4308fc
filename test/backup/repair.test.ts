/** A backup whose folder loses files, is another user's or is on a limited share, and whose replicas misbehave. */

import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { readBase } from "../../src/backup/bases.ts";
import { readCatalog } from "../../src/backup/catalog.ts";
import type { Files } from "../../src/backup/host.ts";
import { packName } from "../../src/backup/names.ts";
import type { BackupLink } from "../../src/backup/replicas.ts";
import { folderAt, systemHost } from "../../src/backup/system-host.ts";
import { backupView } from "../../src/cli/backup/backup-status.ts";
import { createClient } from "../../src/client/index.ts";
import { backupHeader, Outcome, stateBody, Topic } from "../../src/wire/backup-message.ts";
import { frame } from "../../src/wire/header.ts";
import { until } from "../support/processes/cluster.ts";
import { cleanUp, startFresh, temporaryFolder } from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import {
  copyOfBackup,
  expectRestores,
  filesOf,
  flip,
  linkTo,
  now,
  recorderOf,
  statusOf,
} from "./backups.ts";
import { Written } from "./written.ts";

const written = new Written(11);
/** One range with two bases, which share a pack of rows. */
const folder = join(temporaryFolder(), "backup");
let client: ReturnType<typeof createClient>;
let link: ReturnType<typeof linkTo>;
let ranges: { first: unknown }[];

beforeAll(async () => {
  const { server } = await startFresh();
  client = createClient({ cluster_id: 0n, replica_addresses: [`${server.port}`] });
  link = linkTo(server.port);
  await written.open(client);
  await written.write(client, 1, 8189);
  for (const batches of [42, 5, 37, 1]) {
    await written.write(client, batches, 200);
    await recorderOf(folder, [link], { baseEveryMs: 1 }).recorder.run();
  }
  ranges = [{ first: (await statusOf(folder)).ranges[0].first }];
});
afterAll(async () => {
  client.destroy();
  link.close();
  await cleanUp();
});

const linkWith = (ask: BackupLink["ask"]): BackupLink => ({
  name: "odd",
  trouble: "odd is silent",
  ask,
});

/** Changes the answers of the real replica. */
const altered = (
  change: (topic: Topic, answer: { bytes: Uint8Array; words: Uint32Array }, op: number) => void,
) =>
  linkWith(async (question) => {
    const answer = await link.ask(question);
    if (answer !== null) change(question.topic, answer, question.op ?? 0);
    return answer;
  });

async function sharedPack(copy: string) {
  const { identity, bases } = await readCatalog(copy);
  return join(
    copy,
    packName((await readBase(folderAt(copy), identity, bases[0]!)).packs[0]!.digest),
  );
}

async function following(copy: string, links: BackupLink[], more = {}) {
  const options = { follow: true, intervalMs: 50, scrubBytesPerSecond: 2 ** 30, ...more };
  const { recorder, logged, stop } = recorderOf(copy, links, options);
  const running = recorder.run();
  const reaches = (holds: () => boolean) =>
    Promise.race([
      running,
      until(
        async () => holds(),
        () => logged.join("\n"),
      ),
    ]);
  await reaches(() => recorder.trouble === null);
  return { recorder, logged, reaches, end: () => Promise.all([stop(), running]) };
}

test.each(
  firstInCi<[string, (copy: string) => unknown]>(3, [
    ["a damaged pack that all bases use", async (copy) => flip(await sharedPack(copy))],
    ["a removed pack that all bases use", async (copy) => rmSync(await sharedPack(copy))],
    ["a removed segment", (copy) => rmSync(filesOf(copy, "log").at(-2)!)],
    ["a damaged segment before the latest base", (copy) => flip(filesOf(copy, "log")[1]!)],
    ["a damaged last segment", (copy) => flip(filesOf(copy, "log").at(-1)!)],
    ["a removed backup.json", (copy) => rmSync(join(copy, "backup.json"))],
    [
      "a changed backup.json",
      (copy) => {
        const path = join(copy, "backup.json");
        writeFileSync(path, readFileSync(path, "utf8").replace('"cluster": "0"', '"cluster": "8"'));
      },
    ],
  ]),
)("a single run repairs %s, and every moment is restorable again", async (_, harm) => {
  const copy = copyOfBackup(folder);
  await harm(copy);
  const { recorder, logged } = recorderOf(copy, [link]);
  expect(await recorder.run()).toBe(true);
  expect(recorder.problemsFound).toBeGreaterThan(0);
  expect(logged.join("\n")).toMatch(/trying to repair it.*healthy again$/ms);
  expect(logged.join()).not.toContain("another copy");
  expect(await statusOf(copy, "verify")).toMatchObject({ status: 0, ranges, losses: [] });
});

test("damage that verify has found counts for status, until the file is replaced", async () => {
  const copy = copyOfBackup(folder);
  const pack = await sharedPack(copy);
  flip(pack);
  expect(await statusOf(copy, "verify")).toMatchObject({ status: 1, latest: null });
  expect(await statusOf(copy)).toMatchObject({ status: 1, latest: null });
  flip(pack);
  expect(await statusOf(copy)).toMatchObject({ status: 0, ranges });
});

test("a backup that can restore only an empty ledger names no date", async () => {
  const catalog = await readCatalog(folder);
  const first = { op: 0, time: 0n };
  const { text } = backupView({
    ...catalog,
    ranges: [{ ...catalog.ranges[0]!, first, last: first }],
  });
  expect(text).toMatch(/nothing after the beginning.*\nlatest +the beginning/);
});

test("a backup that has not reached a replica says so, and so does its folder", async () => {
  const fresh = join(temporaryFolder(), "backup");
  const { server } = await startFresh();
  await server.kill();
  const dead = linkTo(server.port);
  await until(
    async () => dead.isUnreachable,
    () => dead.trouble,
  );
  const running = recorderOf(fresh, [dead], { patienceMs: 1 }).recorder.run();
  await expect(running.finally(() => dead.close())).rejects.toThrow(
    /ECONNREFUSED.*; start the replicas/,
  );
  await expect(readCatalog(fresh)).rejects.toThrow("holds no backup yet");
});

test("ops that no replica has any more become a gap, which closes if their file returns", async () => {
  const copy = copyOfBackup(folder);
  const { name, op: last } = (await readCatalog(copy)).segments[0]!;
  rmSync(join(copy, name));
  const forgetful = altered((topic, { words }, op) => {
    if (topic === Topic.log && op <= last) words[backupHeader.word.outcome] = Outcome.gone;
  });
  await recorderOf(copy, [forgetful]).recorder.run();
  expect(await statusOf(copy)).toMatchObject({
    status: 0,
    gaps: 1,
    losses: [expect.stringMatching(/lacks ops/)],
  });
  writeFileSync(join(copy, name), readFileSync(join(folder, name)));
  expect(await statusOf(copy)).toMatchObject({ status: 0, ranges, losses: [] });
});

test.each(
  firstInCi<[string, (copy: string) => unknown]>(1, [
    [
      "its folders are removed",
      (copy) =>
        ["bases", "blocks", "log"].map((name) => rmSync(join(copy, name), { recursive: true })),
    ],
    ["a pack rots", async (copy) => flip(await sharedPack(copy))],
  ]),
)("when %s, a following backup claims nothing until it has a new base", async (_, harm) => {
  const copy = copyOfBackup(folder);
  let isBusy = true;
  const busy = altered((topic, { words }) => {
    if (topic === Topic.hold && isBusy) words[backupHeader.word.outcome] = Outcome.later;
  });
  const { recorder, reaches, end } = await following(copy, [busy]);
  await harm(copy);
  await reaches(() => recorder.failures > 0);
  expect([recorder.restorable, recorder.trouble === null, (await statusOf(copy)).status]).toEqual([
    0n,
    false,
    1,
  ]);
  isBusy = false;
  const time = now();
  await reaches(() => recorder.trouble === null && recorder.restorable >= time);
  await end();
  expect([recorder.failures, (await statusOf(copy)).status]).toEqual([0, 0]);
  await expectRestores(copy, written, time);
});

test("a backup goes on, and ends, while its preferred replica never answers again", async () => {
  let isFrozen = false;
  const frozen = linkWith((question) => (isFrozen ? new Promise(() => {}) : link.ask(question)));
  const copy = copyOfBackup(folder);
  const { recorder, reaches, end } = await following(copy, [frozen, link]);
  isFrozen = true;
  await written.write(client, 1);
  await reaches(() => recorder.restorable >= written.batches.at(-1)!.time);
  await end();
  expect(
    await recorderOf(temporaryFolder(), [frozen, link], { intervalMs: 50 }).recorder.run(),
  ).toBe(true);
});

test("a replica whose journal hangs is passed over", async () => {
  const hanging = linkWith((question) =>
    link.ask(question.topic === Topic.log ? { ...question, op: 2 ** 40 } : question),
  );
  await written.write(client, 1);
  const { recorder } = recorderOf(copyOfBackup(folder), [hanging, link]);
  await recorder.run();
  expect(recorder.restorable).toBeGreaterThanOrEqual(written.batches.at(-1)!.time);
});

test("a following backup reports a removed base, and the loss of its primary", async () => {
  let isCutOff = false;
  const cutOff = altered((topic, { words }) => {
    if (topic === Topic.state && isCutOff)
      words.fill(0, stateBody.word.time, stateBody.word.time + 2);
  });
  const copy = copyOfBackup(folder);
  const { recorder, logged, reaches, end } = await following(copy, [cutOff], { patienceMs: 500 });
  rmSync(filesOf(copy, "bases")[0]!);
  isCutOff = true;
  await reaches(() => /has removed the base/.test(logged.join()));
  await reaches(() => /no primary/.test(recorder.trouble ?? ""));
  await end();
  expect(recorder.problemsFound).toBeGreaterThan(0);
});

test("a cluster whose files were created again is another ledger, unless they are replacements", async () => {
  const cluster = (fileId: number, isFirstFile: number) =>
    [0, 1].map((replica) =>
      altered((topic, { bytes, words }) => {
        if (topic !== Topic.state) return;
        bytes[frame.at.replica] = replica;
        words[stateBody.word.replicaCount] = 3;
        words[stateBody.word.fileId] = fileId + replica;
        words[stateBody.word.isFirstFile] = isFirstFile;
      }),
    );
  const into = temporaryFolder();
  await recorderOf(into, cluster(10, 1)).recorder.run();
  await expect(recorderOf(into, cluster(20, 1)).recorder.run()).rejects.toThrow(
    /it is another ledger/,
  );
  expect(await recorderOf(into, cluster(30, 0)).recorder.run()).toBe(true);
});

function runWith(path: string, files: Partial<Files>) {
  const host = { ...systemHost, files: { ...systemHost.files, ...files } };
  return recorderOf(path, [link], { folder: folderAt(path, host) }).recorder.run();
}

test("a run as another user than the folder's is refused, and leaves nothing", async () => {
  const copy = copyOfBackup(folder);
  const before = readdirSync(copy, { recursive: true });
  const stat: Files["stat"] = (path) => Object.assign(systemHost.files.stat(path)!, { uid: 4321 });
  await expect(runWith(copy, { stat })).rejects.toThrow(/backup of user 4321.*sudo -u '#4321'/);
  expect(readdirSync(copy, { recursive: true })).toEqual(before);
});

test("a share need not sync folders, and one that cannot rename is named as the cause", async () => {
  const failing = (code: string, syscall: string) => () =>
    Promise.reject(Object.assign(new Error(code), { code, syscall }));
  expect(await runWith(temporaryFolder(), { syncFolder: failing("EINVAL", "fsync") })).toBe(true);
  await expect(runWith(temporaryFolder(), { syncFolder: failing("EIO", "fsync") })).rejects.toThrow(
    /EIO/,
  );
  await expect(runWith(temporaryFolder(), { rename: failing("ENOSYS", "rename") })).rejects.toThrow(
    /does not support 'rename', so use a local disk/,
  );
});

test("an old base is mended with its own blocks where the new one has reused their addresses", async () => {
  await written.write(client, 80, 200);
  const copy = copyOfBackup(folder);
  rmSync(await sharedPack(copy));
  // A further block of rows makes the new pack differ from the lost one.
  await written.write(client, 1, 8189);
  await written.write(client, 42);
  await recorderOf(copy, [link]).recorder.run();
  expect(await statusOf(copy, "verify")).toMatchObject({ status: 0, ranges, losses: [] });
});
