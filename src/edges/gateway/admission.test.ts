// @module-tag quick
/** The limits that take minutes or many megabytes to reach over HTTP. No caller here connects to a cluster. */
import { EventEmitter } from "node:events";
import type { ServerResponse } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { Admission } from "./admission.ts";
import { limits } from "./limits.ts";

const timeoutMs = 1000;

function responseTo(remoteAddress = "a"): ServerResponse {
  const req = { socket: { remoteAddress, destroy: () => {} } };
  return Object.assign(new EventEmitter(), { req }) as unknown as ServerResponse;
}

function openAdmission() {
  vi.useFakeTimers();
  const admission = new Admission({ addresses: [], cluster: 0n, timeoutMs, sessionsMax: 8 });
  onTestFinished(() => {
    admission.close();
    vi.useRealTimers();
  });
  const enter = (token: string | null = null) =>
    admission.enter(token, limits.callBytes, responseTo());
  const queue = async (token: string, address?: string, weight: number = limits.callBytes) =>
    admission.enterInTurn(token, weight, responseTo(address));
  return { admission, enter, queue };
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

test("a request grows only within its token's half of the room, and not after its end", () => {
  const { admission, enter } = openAdmission();
  const visit = enter("a");
  visit.grow(limits.workBytes / 2 - limits.callBytes);
  expect(() => visit.grow(1)).toThrow(expect.objectContaining({ status: 429 }));
  visit.end();
  expect(() => visit.grow(1)).toThrow(expect.objectContaining({ status: 408 }));
  expect(admission.workBytes).toBe(0);
});

test("exactly the visits in progress are listed, in whatever order they end", () => {
  const { admission, enter } = openAdmission();
  const visits = Array.from({ length: 5 }, () => enter());
  for (const ending of [1, 4, 2, 0, 3]) {
    visits[ending]!.end();
    const listed = admission.visits.map((visit) => visits.indexOf(visit)).sort();
    expect(listed).toEqual([...visits.keys()].filter((at) => !visits[at]!.ended));
  }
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

test("a waiting report gives its room back when its caller hangs up", async () => {
  const { admission, enter } = openAdmission();
  await Promise.all(Array.from({ length: limits.reports }, () => enter().placeForReport()));
  const visit = enter();
  const waiting = visit.during(() => visit.placeForReport());
  visit.end();
  vi.advanceTimersByTime(timeoutMs);
  await expect(waiting).rejects.toMatchObject({ status: 408 });
  expect(admission.workBytes).toBe(limits.reports * limits.callBytes);
});

test("only a few tokens are checked at once, and a crowd from one address keeps nobody else out", async () => {
  const { enter, queue } = openAdmission();
  const former = enter("former");
  former.bearer.known = true;
  former.end();
  vi.advanceTimersByTime(2 * limits.sessionIdleMs);
  const crowd = Array.from({ length: 2 * limits.waiting }, (_, at) => queue(`${at}`));
  const outcomes = Promise.allSettled(crowd);
  const others = Promise.all([queue("new", "b"), queue("former")]);
  for (const visit of crowd.slice(0, 3)) (await visit).end();
  vi.advanceTimersByTime(timeoutMs);
  expect((await others).map(({ bearer }) => bearer.token)).toEqual(["new", "former"]);
  expect((await outcomes).filter(({ status }) => status === "fulfilled")).toHaveLength(
    limits.strangers + 1,
  );
  await expect(crowd.at(-1)).rejects.toMatchObject({ status: 429 });
});

test("the unread answers of a revoked token keep no new token out", async () => {
  const { enter, queue } = openAdmission();
  const visit = enter("revoked");
  visit.holdAnswer(limits.answerBytes);
  visit.bearer.refused = true;
  vi.advanceTimersByTime(limits.idleMs / 2);
  const next = queue("new");
  vi.advanceTimersByTime(timeoutMs);
  expect((await next).bearer.token).toBe("new");
});

test("unknown tokens and one token's unread answers together leave room", () => {
  const { admission, enter, queue } = openAdmission();
  for (let at = 0; at < 64; at += 1) queue(`${at % 4}`, "a", limits.bodyBytes).catch(() => {});
  expect(admission.workBytes).toBe(limits.workBytes / 8);
  for (const visit of Array.from({ length: 64 }, () => enter("greedy")))
    visit.holdAnswer(limits.pageBytes);
  expect(enter("other").ended).toBe(false);
});

test("a report takes the place of a reader that trickles, and not of one that keeps up or waits", async () => {
  const { enter } = openAdmission();
  const running = Array.from({ length: limits.reports }, () => enter());
  await Promise.all(running.map((visit) => visit.placeForReport()));
  const [quick, slow] = [running[0]!, running[1]!];
  for (let second = 0; second < 5; second += 1) {
    for (const { pace } of [quick, slow]) pace.sent();
    quick.pace.sending(limits.readBytesPerSecond);
    slow.pace.sending(second === 0 ? limits.workBytes : 1000);
    vi.advanceTimersByTime(1000);
  }
  const { signal } = slow;
  expect(signal.aborted).toBe(false);
  const next = enter().placeForReport();
  vi.advanceTimersByTime(timeoutMs);
  await next;
  expect(running.filter(({ ended }) => ended)).toEqual([slow]);
  expect(signal.aborted).toBe(true);
});

test("one token's reports leave a place for another's", async () => {
  const { enter } = openAdmission();
  const tokens = [...Array(limits.reports + 1).fill("greedy"), "other", "third"];
  const places = Promise.allSettled(tokens.map((token) => enter(token).placeForReport()));
  vi.advanceTimersByTime(timeoutMs);
  expect((await places).slice(-3).map(({ status }) => status)).toEqual([
    "rejected",
    "fulfilled",
    "rejected",
  ]);
});

test("an answer that stays unread gives its room to a new request", () => {
  const { enter } = openAdmission();
  const visits = Array.from({ length: limits.workBytes / limits.listBytes }, () => enter());
  for (const visit of visits) visit.holdAnswer(limits.listBytes);
  expect(() => enter()).toThrow(expect.objectContaining({ status: 503 }));
  vi.advanceTimersByTime(2 * limits.readLagMs);
  enter();
  expect(visits.filter(({ ended }) => ended)).toHaveLength(1);
});

test("a token's session closes once it has been idle for a whole period", () => {
  const { admission, enter } = openAdmission();
  const visit = (token: string | null) => {
    const entered = enter(token);
    entered.bearer.known = true;
    return entered;
  };
  for (const token of [null, "idle"]) visit(token).end();
  visit("busy");
  vi.advanceTimersByTime(1.5 * limits.sessionIdleMs);
  visit("recent").end();
  vi.advanceTimersByTime(0.5 * limits.sessionIdleMs);
  expect([...admission.bearers.keys()]).toEqual([null, "busy", "recent"]);
});
