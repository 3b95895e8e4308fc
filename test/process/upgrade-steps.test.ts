// @module-tag nightly
/**
 * Upgrades from the last release under load: three replicas, a following backup, a gateway, a feed to stdout and one to
 * PostgreSQL. The steps replace the gateway and the feeds after the raise, so the old ones also work at the new level.
 * The operator forgets a second backup, for which the raise must wait.
 */
import { existsSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { levelLatest } from "../../src/core/format-level.ts";
import { filesOf, statusOf } from "../backup/backups.ts";
import { chart } from "../books/shop.ts";
import { allEvents, newPath, succeeds } from "../feeds/harness.ts";
import { Postgres } from "../feeds/services.ts";
import { releasedLibrary } from "../releases/modules.ts";
import { lastRelease as release, releasedLevel, releasedMain } from "../releases/released.ts";
import { ClusterProcesses, freePorts } from "../support/processes/cluster.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, mainScript } from "../support/processes/server.ts";
import { expectGuardBinds, Load, postOverHttp } from "./upgrade-load.ts";
import {
  connect,
  entriesOf,
  run,
  Service,
  untilCurrent,
  untilReady,
  withRestored,
} from "./upgrade-services.ts";

afterAll(cleanUp);

const oldMain = releasedMain(release);

const service = (args: readonly string[]) => new Service(oldMain, (main) => run(main, ...args));

test("a cluster of the last release upgrades while it serves, with a gateway, feeds and a backup", async () => {
  const postgres = await Postgres.create();
  onTestFinished(() => postgres.kill());
  const database = await postgres.connect();
  const sql = async (text: string) => (await database.query({ text, rowMode: "array" })).rows;
  await sql("set search_path = pacioli");

  // These journals are tiny. With the option, a restarted replica keeps its ops however late the backup reconnects.
  const cluster = await ClusterProcesses.start(3, {
    release: { name: release, main: oldMain },
    args: ["--backup-spool=64MiB"],
  });
  const { ports } = cluster;
  await untilLevel(ports, releasedLevel[release]);
  const old = await connect(ports, releasedLibrary(release));
  await old.books.define(chart);
  const { client, books } = await connect(ports);

  const at = `--addresses=${cluster.addresses}`;
  // The steps replace the command late, so the old one asks.
  const untilAllReady = () => untilReady(() => run(oldMain, "status", "--json", at));
  const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
  const [folder, forgottenFolder] = [newPath(), newPath()];
  const follow = ["backup", at, "--follow", "--interval=200ms"];
  // Frequent bases also shorten the wait until files are joined.
  const backup = service([...follow, "--base-every=10s", folder]);
  const forgotten = service([...follow, forgottenFolder]);
  const gateway = service(["gateway", at, `--listen=${listen}`]);
  const feed = service(["feed", at, "--to=stdout", `--cursor-file=${newPath()}`]);
  const sqlFeed = service(["feed", at, `--to=${postgres.url()}`]);
  for (const { child } of [backup, forgotten]) await child.says("is complete");
  await gateway.child.says(listen);
  await sqlFeed.child.says("delivering to");

  const routes = { http: postOverHttp(`http://${listen}`), old: old.books.post, new: books.post };
  const load = new Load({ ...routes });

  async function untilCopied(): Promise<void> {
    const events = await allEvents(client);
    await untilCurrent(backup, folder);
    await feed.child.says(`"${events.at(-1)!.id}"`);
    const lastRecord = events.findLastIndex(({ type }) => type === "record") + 1;
    await sqlFeed.child.until(
      async () => (await sql("select max(seq)::int from records"))[0]![0] >= lastRecord,
    );
  }
  async function untilAllWork(): Promise<void> {
    await load.untilMore();
    for (const post of Object.values(routes)) await expectGuardBinds(post);
    await untilCopied();
  }

  // Step 1: the backup is current.
  await untilAllWork();
  await succeeds(run(oldMain, "backup", "status", folder));
  const expectRetries = load.retries();

  // Step 2: the backup. It gets enough files of the last release to join some.
  await backup.child.until(() => filesOf(folder, "log").length >= 10);
  const oldFiles = filesOf(folder, "log");
  await backup.restart();
  await untilAllWork();

  // Step 3: one replica at a time, and the primary last.
  async function upgradeReplica(replica: number): Promise<void> {
    await untilCurrent(forgotten, forgottenFolder);
    await cluster.end(replica, "stop");
    await load.untilMore();
    await cluster.startReplica(replica, cluster.addresses, { main: mainScript });
    await untilAllReady();
    await untilAllWork();
  }
  const primary = await untilAllReady();
  for (const replica of ports.keys()) if (replica !== primary) await upgradeReplica(replica);
  const keysMin = load.keys;
  await load.untilMore();
  const beforeRaise = new Date().toISOString();
  await load.untilMore();
  const keysMax = load.keys;
  await upgradeReplica(primary);
  await cluster.untilLog(await untilAllReady(), /a backup of an earlier release is connected/);
  await untilCurrent(forgotten, forgottenFolder);
  await forgotten.restart();
  await untilLevel(ports, levelLatest.number);

  await expectRetries(Object.values(routes));
  await untilAllWork();

  // Step 4: the gateway, the feeds and the application.
  for (const each of [gateway, feed, sqlFeed]) {
    await each.restart();
    await untilAllWork();
  }
  load.callers["old"] = (await connect(ports)).books.post;

  await expectRetries(Object.values(routes));
  await load.stop();
  await load.expectBalances(books, load.keys);
  const entries = await entriesOf(books);
  expect(entries.map(({ key }) => key).sort()).toEqual(load.keys.sort());

  await untilCopied();
  await untilCurrent(forgotten, forgottenFolder);
  // Only joining removes files here.
  await backup.child.until(() => !oldFiles.every((file) => existsSync(file)));
  for (const each of [backup, forgotten, gateway, feed, sqlFeed]) await each.stop();

  // Each feed has every event once, and in order.
  const events = await allEvents(client);
  const printed = feed.old.stdout + feed.child.stdout;
  expect(printed).toBe(await succeeds(run(mainScript, "feed", at, "--to=stdout", "--once")));
  expect(printed.trim().split("\n")).toHaveLength(events.length);
  expect(
    await sql(`select seq::int, 'account', timestamp from accounts
      union all select seq::int, 'transfer', timestamp from transfers
      union all select seq::int, 'expiry', timestamp from expiries
      union all select seq::int, 'record', timestamp from records order by 1`),
  ).toEqual(events.map(({ type, timestamp }, index) => [index + 1, type, `${timestamp}`]));
  expect(await sql("select key, state from entry_details order by seq")).toEqual(
    entries.map(({ key, entry }) => [key, entry.hold ? "expired" : "posted"]),
  );
  await cluster.stop();

  // The forgotten backup has no later base, so its restore replays the whole upgrade.
  for (const each of [folder, forgottenFolder]) {
    expect(await statusOf(each)).toMatchObject({ status: 0, gaps: 0, losses: [] });
    await succeeds(run(mainScript, "backup", "verify", each));
    await withRestored([`--from=${each}`], mainScript, async (restored) => {
      await expectRetries([restored.post]);
      expect(await entriesOf(restored)).toEqual(entries);
      await load.expectBalances(restored, load.keys);
    });
  }

  // The way back: the last release serves a moment before the raise.
  await withRestored([`--from=${folder}`, `--until=${beforeRaise}`], oldMain, async (restored) => {
    const kept = await entriesOf(restored);
    const keys = kept.map(({ key }) => key);
    expect(kept).toEqual(entries.slice(0, kept.length));
    expect(keys).toEqual(expect.arrayContaining(keysMin));
    expect(keysMax).toEqual(expect.arrayContaining(keys));
    await load.expectBalances(restored, keys);
  });
});
