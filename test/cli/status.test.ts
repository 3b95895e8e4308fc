import { afterAll, expect, test } from "vitest";
import { clusterView, leaderOf, type ReplicaAnswer } from "../../src/cli/cluster-status.ts";
import { ClusterProcesses, until } from "../process/cluster.ts";
import { cleanUp, pacioli } from "../process/server.ts";

afterAll(cleanUp);

const levels = { level: 2, levelMin: 1, supported: 2, max: 2 };

/** Each replica's view, by the indexes of their addresses; null: it does not answer. */
function answers(...views: (number | null)[]): ReplicaAnswer[] {
  return views.map((view, replica) => ({
    address: `10.0.0.${replica}:3001`,
    answer: view === null ? null : { replica, view, release: 0x1109, levels, latencyMs: 1 },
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

test("each replica has a line that says what it does", () => {
  const { text, enough } = clusterView(answers(3, 8, 8, null, 8));
  expect(enough).toBe(false);
  expect(text).toContain("no primary answers; 4 of 5 replicas answer");
  const led = clusterView(answers(3, 6, 6, null, 6));
  expect(led.enough).toBe(true);
  const states = led.text.split("\n").map((line) => line.replace(/^ +\d {2}\S+ +/, ""));
  expect(states.slice(1)).toEqual([
    expect.stringMatching(/^behind +3 /),
    expect.stringMatching(/^primary +6 /),
    expect.stringMatching(/^follows +6 /),
    "closed the connection without replying",
    expect.stringMatching(/^follows +6 /),
    "replica 1 was elected last; 4 of 5 replicas answer",
    "",
  ]);
  const swapped = answers(1, 1, 1);
  const [first, second, third] = swapped as [ReplicaAnswer, ReplicaAnswer, ReplicaAnswer];
  expect(clusterView([second, first, third]).text).toContain(
    "is replica 1: --addresses is in the wrong order",
  );
});

test("a refusal is shown whole, and a system error by its code", () => {
  const address = "10.0.0.0:3001";
  const shown = (trouble: string): string => clusterView([{ address, answer: null, trouble }]).text;
  const refusal = "refused this client: the certificate 'EXPORTS' is not in the access file";
  expect(shown(`${address} ${refusal}`)).toContain(`  ${refusal}\n`);
  const failure = `the connection to ${address} failed: connect ECONNREFUSED ${address}`;
  expect(shown(failure)).toContain("  no connection (ECONNREFUSED)\n");
});

test("each replica shows its level, the highest that it raises to, and those that it supports", () => {
  const ranges = [
    { level: 1, levelMin: 1, supported: 1, max: 1 },
    { level: 1, levelMin: 1, supported: 2, max: 1 },
    { level: 1, levelMin: 1, supported: 2, max: 2 },
    // The option does not take a level back.
    { level: 2, levelMin: 1, supported: 2, max: 1 },
  ];
  const { text, json } = clusterView(
    answers(0, 0, 0, 0).map((one, at) => ({
      ...one,
      answer: { ...one.answer!, levels: ranges[at]! },
    })),
  );
  const cells = text.split("\n").map((line) => line.split(/ {2,}/).slice(-3));
  expect(cells.slice(0, 5)).toEqual([
    ["level", "level max", "supports"],
    ["1", "1", "1"],
    ["1", "1", "1 to 2"],
    ["1", "2", "1 to 2"],
    ["2", "2", "1 to 2"],
  ]);
  expect(JSON.parse(json)).toMatchObject({
    replicas: ranges.map((range) => ({ answer: { levels: range } })),
  });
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
  // An older server does not tell how many there are.
  expect(leaderOf(someOf(0, 2, 2))).toBe(null);
  expect(clusterView(someOf(0, 2, 2)).text).toContain("1 of at least 3 replicas was asked");

  const { text, enough } = clusterView(someOf(3, 1, 2));
  expect(enough).toBe(false);
  expect(text).toMatch(/^ +2 +10\.0\.0\.2:3001 +answers +1 /m);
  expect(text).toContain(
    "1 of 3 replicas was asked; give every replica's address with --addresses",
  );
  const seen = clusterView(someOf(3, 1, 2, 1));
  expect(seen.enough).toBe(true);
  expect(seen.text).toMatch(/^ +2 .* follows .*\n +1 .* primary /m);
  expect(seen.text).toContain("replica 1 was elected last; 2 of 3 replicas were");
});

test("a cluster tells who leads, until too few are left", async () => {
  const cluster = await ClusterProcesses.start(3);
  const ask = () => pacioli(["status", `--addresses=${cluster.addresses}`]);
  await until(
    () => ask().status === 0,
    () => cluster.logs,
  );
  expect(ask().stdout).toMatch(/^replica \d was elected last; 3 of 3 replicas answer$/m);
  for (const address of cluster.addresses.split(",")) {
    const alone = pacioli(["status", `--addresses=${address}`]);
    expect(alone.status).toBe(1);
    expect(alone.stdout).toContain("1 of 3 replicas was asked");
    expect(alone.stdout).not.toContain("primary");
  }
  await cluster.kill(0);
  await until(
    () => ask().status === 0,
    () => cluster.logs,
  );
  expect(ask().stdout).toMatch(/^ +0 +\S+ +no connection \(ECONNREFUSED\)$/m);
  await cluster.kill(1);
  const { stdout, status } = ask();
  expect(status).toBe(1);
  expect(stdout).toMatch(/^no primary answers; 1 of 3 replicas answer$/m);
  await cluster.stop();
});
