/** Log codes tell the causes of a failover apart, as docs/operating/troubleshooting.md says. */
import { expect, test } from "vitest";
import { Command } from "../../src/wire/header.ts";
import { TestClient } from "../replica/test-client.ts";
import { Cluster, fromClient, type Node } from "./cluster.ts";

/** Three replicas in step, with empty logs. */
function start() {
  const cluster = new Cluster(3);
  cluster.askTimes(3);
  expect(cluster.until(() => cluster.level([0, 1, 2]))).toBe(true);
  for (const { notes, problems } of cluster.nodes) notes.length = problems.length = 0;
  const primary = cluster.primary!;
  const followers = cluster.nodes.filter((node) => node !== primary);
  const { view } = primary.replica;

  /** Each follower names the cause before it leaves the view, and nothing else. */
  function expectFailover(code: string): void {
    const indexes = followers.map(({ index }) => index);
    const isOver = () => cluster.level(indexes) && cluster.primary!.replica.view > view;
    expect(cluster.until(isOver)).toBe(true);
    const text = expect.stringContaining(`the primary, replica ${primary.index},`);
    for (const { notes, problems } of followers) {
      expect(problems).toEqual([{ code, text }]);
      expect(notes.slice(0, 2)).toEqual([
        problems[0]!.text,
        expect.stringContaining(`changing from view ${view} `),
      ]);
    }
  }
  return { cluster, primary, followers, expectFailover };
}

const codesOf = ({ problems }: Node) => problems.map(({ code }) => code);

test("a killed primary is disconnected", () => {
  const { primary, followers, expectFailover } = start();
  primary.stop();
  for (const { replica } of followers) replica.onPeerLost(primary.index);
  expectFailover("primary_disconnected");
});

test("a primary whose links are cut is silent, and gives up for lack of a quorum", () => {
  const { cluster, primary, followers, expectFailover } = start();
  for (const { index } of followers) cluster.cutBetween(primary.index, index);
  primary.receive(new TestClient(2).register(), fromClient);
  expectFailover("primary_silent");
  cluster.until(() => primary.problems.length > 1);
  expect(primary.problems).toEqual([
    { code: "primary_cut_off", text: expect.stringContaining("too few followers answer") },
    { code: "primary_stalled", text: expect.stringContaining("lacks a quorum") },
  ]);
});

test("a primary whose disk stalls gives way, and its followers say so", () => {
  const { cluster, primary, followers } = start();
  primary.io.step = () => false;
  cluster.askTimes(40);
  expect(primary.problems).toEqual([
    { code: "replica_slow", text: expect.stringContaining("has a slow disk") },
    { code: "primary_gave_way", text: expect.stringContaining("its disk is much slower") },
  ]);
  for (const { notes, problems } of followers) {
    expect(notes.join("\n")).toContain(`because replica ${primary.index} hands over`);
    expect(problems).toEqual([]);
  }
});

test("without reports from its followers it gives up instead, and they say so", () => {
  const { cluster, primary, followers } = start();
  const { view } = primary.replica;
  cluster.lost.add(Command.fitness);
  primary.io.step = () => false;
  // The followers are a quorum, so it goes on until its journal takes no more.
  cluster.askTimes(40);
  expect(cluster.primary!.replica.view).toBeGreaterThan(view);
  expect(primary.problems).toEqual([
    { code: "replica_slow", text: expect.stringContaining("has a slow disk") },
    { code: "primary_stalled", text: expect.stringContaining("its own storage") },
  ]);
  expect(primary.notes.join("\n")).toMatch(/giving up.*changing from view/s);
  expect(followers.flatMap(codesOf)).toContain("primary_silent");
  expect(followers.flatMap(codesOf)).not.toContain("primary_disconnected");
  expect(followers.flatMap(({ notes }) => notes).join("\n")).toContain("which has given up");
});

test.each(["the primary, which then came back", "the other follower"])(
  "a silent primary is not called disconnected after a lost connection to %s",
  (lost) => {
    const { cluster, primary, followers, expectFailover } = start();
    for (const [at, { replica }] of followers.entries()) {
      replica.onPeerLost(lost === "the other follower" ? followers[1 - at]!.index : primary.index);
    }
    if (lost !== "the other follower") cluster.until(() => false, 1);
    primary.stop();
    expectFailover("primary_silent");
  },
);
