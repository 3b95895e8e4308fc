// @module-tag quick
/** What a server on a full disk takes, and when it goes on. */
import { expect, test } from "vitest";
import type { Message } from "../bus/message-pool.ts";
import { Errno } from "../io/io.ts";
import { Command, requestHeader } from "../wire/header.ts";
import { FullDisk } from "./full-disk.ts";

/** @param results - Of the attempts to grow, in order. */
function make(results: number[] = []): { disk: FullDisk; said: string[] } {
  const said: string[] = [];
  const disk = new FullDisk({
    path: "books",
    log: (text) => said.push(text),
    probe: (onDone) => onDone(results.shift()!),
    onFatal: (text) => said.push(text),
    onRoom: () => said.push("room"),
  });
  return { disk, said };
}

function message(command: number, operation: number): Message {
  const bytes = new Uint8Array(256);
  bytes[requestHeader.at.operation] = operation;
  return { command, bytes } as unknown as Message;
}

test("changes wait, also those of old clients; questions, sessions and other messages do not", () => {
  const { disk, said } = make();
  expect(said).toEqual([expect.stringMatching(/^there is no room for 'books' to grow: .*\.$/)]);
  const creates = [129, 130, 138, 139, 146, 147, 240, 241, 244, 245, 246];
  for (const operation of creates) {
    expect(disk.takes(message(Command.request, operation)), `${operation}`).toBe(false);
    expect(disk.takes(message(Command.pingClient, operation))).toBe(true);
  }
  for (let operation = 0; operation < 256; operation += 1) {
    if (creates.includes(operation)) continue;
    expect(disk.takes(message(Command.request, operation)), `${operation}`).toBe(true);
  }
});

test.each([
  ["goes on when the file can grow", 0, /^room$/],
  ["stops when the disk fails", Errno.io, /^growing 'books' failed with errno 5\./],
])("it tries every second, and %s", (_, last, outcome) => {
  const { disk, said } = make([Errno.noSpace, Errno.fileTooBig, last]);
  for (let tick = 0; tick < 299; tick += 1) disk.tick();
  expect(said).toHaveLength(1);
  disk.tick();
  expect(said).toEqual([expect.anything(), expect.stringMatching(outcome)]);
});
