/** Which log views a replica may claim, and with which head. */
import { expect, test } from "vitest";
import { LogOrigins } from "./log-origins.ts";

function create(): LogOrigins {
  return new LogOrigins((reason) => {
    throw new Error(reason);
  });
}

test("a replica claims only a log that it has chosen or received", () => {
  const origins = create();
  expect(() => origins.check(2, 0, 0)).not.toThrow();
  origins.chose(1, 4, 20);
  expect(() => origins.check(1, 4, 20)).not.toThrow();
  expect(() => origins.check(2, 4, 20)).toThrow("has never received it");
  origins.received(2, 4);
  expect(() => origins.check(2, 4, 20)).not.toThrow();
  origins.diskLost(2);
  expect(() => origins.check(2, 4, 20)).toThrow("has never received it");
});

test("a log reaches the head that its primary chose last", () => {
  const origins = create();
  origins.chose(1, 4, 20);
  expect(() => origins.check(1, 4, 19)).toThrow("began with head 20");
  origins.chose(1, 4, 19);
  expect(() => origins.check(1, 4, 19)).not.toThrow();
});
