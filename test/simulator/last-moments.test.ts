/** Of a log of thousands of lines those are shown that matter for the reason of the failure. */
import { expect, test } from "vitest";
import { LastMoments } from "./last-moments.ts";

function told(reason: string, lines: readonly (readonly [string, string, string])[]): string {
  const moments = new LastMoments(reason);
  for (const [index, [who, event, detail]] of lines.entries()) {
    moments.take({ timeUs: index * 1000, who, event, detail });
  }
  return moments.text();
}

const heartbeats = Array.from({ length: 500 }, (_, index) => {
  const detail = index % 2 === 0 ? "commit op 3, view 1 from r0" : "ping from r0";
  return ["r1", "receive", detail] as const;
});

test("the last fault, start and checkpoint are shown, however long ago they were", () => {
  const text = told("nothing is going to happen any more", [
    ["r1", "power cuts", "for 5 µs"],
    ["r1", "start", "number 2"],
    ["r0", "checkpoint", "op 8"],
    ["r1", "checkpoint", "op 8"],
    ...Array.from({ length: 100 }, (_, index) => ["r0", "clock jumps", `${index} µs`] as const),
    ...heartbeats,
  ]);
  expect(text).toMatch(/0\.000000 +r1 +power cuts +for 5 µs/);
  expect(text).toMatch(/0\.001000 +r1 +start +number 2/);
  expect(text).toMatch(/0\.002000 +r0 r1 +checkpoint +op 8/);
  expect(text).toMatch(/ …\n.* clock jumps +76 µs/);
  expect(text).not.toMatch(/clock jumps +75 µs/);
  expect(text).toContain("clock jumps    99 µs");
  expect(text).not.toContain("ping");
  expect(text.match(/commit op 3/g)).toHaveLength(1);
});

test("an op and a request that are named are followed from the first line to the last", () => {
  const lines = [
    ["c2", "send", "9e0f01d3/7 create_transfers (2 events)"],
    ["r0", "receive", "request 9e0f01d3/7 create_transfers (2 events) from c2"],
    ["r0", "execute", "op 12 lookup_accounts (1 event) of c1 11111111/3; view 1"],
    ["r0", "execute", "op 120 pulse; view 1"],
    ...heartbeats,
  ] as const;
  const long = "9e0f01d3".padEnd(32, "0");
  const text = told(`op 12, request 7 (create_transfers) of client ${long}, was never sent`, lines);
  const [, course] = /What became of op 12, c2 9e0f01d3\/7:\n([\s\S]*?)\n\n/.exec(text)!;
  expect(course!.split("\n")).toHaveLength(3);
  expect(text).toContain("The last moments, heartbeats left out, of c2 9e0f01d3:\n");
});

test("replicas and clients that are named are shown, and nobody else", () => {
  const lines = [
    ["r0", "bus", "of the first"],
    ["r1", "bus", "of the second"],
    ["c3", "send again", "of the client"],
  ] as const;
  const text = told("replica 1 has 3 sessions, not 4; client 3 waits", lines);
  expect(text).toContain("of replica 1, c3:\n");
  expect(text).toContain("of the second");
  expect(text).toContain("of the client");
  expect(text).not.toContain("of the first");
});

/** What is told under "What became of". */
function lifeOf(text: string): string[] {
  return /^What became of .*:\n([\s\S]*?)\n\n/m.exec(text)![1]!.split("\n");
}

test("of an op nothing decisive is left out, and what repeats itself is one line", () => {
  const repeated = Array.from({ length: 200 }, (_, index) => {
    const log = "head op 3 of view 1, committed 3, has 1–3, denies none from r1";
    return [index % 2 === 0 ? "r0" : "r2", "receive", `join_view view ${index}, ${log}`] as const;
  });
  const different = Array.from({ length: 60 }, (_, index) => {
    return ["r1", "receive", `get_prepare op 4 for the ${index}th time`] as const;
  });
  const text = told("the log of view 9 ends at op 3 at r0, and view 1 has committed op 4", [
    [
      "r0",
      "receive",
      "join_view view 1, head op 2 of view 0, committed 2, has 1–2, denies none from r1",
    ],
    ["r2", "receive", "prepare op 4 pulse, view 1 from r0"],
    ...different.slice(0, 20),
    ["r0", "receive", "prepare_ok op 4, view 1 from r2"],
    ["r0", "execute", "op 4 pulse; view 1, committed 4, head 4"],
    ...repeated,
    ...different.slice(20),
    ["r2", "execute", "op 4 again pulse; view 7, committed 4, head 4"],
  ]);
  const lines = lifeOf(text);
  expect(lines.length).toBeLessThan(45);
  const has = (pattern: RegExp) =>
    expect(lines.filter((line) => pattern.test(line))).toHaveLength(1);
  has(/r0 +receive +prepare_ok op 4, view 1 from r2$/);
  has(/r0 +execute +op 4 pulse/);
  has(/r2 +execute +op 4 again pulse/);
  has(/r0 r2 +receive +join_view view 0, head op 3 .* from r1 \(200 times, until 0\.\d+\)$/);
  has(/get_prepare op 4 for the 0th time$/);
  has(/get_prepare op 4 for the 59th time$/);
  expect(text).not.toContain("get_prepare op 4 for the 19th time");
  // Before anybody had the op, logs without it say nothing.
  expect(lines.join()).not.toContain("head op 2");
});
