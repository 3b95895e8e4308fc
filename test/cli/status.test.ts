import { spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { statusText } from "../../src/cli/status/status-text.ts";
import { leaderOf, type ReplicaAnswer } from "../../src/tools/status/cluster-status.ts";
import { type ClusterStatus, judge } from "../../src/tools/status/judge.ts";
import { beginHeader, sealHeader } from "../../src/wire/build.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { type StatusReport, writeStatusAnswer } from "../../src/wire/status-message.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { ClusterProcesses, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, killAtCleanUp, mainScript, ServerProcess } from "../support/processes/server.ts";
import { frameOf } from "../wire/bytes.ts";

afterAll(cleanUp);

const levels = { level: 8, levelMin: 1, supported: 8, max: 8 };

/** Each replica's view, by the indexes of their addresses; null: it does not answer. */
function answers(...views: (number | null)[]): ReplicaAnswer[] {
  return views.map((view, replica) => ({
    address: `10.0.0.${replica}:3001`,
    answer:
      view === null
        ? null
        : { replica, view, release: 0x1109, replicaCount: views.length, levels, latencyMs: 1 },
    trouble: view === null ? `10.0.0.${replica}:3001 closed the connection without replying` : "",
  }));
}

test("the primary of the newest view leads when it is there and enough have its log", () => {
  expect(leaderOf(answers(4, 4, 4))).toEqual({ replica: 1, view: 4 });
  expect(leaderOf(answers(4, 4, null))).toEqual({ replica: 1, view: 4 });
  expect(leaderOf(answers(3, 4, 4))).toEqual({ replica: 1, view: 4 });
  expect(leaderOf(answers(4, null, 4))).toBe(null);
  expect(leaderOf(answers(null, 4, null))).toBe(null);
  expect(leaderOf(answers(3, 4, null))).toBe(null);
  expect(leaderOf(answers(null, null, null))).toBe(null);
  expect(leaderOf(answers(7))).toEqual({ replica: 0, view: 7 });
});

function clusterView(replies: readonly ReplicaAnswer[]) {
  const status = judge(replies);
  return { ...status, text: statusText(status, replies) };
}

/** A working cluster of three in view 1, with these changes to each replica's report. */
function reporting(...changes: Partial<StatusReport>[]): ReplicaAnswer[] {
  const position = {
    replicaCount: 3,
    view: 1,
    op: 90,
    commit: 90,
    lag: 0,
    checkpoint: 80,
    level: 8,
    version: "0.6.0",
    addon: true,
  };
  return answers(1, 1, 1).map((one, replica) => {
    const role = replica === 1 ? "primary" : "follower";
    const reaches = [0, 1, 2].filter((peer) => peer !== replica);
    const report = { ...position, replica, role, condition: "ready", reaches } as const;
    return { ...one, report: { ...report, ...changes[replica] } };
  });
}

test("a raise that waits gets a line for each cause, from the primary or else from a follower", () => {
  const waitsFor = [
    { replica: 0, cause: "backup" },
    { replica: 1, cause: "level_max" },
    { replica: 3, cause: "backup" },
  ] as const;
  const raise = { level: 9, waitsFor };
  const other = { level: 10, waitsFor: waitsFor.slice(1) };
  const { text, healthy } = clusterView(reporting({ raise: other }, { raise }));
  expect(healthy).toBe(true);
  expect(text).toContain(
    "format level 9 waits for replicas 0 and 3 (a backup of an earlier release",
  );
  expect(text).toContain("format level 9 waits for replica 1 (--level-max)\n");
  expect(judge(reporting({ raise: other })).raise).toEqual(other);
  // A follower that lags has not seen the raise yet.
  expect(judge(reporting({ raise }, { level: 9 })).raise).toBe(null);
});

test("a refused file is named once, and its remedy depends on whether the replica is ready", () => {
  const refusedFiles = [{ replica: 2, cause: "old_copy" }] as const;
  const replies = reporting({ refusedFiles }, { refusedFiles });
  const linesOf = (some: ReplicaAnswer[]) =>
    clusterView(some)
      .text.replaceAll("\n  ", " ")
      .match(/^replica 2: .*/gm);
  expect(linesOf(replies)).toEqual([expect.stringMatching(/an old copy or a clone; .* only stop/)]);
  expect(linesOf(replies.with(2, answers(1, 1, null)[2]!))).toEqual([
    expect.stringMatching(/an old copy or a clone; .*'pacioli recover'.*'pacioli restore'/),
  ]);
});

test("the table has each replica's facts, and sentences follow it", () => {
  const isolated = { op: 70, commit: 70, condition: "no_primary", reaches: [2] } as const;
  const { text, healthy } = clusterView(reporting(isolated, { op: 91, reaches: [2] }));
  expect(healthy).toBe(true);
  expect(text.split("\n")).toEqual([
    "replica  address        role      view  op  lag  level  health      reaches  answered in",
    "      0  10.0.0.0:3001  follower     1  70   20      8  no_primary        2      1.00 ms",
    "      1  10.0.0.1:3001  primary      1  91    0      8  ready             2      1.00 ms",
    "      2  10.0.0.2:3001  follower     1  90    0      8  ready          0, 1      1.00 ms",
    "client protocol 0.17.9, level max 8, supports 1 to 8",
    "each replica: version 0.6.0",
    "10.0.0.0:3001: hears no primary that can commit",
    "10.0.0.0:3001: does not reach replica 1, although this command does; that is normal just after a",
    "  start, but if it lasts, check the network between them, and the --addresses of both",
    "10.0.0.1:3001: does not reach replica 0, although this command does; that is normal just after a",
    "  start, but if it lasts, check the network between them, and the --addresses of both",
    "replica 1 was elected last; 3 of 3 replicas answer",
    "",
  ]);
});

test.each([
  [7999, 10_000, 79, undefined],
  [8000, 10_000, 1, "8,000 of 10,000 books, and their charts take 1 % of their limit; keep"],
  [5, 10_000, 80, "5 of 10,000 books, and their charts take 80 % of their limit; keep"],
  [800, 1000, 1, "800 of 1,000 books, and their charts take 1 % of their limit; raise"],
])("the warning for %i of %i books with charts at %i percent", (count, max, chartsBytes, note) => {
  const books = { count, max, chartsBytes, chartsBytesMax: 100 };
  const { text } = clusterView(reporting({}, { books }, { books }));
  expect(/the ledger has (.*; \w+)/.exec(text)?.[1]).toBe(note);
});

test("replicas without the addon are named in one sentence", () => {
  const { text } = clusterView(reporting({ addon: false }, { addon: true }, { addon: false }));
  expect(text).toMatch(/^10.0.0.0:3001, 10.0.0.2:3001: has no native addon, so writes take/m);
});

test("a cluster needs a primary that is ready; a replica alone needs only to be ready itself", () => {
  const cutOff = clusterView(reporting({}, { condition: "no_quorum" }));
  expect(cutOff.healthy).toBe(false);
  expect(cutOff.text).toContain("replica 1 was elected last, but is not ready; 3 of 3");
  const alone = (change: Partial<StatusReport>) => judge(reporting(change).slice(0, 1)).healthy;
  const changes = [{}, { condition: "behind" }, { condition: null }] as const;
  expect(changes.map(alone)).toEqual([true, false, false]);
  // Every condition that a later release adds is a reason not to be ready.
  expect(judge(reporting({}, { condition: null })).healthy).toBe(false);
  // The primary's own word is not enough when the others were asked and are gone.
  expect(judge(answers(null, 1, null).with(1, reporting()[1]!)).healthy).toBe(false);
});

test("a follower without room is said to be full itself", () => {
  const [follower, primary] = judge(
    reporting({ condition: "disk_full" }, { condition: "disk_full" }),
  ).replicas;
  expect(follower!.reason).toBe("has a full disk; free some space there");
  expect(primary!.reason).toContain("or those of its followers");
});

test("a primary that has dropped the question about its health is not counted as ready", () => {
  const { text, healthy, replicas } = clusterView(answers(1, 1, null));
  expect(healthy).toBe(false);
  expect(replicas.map(({ role, health }) => [role, health])).toEqual([
    [null, "unknown"],
    [null, "unknown"],
    [null, "unreachable"],
  ]);
  expect(text).toContain("10.0.0.2:3001: closed the connection without replying\n");
  expect(text).toContain("replica 1 was elected last, but is not ready; 2 of 3 replicas answer\n");
});

test("addresses in the wrong order are named", () => {
  const [first, second, third] = reporting();
  expect(clusterView([second!, first!, third!]).text).toContain(
    "is replica 1: --addresses is in the wrong order",
  );
});

/** TigerBeetle echoes the timestamp of the ping, which is 0 here. */
function plainPong(): Uint8Array {
  const { bytes, words } = frameOf(256);
  beginHeader(bytes, words, 0, Command.pongClient, new Uint32Array(4), 0);
  words[frame.word.release] = 0x1109;
  sealHeader(bytes, words, 0);
  return bytes;
}

function answerOfVersion(version: string): Uint8Array {
  const message = frameOf(256);
  const report = {
    ...reporting()[0]!.report!,
    role: "standby",
    condition: "ready",
    version,
  } as const;
  writeStatusAnswer(message, new Uint32Array(4), report);
  return message.bytes;
}

test.each([
  ["a pong without levels", plainPong()],
  ["the status of 0.5.0", answerOfVersion("0.5.0")],
])("a server that sends %s gets one line, and is not healthy", async (_, reply) => {
  const server = createServer((socket) => {
    socket.on("error", () => {}).once("data", () => socket.write(reply));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const { status, stdout } = await pacioliHere(["status", `--addresses=${address}`]);
  expect(stdout.replaceAll("\n  ", " ").split("\n").slice(-3)).toEqual([
    `${address}: runs Pacioli 0.5.0 or earlier, or TigerBeetle; use that program's own tools, or upgrade it`,
    "no replica of a supported release answers, so the cluster's state is unknown",
    "",
  ]);
  expect(stdout).toMatch(/ unsupported$/m);
  expect(status).toBe(1);
});

test("a refusal is shown whole, once and below the table, and a system error by its code", () => {
  const shown = (trouble: (address: string) => string, refused: boolean): string => {
    const failed = answers(null, null, null);
    return clusterView(failed.map((one) => ({ ...one, trouble: trouble(one.address), refused })))
      .text;
  };
  const refusal = "refused this client: the certificate 'EXPORTS' is not in the access file";
  expect(
    shown((address) => `${address} ${refusal}`, true)
      .split("\n")
      .slice(3),
  ).toEqual([
    expect.stringMatching(/ refused$/),
    `each replica: ${refusal}`,
    "the connection was refused, so the cluster's state is unknown",
    "",
  ]);
  const long = shown((address) => `${address} ${refusal.repeat(5)}`, true);
  expect(long.split("\n").filter((line) => line.length > 100)).toEqual([]);
  const noTls = shown(
    (address) => `${address} requires TLS, but this client has no TLS settings`,
    true,
  );
  expect(noTls).toContain("requires TLS; give --tls-ca");
  const failure = (address: string) => `the connection to ${address} failed: connect ECONNREFUSED`;
  expect(shown(failure, false)).toContain(": no connection (ECONNREFUSED)\n");
});

test("each replica shows its level, the highest that it raises to, and those that it supports", () => {
  const ranges = [
    { level: 8, levelMin: 1, supported: 8, max: 8 },
    { level: 8, levelMin: 1, supported: 9, max: 8 },
    { level: 8, levelMin: 1, supported: 9, max: 9 },
    // The option does not take a level back.
    { level: 9, levelMin: 1, supported: 9, max: 8 },
  ];
  const { text, replicas } = clusterView(
    answers(0, 0, 0, 0).map((one, at) => ({
      ...one,
      answer: { ...one.answer!, levels: ranges[at]! },
    })),
  );
  expect(text.split("\n").slice(5, 8)).toEqual([
    "10.0.0.0:3001: client protocol 0.17.9, level max 8, supports 1 to 8",
    "10.0.0.1:3001: client protocol 0.17.9, level max 8, supports 1 to 9",
    "10.0.0.2:3001, 10.0.0.3:3001: client protocol 0.17.9, level max 9, supports 1 to 9",
  ]);
  expect(replicas.map(({ level }) => level)).toEqual([8, 8, 8, 9]);
  const shown = replicas.map(({ answer }) => answer!.levels);
  expect(shown).toEqual([...ranges.slice(0, 3), { ...ranges[3], max: 9 }]);
});

/** What replicas of a cluster of `replicaCount` answer when only some of them are asked. */
function someOf(replicaCount: number, view: number, ...replicas: number[]): ReplicaAnswer[] {
  return replicas.map((replica) => ({
    address: `10.0.0.${replica}:3001`,
    answer: { replica, view, release: 0x1109, replicaCount, levels, latencyMs: 1 },
    trouble: "",
  }));
}

test("nobody is called primary who is not, when only some replicas are asked", () => {
  // Of replica 0 alone: a follower in view 1, the leader in view 3, and a cluster of one in any view.
  expect(leaderOf(someOf(3, 1, 0))).toBe(null);
  expect(leaderOf(someOf(3, 3, 0))).toBe(null);
  expect(leaderOf(someOf(1, 5, 0))).toEqual({ replica: 0, view: 5 });
  // Two of three are enough when the leader is one of them.
  expect(leaderOf(someOf(3, 2, 0, 1))).toBe(null);
  expect(leaderOf(someOf(3, 1, 0, 1))).toEqual({ replica: 1, view: 1 });
  expect(leaderOf(someOf(3, 1, 1, 1))).toBe(null);

  const { text, healthy } = clusterView(someOf(3, 1, 2));
  expect(healthy).toBe(false);
  expect(text).toMatch(/^ +2 +10\.0\.0\.2:3001 +1 +8 +unknown /m);
  expect(text).toContain(
    "1 of 3 replicas was asked; give every replica's address with --addresses",
  );
  const seen = clusterView(reporting().slice(1).reverse());
  expect(seen.healthy).toBe(true);
  expect(seen.text).toMatch(/^ +2 .* follower .*\n +1 .* primary /m);
  expect(seen.text).toContain("replica 1 was elected last; 2 of 3 replicas were");
});

test("a cluster with a replica of the last release tells its state, until too few are left", async () => {
  const cluster = await ClusterProcesses.format(3);
  const { addresses, ports } = cluster;
  const old = ServerProcess.start(cluster.files[2]!, {
    addresses,
    main: releasedMain(lastRelease),
  });
  await Promise.all([cluster.startReplica(0), cluster.startReplica(1), old]);
  let last = { status: null as number | null, stdout: "" };
  /** Asks until the exit code and the replicas' health are these. */
  async function untilShown(list: string, code: number, ...health: string[]) {
    const shown = () => JSON.parse(last.stdout) as ClusterStatus;
    await until(
      async () => {
        last = await pacioliHere(["status", "--json", `--addresses=${list}`]);
        const now = shown().replicas.map((replica) => replica.health);
        return last.status === code && now.join() === health.join();
      },
      () => `${last.stdout}${cluster.logs}`,
    );
    return shown();
  }
  const { leader, replicas } = await untilShown(addresses, 0, "ready", "ready", "ready");
  expect(replicas[leader!.replica]!.role).toBe("primary");
  expect(replicas[2]).toMatchObject({
    replica: 2,
    version: "0.6.0",
    answer: { replica: 2 },
    trouble: "",
  });
  await untilShown(`${ports[0]}`, 0, "ready");
  await untilShown(`${ports[1]}`, 0, "ready");

  // It ends when its reader does, as in `status --watch | head`.
  const args = [mainScript, "status", "--watch", "--json", `--addresses=${addresses}`];
  const watcher = spawn(process.execPath, args);
  killAtCleanUp(watcher);
  let lines = "";
  watcher.stdout.on("data", (chunk) => {
    lines += chunk;
  });
  const exit = once(watcher, "exit");
  await until(
    () => lines.includes('"reaches":[1,2]'),
    () => lines,
    watcher,
  );
  await cluster.kill(1);
  await until(
    () => lines.includes("no connection (ECONNREFUSED)"),
    () => lines,
    watcher,
  );
  expect(JSON.parse(lines.split("\n")[0]!)).toMatchObject({ time: expect.any(String) });
  watcher.stdout.destroy();

  const two = await untilShown(addresses, 0, "ready", "unreachable", "ready");
  expect(two.replicas[0]!.reaches).toEqual([2]);
  await (await old).kill();
  await untilShown(`${ports[0]}`, 1, "no_quorum");
  const { stdout, status } = await pacioliHere(["status", `--addresses=${addresses}`]);
  expect(status).toBe(1);
  expect(stdout).toMatch(/^no primary answers; 1 of 3 replicas answer$/m);
  expect(await exit).toEqual([0, null]);
  await cluster.stop();
});
