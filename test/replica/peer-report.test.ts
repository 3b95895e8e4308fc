// @module-tag quick
import { expect, test } from "vitest";
import { CloseCause } from "../../src/bus/causes.ts";
import type { Connection } from "../../src/bus/connection.ts";
import { PeerAddress } from "../../src/dial/peer-address.ts";
import { Errno } from "../../src/io/io.ts";
import { PeerReport } from "../../src/server/peer-report.ts";
import { FakeNames } from "../support/fake-names.ts";

const second = 100;

/** A replica of three, or a standby, that sees those connected which the test says. */
function start(replica: number, prefix = "10.0.0.") {
  const names = new FakeNames();
  const connected = new Set<number>();
  const silent = new Set<number>();
  const lines: string[] = [];
  const codes: (string | undefined)[] = [];
  const report = new PeerReport({
    replica,
    replicaCount: 3,
    addresses: [1, 2, 3, 4].map(
      (last) => new PeerAddress({ host: `${prefix}${last}`, port: 3001 }, names),
    ),
    isConnected: (peer) => connected.has(peer),
    isHeard: (peer) => !silent.has(peer),
    log: (level: string, text: string, code?: string) => {
      lines.push(`${level} ${text}`);
      codes.push(code);
    },
  });
  const pass = (ticks: number): string[] => {
    for (let tick = 0; tick < ticks; tick += 1) report.tick();
    return lines.splice(0);
  };
  return { connected, silent, report, pass, codes, names };
}

const tooFew = expect.stringMatching(
  /^error this replica is connected to 0 of 2 others, but 2 replicas /,
);

test("a replica that reaches nobody says whom, and every minute that requests wait", () => {
  const { connected, report, pass } = start(1);
  report.onDialFailed(2, new Map([["10.0.0.3", -111]]));
  expect(pass(4 * second)).toEqual([]);
  expect(pass(2 * second)).toEqual([
    "warn replica 0 (10.0.0.1:3001) has not connected to this one",
    "warn no connection to replica 2 (10.0.0.3:3001): ECONNREFUSED",
    tooFew,
  ]);
  expect(pass(58 * second)).toEqual([]);
  expect(pass(2 * second)).toEqual([tooFew]);
  connected.add(2);
  expect(pass(second)).toEqual([
    "info replica 2 is connected again",
    "info enough replicas are connected again to elect a primary",
  ]);
});

test("one that restarts is not worth a line, one that stays away is worth one", () => {
  const { connected, pass } = start(0);
  connected.add(1).add(2);
  pass(second);
  connected.delete(1);
  expect(pass(4 * second)).toEqual([]);
  connected.add(1);
  expect(pass(10 * second)).toEqual([]);
  connected.delete(1);
  expect(pass(600 * second)).toEqual([
    "warn no connection to replica 1 (10.0.0.2:3001): no answer",
  ]);
});

const timeOut = (report: PeerReport) =>
  report.onDialFailed(2, new Map([["10.0.0.9", Errno.timedOut]]));
const meet = (replica: number, cause: number) => (report: PeerReport) =>
  report.onUnanswered({ replica: 2, stated: { replica } } as Connection, cause);

test.each([
  [/: no name server has answered for its name yet$/, [], () => {}],
  [/: its name does not resolve \(EAI_AGAIN\)$/, [[]], () => {}],
  [/: the attempt timed out.* \(ledger-3 is 10.0.0.9\)$/, [["10.0.0.9"]], timeOut],
  [
    /\(ledger-3 was 10.0.0.9, and its lookup now fails with EAI_AGAIN\)$/,
    [["10.0.0.9"], []],
    timeOut,
  ],
  [/: replica 1 answers at that address/, [["10.0.0.9"]], meet(1, CloseCause.peerContradiction)],
  [/: another program answers/, [["10.0.0.9"]], meet(-1, CloseCause.headerChecksum)],
])("an outage is reported with its cause: %s", (text, answers, dial) => {
  const { connected, report, pass, names } = start(0, "ledger-");
  connected.add(1);
  for (const hosts of answers) {
    names.of("ledger-3").refresh(() => {});
    names.answer(...hosts);
  }
  dial(report);
  expect(pass(6 * second)).toEqual([expect.stringMatching(text)]);
});

test("one that is connected but silent is reported once, and again when it answers", () => {
  const { connected, silent, pass, codes } = start(0);
  connected.add(1).add(2);
  silent.add(2);
  expect(pass(second)).toEqual([]);
  expect(pass(90 * second)).toEqual([expect.stringMatching(/^warn replica 2 answers no ping/)]);
  silent.clear();
  expect(pass(second)).toEqual(["info replica 2 answers again"]);
  expect(codes).toEqual(["peer_silent", undefined]);
});

test("a standby does not count replicas, since it does not count", () => {
  const { pass } = start(3);
  expect(pass(10 * second)).toHaveLength(3);
});
