// @module-tag quick
/** The checks that the soak on test hosts adds to the checker can fail. */
import { expect, test } from "vitest";
import { makeTransfer } from "../../reference/make.ts";
import { disturbances } from "./disturbances.ts";
import { Feed } from "./feed.ts";

/** Each list is the output of one process, which is killed in the middle of a line. */
function feedOf(...starts: number[][]): Feed {
  const feed = new Feed();
  const line = (id: number) => `{"type":"transfer","data":{"id":"${id}"}}\n`;
  for (const ids of starts) feed.listen().onStdout!(`${ids.map(line).join("")}{"ty`);
  return feed;
}

test("a feed may repeat events, but neither skip nor reorder them", () => {
  const transfers = new Map([1n, 2n, 3n].map((id) => [id, makeTransfer(id, 1n, 2n, 1n)]));
  const model = { accounts: new Map(), transfers };
  const whole = feedOf([1, 2, 3]);
  feedOf([1, 2], [2, 3]).check(whole, model);
  expect(() => feedOf([1], [3]).check(whole, model)).toThrow("wrong feed: event 1");
  expect(() => feedOf([2, 1, 3]).check(whole, model)).toThrow("wrong feed: event 0");
  expect(() => feedOf([1, 2]).check(feedOf([1, 2]), model)).toThrow("wrong feed: transfer 2");
});

const samples = (view: number, cause: string, count: number) =>
  new Map(Object.entries({ view, [`connections_closed_total{cause="${cause}"}`]: count }));
const before = samples(1, "peer_closed", 5);

test("a new view or the end of a connection disturbs a healthy cluster", () => {
  expect(disturbances([before], [before])).toEqual([]);
  expect(disturbances([before], [samples(2, "peer_closed", 6)])).toEqual([
    "replica 0 has left view 1",
    "replica 0 has lost connections (peer_closed: 1)",
  ]);
});

test("a state sync excuses only the connections that its reopening ends", () => {
  const during = (...now: Map<string, number>[]) => disturbances([before, new Map()], now, 1);
  const reopened = samples(1, "shutdown", 4);
  expect(during(samples(1, "peer_closed", 6), reopened)).toEqual([]);
  expect(during(samples(1, "peer_closed", 7), reopened)).toHaveLength(1);
  expect(during(samples(1, "unheard", 1), reopened)).toHaveLength(1);
  expect(during(before, samples(1, "peer_closed", 1))).toHaveLength(1);
});
