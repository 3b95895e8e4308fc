// @module-tag quick
import { expect, test } from "vitest";
import { silenceMs, smallBacklogMax } from "../../dial/silence.ts";
import { LinkWatch, type Patience } from "./link-watch.ts";

function sending(patience: Patience, size: number): LinkWatch {
  const watch = new LinkWatch(patience);
  watch.onRequest(size);
  watch.onSent();
  watch.onHeard(); // The pong of a new connection.
  return watch;
}

function secondsToDeath(watch: LinkWatch): number {
  for (let seconds = 1; seconds < 1000; seconds += 1) if (watch.tick() === "dead") return seconds;
  return Infinity;
}

test("a link that owes an answer is asked, and one that owes none is left alone", () => {
  const watch = sending({ limitMs: silenceMs }, 256);
  expect([watch.tick(), watch.tick()]).toEqual(["wait", "ask"]);
  watch.onDelivered();
  watch.onHeard();
  expect(secondsToDeath(watch)).toBe(Infinity);
});

test("only large requests get more time after a failure, until one is answered quickly", () => {
  const patience = { limitMs: silenceMs };
  const large = () => sending(patience, smallBacklogMax + 1);
  expect([large(), large()].map(secondsToDeath)).toEqual([10, 10]);
  expect([1, 2, 3, 4].map(() => secondsToDeath(large()))).toEqual([20, 40, 80, 80]);
  expect(secondsToDeath(sending(patience, smallBacklogMax))).toBe(10);
  large().onDelivered();
  expect(secondsToDeath(large())).toBe(10);
});
