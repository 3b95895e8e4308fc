// @module-tag quick
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { FakeNames } from "../../test/support/fake-names.ts";
import { awaitOwnName, checkForLoopback } from "./own-address.ts";

test("a replica that reopens its file does not look its name up again", () => {
  const names = new FakeNames();
  const onDone = vi.fn();
  const open = () => awaitOwnName(names.of("ledger"), { log() {}, isOver: () => false }, onDone);
  open();
  names.answer("10.0.0.7");
  open();
  expect(onDone).toHaveBeenCalledTimes(2);
  expect(names.asked).toHaveLength(1);
});

test.each([
  ["ledger", ["127.0.1.1"], ["10.0.0.2", "10.0.0.3"], 1],
  ["ledger", ["::1", "127.0.0.1"], [], 1],
  ["localhost", ["127.0.0.1"], ["10.0.0.2"], 1],
  ["ledger", ["127.0.1.1"], ["127.0.0.2"], 0],
  ["ledger", ["127.0.1.1", "10.0.0.1"], ["10.0.0.2"], 0],
  ["localhost", ["127.0.0.1"], [], 0],
  ["127.0.0.1", ["127.0.0.1"], ["10.0.0.2"], 0],
])("%s at %j, with peers at %j, is reported %i times", (text, hosts, peers, times) => {
  const names = new FakeNames();
  const own = Object.assign(names.of(text), { hosts });
  const onFault = vi.fn();
  checkForLoopback(
    own,
    3001,
    peers.map((peer) => names.of(peer)),
    onFault,
  );
  expect(onFault.mock.calls).toEqual(
    Array(times).fill([expect.stringContaining("write 0.0.0.0:3001")]),
  );
});

describe("a server whose own name is not known yet", () => {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });

  function wait(isOver = () => false) {
    const names = new FakeNames();
    const heard: (string | null)[] = [];
    const told: string[] = [];
    const waiter = { log: (text: string) => told.push(text), isOver };
    const name = names.of("ledger-1");
    awaitOwnName(name, waiter, () => heard.push(name.hosts[0] ?? null));
    return { names, heard, told };
  }

  test("asks again until it is, and says so once", () => {
    const { names, heard, told } = wait();
    for (let attempt = 0; attempt < 9; attempt += 1) {
      names.answer();
      vi.advanceTimersToNextTimer();
    }
    expect(heard).toEqual([]);
    names.answer("10.0.0.7");
    expect(heard).toEqual(["10.0.0.7"]);
    expect(told).toEqual([expect.stringContaining("'ledger-1'")]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("gives up after a while, also when each answer takes long", () => {
    const { names, heard } = wait();
    for (let attempt = 0; attempt < 3; attempt += 1) {
      expect(heard).toEqual([]);
      vi.advanceTimersByTime(9_000);
      names.answer();
      vi.advanceTimersToNextTimer();
    }
    expect(heard).toEqual([null]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("asks no more when it is stopped", () => {
    let over = false;
    const { names, heard } = wait(() => over);
    names.answer();
    over = true;
    vi.advanceTimersToNextTimer();
    expect([names.asked.length, heard, vi.getTimerCount()]).toEqual([1, [], 0]);
  });
});
