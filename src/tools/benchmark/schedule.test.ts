// @module-tag quick
import { expect, onTestFinished, test, vi } from "vitest";
import { Schedule } from "./schedule.ts";

test("batches keep their times through a stall, and those without a free client are counted", () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const [a, b] = [{ name: "a" }, { name: "b" }];
  const sent: string[] = [];
  const schedule = new Schedule([a, b], 10, ({ name }, dueMs) =>
    sent.push(`${name} ${dueMs} ${performance.now()}`),
  );
  vi.advanceTimersByTime(35);
  for (const client of [b, a, a, b]) schedule.release(client);
  vi.advanceTimersByTime(10);
  schedule.stop();
  vi.advanceTimersByTime(100);
  expect(sent).toEqual(["a 0 0", "b 10 9", "b 20 35", "a 30 35", "a 40 39"]);
  expect(schedule.delayed).toBe(2);
});
