/** Requests of a session are numbered with 32 bits: a program that lives long uses them up. */
import { join } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { Session } from "../../src/client/session.ts";
import { ClientSessions } from "../../src/consensus/clients/client-sessions.ts";
import { headerSize } from "../../src/core/limits.ts";
import { openLedger } from "../../src/embedded/ledger.ts";
import { replyHeader, requestHeader } from "../../src/wire/header.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { connect, endAll, inTime, start, stopTime, transfer } from "./harness.ts";

afterEach(endAll);
afterEach(() => void vi.restoreAllMocks());
afterAll(cleanUp);

/** Returns what sets the number of the next request. */
function watchSessions(): (request: number) => void {
  const sends = vi.spyOn(Session.prototype, "send");
  return (request) => {
    const session = sends.mock.contexts.at(-1) as unknown as { fields: { request: number } };
    session.fields.request = request;
  };
}

test("the call after the last number is the first of a new session", async () => {
  stopTime();
  const setNumber = watchSessions();
  const replica = await start();
  const client = connect([replica]);
  await client.createTransfers([transfer(1n)]);
  setNumber(0xffff_fffe);
  // The new session begins on a new connection, which takes a moment.
  for (const id of [2n, 3n, 4n, 5n, 6n]) await inTime(client.createTransfers([transfer(id)]));
  expect(replica.received.map(({ request }) => request)).toEqual([
    0, 1, 0xffff_fffe, 0xffff_ffff, 0, 1, 2, 3,
  ]);
  const clients = replica.received.map(({ bytes }) =>
    bytes.slice(requestHeader.at.client, requestHeader.at.client + 16).join(),
  );
  expect(new Set(clients.slice(0, 4)).size).toBe(1);
  expect(new Set(clients.slice(4)).size).toBe(1);
  expect(new Set(clients).size).toBe(2);
});

test("a ledger in the program goes on after the last number", async () => {
  const setNumber = watchSessions();
  const replies = vi.spyOn(ClientSessions.prototype, "setReply");
  const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
  await ledger.lookupAccounts([1n]);
  // The replica, too, has seen all but two of them.
  const sessions = replies.mock.contexts.at(-1) as unknown as ClientSessions;
  const [slot] = replies.mock.calls.at(-1)!;
  sessions.headerWordsOf[(slot * headerSize) / 4 + replyHeader.word.request] = 0xffff_fffd;
  setNumber(0xffff_fffe);
  for (let call = 0; call < 4; call += 1) await ledger.lookupAccounts([1n]);
  await ledger.close();
});
