// @module-tag quick
/** Pulses fill the log on request, but only on a primary whose disk has room. */
import { expect, test } from "vitest";
import { pipelinePrepareMax } from "../../src/core/limits.ts";
import { begin, wait } from "./schedules.ts";

test("filling ends at the target or at a full pipeline, and does not resume by itself", () => {
  const [cluster, { replica }] = begin(3);
  wait(cluster, 0.2);
  const { op, pulses } = replica;
  pulses.fillTo(op + 2);
  expect(replica.op).toBe(op + 2);
  pulses.fillTo(op + 100);
  wait(cluster, 0.2);
  expect(replica.op).toBe(op + pipelinePrepareMax);
});

test("the pause stops filling, unless the caller has checked the room", () => {
  const [, { replica }] = begin(3);
  const { op, pulses } = replica;
  pulses.paused = true;
  pulses.fillTo(op + 1);
  expect(replica.op).toBe(op);
  pulses.fillTo(op + 1, true);
  expect(replica.op).toBe(op + 1);
});

test("a follower fills nothing", () => {
  const [, , { replica }] = begin(3);
  const { op, pulses } = replica;
  pulses.fillTo(op + 1, true);
  expect(replica.op).toBe(op);
});
