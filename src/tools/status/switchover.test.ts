// @module-tag quick
import { expect, test } from "vitest";
import type { HandoverRequest, StatusReport } from "../../wire/status-message.ts";
import type { ReplicaAnswer } from "./cluster-status.ts";
import { switchOver } from "./switchover.ts";

const addresses = [0, 1, 2].map((port) => ({ host: "replica", port }));
const levels = { level: 8, levelMin: 1, supported: 8, max: 8 };
const patience = { beginMs: 20, endMs: 20, retryMs: 1 };

function answerOf(replica: number, view: number, more: Partial<StatusReport> = {}): ReplicaAnswer {
  const position = { replica, replicaCount: 3, view, op: 9, commit: 9, lag: 0, checkpoint: 0 };
  const role = view % 3 === replica ? "primary" : "follower";
  return {
    address: `replica:${replica}`,
    answer: { replica, view, release: 1, replicaCount: 3, levels, latencyMs: 1 },
    trouble: "",
    report: {
      ...position,
      level: 8,
      role,
      condition: "ready",
      reaches: [],
      version: "0.6.0",
      addon: true,
      ...more,
    },
  };
}

/** A cluster in view 4, led by replica 1. It gives a request this answer, and is then in that view. */
function run(to: number | undefined, reply: ReplicaAnswer, viewAfter: number, asked = addresses) {
  const requests: HandoverRequest[] = [];
  const result = switchOver(
    asked,
    async (some, request) => {
      if (request === null)
        return some.map(({ port }) => answerOf(port, requests.length === 0 ? 4 : viewAfter));
      expect(some).toEqual([addresses[1]]);
      requests.push(request);
      return [reply];
    },
    to,
    patience,
  );
  return { result, requests };
}

const begun = answerOf(1, 4, { handoverBegun: true });

test("asks the primary once, for its own view", async () => {
  const { result, requests } = run(0, begun, 6);
  expect(await result).toEqual({ from: 1, to: 0, view: 6 });
  expect(requests).toEqual([{ view: 4, successor: 0 }]);
});

test("asks nothing of a primary that is the wanted one", async () => {
  const { result, requests } = run(1, begun, 4);
  expect([await result, requests]).toEqual([{ from: 1, to: 1, view: 4 }, []]);
});

test("a refusal from a later view is no failure, because the primary has moved", async () => {
  const { result } = run(undefined, answerOf(1, 5, { handoverBegun: false }), 5);
  expect(await result).toEqual({ from: 1, to: 2, view: 5 });
});

const { report: _, ...unread } = begun;

test.each([
  ["the follower is not ready", 2, answerOf(1, 4, { handoverBegun: false }), 4, "replica 2 is not"],
  ["the view stays", 2, begun, 4, "no new primary has become ready"],
  ["another replica is elected", 2, begun, 6, "has made replica 0 the primary"],
  ["the same replica is elected", undefined, begun, 7, "has made replica 1 the primary"],
  ["the request is refused", 2, { ...unread, trouble: "may not" }, 4, "may not."],
  ["there is no such replica", 3, begun, 4, "name one from 0 to 2"],
])("fails if %s", async (_name, to, reply, viewAfter, text) => {
  await expect(run(to, reply, viewAfter).result).rejects.toThrow(text);
});

test("names the disk of a follower that is refused because it is full", async () => {
  const ask = async (_some: unknown, request: HandoverRequest | null) =>
    request === null
      ? [answerOf(0, 4), answerOf(1, 4), answerOf(2, 4, { condition: "disk_full" })]
      : [answerOf(1, 4, { handoverBegun: false })];
  for (const to of [2, undefined]) {
    await expect(switchOver(addresses, ask, to, patience)).rejects.toThrow(
      "disk of replica 2 is full",
    );
  }
});

test("a follower that is still opening counts towards the primary's quorum", async () => {
  const opening = { ...answerOf(0, 4, { condition: "opening" }), answer: null };
  const down = { address: "replica:2", answer: null, trouble: "down" };
  const ask = async () => [opening, answerOf(1, 4), down];
  expect(await switchOver(addresses, ask, 1, patience)).toEqual({ from: 1, to: 1, view: 4 });
});

test("a cluster with an unsupported server is not asked to hand over", async () => {
  const old = { address: "replica:2", answer: null, trouble: "is old", unsupported: true } as const;
  const ask = async () => [answerOf(0, 4), answerOf(1, 4), old];
  await expect(switchOver(addresses, ask, 0, patience)).rejects.toThrow("replica:2 is old.");
});

test("needs the addresses of all replicas", async () => {
  await expect(run(2, begun, 5, addresses.slice(1)).result).rejects.toThrow("give all their");
});
