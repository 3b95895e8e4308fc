// @module-tag quick
import { expect, test } from "vitest";
import { FakeNames } from "../../test/support/fake-names.ts";
import { Dial, lookupEveryMs, lookupWaitMs, staggerMs, suspectStaggerMs } from "./dial.ts";
import { PeerAddress } from "./peer-address.ts";

/** @param known - What an earlier lookup has found. */
function start(...known: string[]) {
  const names = new FakeNames();
  const address = new PeerAddress({ host: "ledger", port: 3001 }, names);
  address.name.hosts = known;
  const events: string[] = [];
  const dial = new Dial<string>(address, {
    connect(host) {
      events.push(`connect ${host}`);
      return () => events.push(`cancel ${host}`);
    },
    onFailed: (failures) => events.push(`failed: ${[...failures.values()]}`),
  });
  dial.start();
  const pass = (ms: number): string[] => {
    for (let left = ms; left > 0; left -= 10) dial.tick(10);
    return events.splice(0);
  };
  return { names, address, dial, pass };
}

test("a first lookup may take any time", () => {
  const { names, pass } = start();
  expect(pass(60_000)).toEqual([]);
  names.answer("a");
  expect(pass(0)).toEqual(["connect a"]);
});

test("a name that has never had an address fails the dial with its lookup", () => {
  const { names, address, pass } = start();
  names.answer();
  expect(pass(5000)).toEqual(["failed: "]);
  expect(address.unresolved).toBe("its name does not resolve (EAI_AGAIN)");
});

test("a quick lookup replaces the last address before that is tried", () => {
  const { names, dial, pass } = start("old");
  expect(pass(lookupWaitMs - 10)).toEqual([]);
  names.answer("new");
  expect(pass(5000)).toEqual(["connect new"]);
  expect(dial.isConfirmed).toBe(true);
});

test.each(["slow", "failed"])("the last address stands in for a %s lookup", (kind) => {
  const { names, dial, pass } = start("old");
  if (kind === "failed") names.answer();
  expect(pass(kind === "slow" ? lookupWaitMs : 0)).toEqual(["connect old"]);
  expect(dial.isConfirmed).toBe(false);
});

test("attempts run side by side, and the first that connects ends the others", () => {
  const { names, dial, pass } = start();
  names.answer("a", "b", "c");
  expect(pass(staggerMs - 10)).toEqual(["connect a"]);
  expect(pass(10)).toEqual(["connect b"]);
  expect(dial.connected("a")).toBe(true);
  expect(dial.connected("b")).toBe(false);
  expect(pass(5000)).toEqual(["cancel b"]);
});

test("every address is tried before the dial fails", () => {
  const { names, dial, pass } = start();
  const hosts = Array.from({ length: 40 }, (_, at) => `${at}`);
  names.answer(...hosts);
  for (const host of hosts) {
    expect(pass(100)).toEqual([`connect ${host}`]);
    dial.failed(host, host);
  }
  expect(pass(0)).toEqual([`failed: ${hosts}`]);
});

test("while one address stays silent, a peer that starts or moves is found", () => {
  const { names, dial, pass } = start();
  names.answer("closed", "silent");
  dial.failed("closed", "refused");
  expect(pass(lookupEveryMs)).toEqual(["connect closed", "connect silent", "connect closed"]);
  names.answer("new");
  expect(pass(staggerMs)).toEqual(["connect new"]);
});

test("the address that has answered comes first, and that of a stranger last and late", () => {
  const { names, address, pass } = start("stranger", "other", "good");
  address.suspect("stranger");
  address.trust("good");
  names.answer("stranger", "other", "good");
  expect(pass(staggerMs + suspectStaggerMs - 10)).toEqual(["connect good", "connect other"]);
  expect(pass(10)).toEqual(["connect stranger"]);
});
