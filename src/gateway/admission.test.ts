/** The limits that take minutes or many megabytes to reach over HTTP. No caller here connects to a cluster. */
import { EventEmitter } from "node:events";
import type { ServerResponse } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { Admission } from "./admission.ts";
import { limits } from "./limits.ts";

const timeoutMs = 1000;

function openAdmission() {
  vi.useFakeTimers();
  const admission = new Admission({ addresses: [], cluster: 0n, timeoutMs, sessionsMax: 8 });
  onTestFinished(() => {
    admission.close();
    vi.useRealTimers();
  });
  const enter = (token: string | null = null) =>
    admission.enter(token, limits.callBytes, new EventEmitter() as ServerResponse);
  return { admission, enter };
}

test("unread answers may fill the room twice, and give it back when they have left", () => {
  const { admission, enter } = openAdmission();
  const fitting = (2 * limits.workBytes) / limits.answerBytes;
  const visits = Array.from({ length: fitting }, () => enter());
  const last = enter();
  const held = visits.map((visit) => visit.holdAnswer(limits.answerBytes));
  expect(held).toEqual([...Array(fitting - 1).fill(true), false]);
  visits[0]!.end();
  expect(last.holdAnswer(10 * limits.answerBytes)).toBe(true);
  for (const visit of [...visits, last]) visit.end();
  expect(admission.workBytes).toBe(0);
});

test("a report that has waited too long is refused, and takes no place later", async () => {
  const { enter } = openAdmission();
  const running = Array.from({ length: limits.reports }, () => enter());
  await Promise.all(running.map((visit) => visit.placeForReport()));
  const late = enter().placeForReport();
  vi.advanceTimersByTime(timeoutMs);
  await expect(late).rejects.toMatchObject({ status: 503 });
  const next = enter().placeForReport();
  running[0]!.end();
  vi.advanceTimersByTime(timeoutMs);
  await expect(next).resolves.toBeTypeOf("function");
});

test("only a few tokens are checked at once", () => {
  const { enter } = openAdmission();
  const visits = Array.from({ length: limits.strangers }, (_, index) => enter(`${index}`));
  expect(() => enter("one more")).toThrow(expect.objectContaining({ status: 429 }));
  visits[0]!.end();
  expect(enter("one more").caller.token).toBe("one more");
});

test("a token's session closes once it has been idle for a whole period", () => {
  const { admission, enter } = openAdmission();
  const visit = (token: string | null) => {
    const entered = enter(token);
    entered.caller.known = true;
    return entered;
  };
  for (const token of [null, "idle"]) visit(token).end();
  visit("busy");
  vi.advanceTimersByTime(1.5 * limits.sessionIdleMs);
  visit("recent").end();
  vi.advanceTimersByTime(0.5 * limits.sessionIdleMs);
  expect([...admission.callers.keys()]).toEqual([null, "busy", "recent"]);
});
