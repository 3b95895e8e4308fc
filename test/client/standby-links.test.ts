// @module-tag quick
/** A listed standby may be left over from before a restore, or badly configured. That must only cost speed. */
import { expect, onTestFinished, test, vi } from "vitest";
import { allocateMemory } from "../../src/client/fields.ts";
import type { Link } from "../../src/client/link.ts";
import { nodePlatform } from "../../src/client/platform.ts";
import { Session } from "../../src/client/session.ts";
import type { SessionOwner } from "../../src/client/session-owner.ts";
import { headerSize } from "../../src/core/limits.ts";
import { ErrorCodes } from "../../src/core/request-error.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { Command, evictionHeader, frame, requestHeader } from "../../src/wire/header.ts";

function setUp() {
  /** The link of each request. */
  const sent: number[] = [];
  const links = [0, 1, 2, 3].map((index) => ({
    index,
    open: true,
    attempts: { failed: true, refusal: ErrorCodes.ERR_TLS },
    send: (bytes: Uint8Array) => bytes[frame.at.command] === Command.request && sent.push(index),
    connect() {},
    close() {},
  })) as unknown as Link[];
  const owner = { evicted: vi.fn(), refused: vi.fn() };
  const session = new Session(
    () => links,
    new Uint32Array(4),
    owner as unknown as SessionOwner,
    { ...nodePlatform, nowMs: () => 1 },
    { standbys: 1 },
  );
  onTestFinished(() => session.close());
  const memory = allocateMemory(headerSize);
  const read = () => session.send({ memory, operation: Operation.lookupAccounts, bodySize: 0 });
  const receive = (from: number, command: number, view = 0): void => {
    const message = allocateMemory(headerSize);
    const { client } = requestHeader.word;
    message.bytes.fill(0);
    message.bytes[frame.at.command] = command;
    message.bytes[frame.at.replica] = from;
    message.words[frame.word.view] = view;
    message.words.set(memory.words.subarray(client, client + 4), evictionHeader.word.client);
    session.arrived(links[from]!, message, headerSize);
  };
  return { sent, links, owner, session, memory, read, receive };
}

test("a standby that does not know the session leaves the read, and the verdict, to the primary", () => {
  const { sent, owner, read, receive } = setUp();
  receive(3, Command.pongClient);
  read();
  receive(3, Command.eviction);
  expect(owner.evicted).not.toHaveBeenCalled();
  expect(sent).toEqual([3, 0]);
  receive(0, Command.eviction);
  expect(owner.evicted).toHaveBeenCalledOnce();
});

test("a standby's pong does not set the view", () => {
  const { memory, read, receive } = setUp();
  receive(3, Command.pongClient, 7);
  read();
  expect(memory.words[frame.word.view]).toBe(0);
});

test("a standby's refusal does not fail calls that wait through an outage", () => {
  const { links, owner, session } = setUp();
  for (const link of links) Object.assign(link, { open: false });
  session.lost(links[3]!);
  expect(owner.refused).not.toHaveBeenCalled();
  session.lost(links[0]!);
  expect(owner.refused).toHaveBeenCalledOnce();
});
