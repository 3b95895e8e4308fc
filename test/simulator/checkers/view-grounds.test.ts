/** Which steps of a view change the recorded messages justify, for replica 1 of three. */
import { beforeEach, expect, test } from "vitest";
import { headerWords } from "../../../src/core/limits.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { ViewGrounds } from "./view-grounds.ts";

let grounds: ViewGrounds;

beforeEach(() => {
  grounds = new ViewGrounds(
    1,
    3,
    () => 2,
    (reason) => {
      throw new Error(reason);
    },
  );
});

function receive(command: number, from: number, view: number): void {
  const words = new Uint32Array(headerWords);
  const bytes = new Uint8Array(words.buffer);
  bytes[frame.at.command] = command;
  bytes[frame.at.replica] = from;
  words[frame.word.view] = view;
  grounds.received(bytes, words);
}

function offer(from: number, view: number, logView: number, checksum: number): void {
  const header = new Uint32Array(headerWords);
  header[frame.word.checksum] = checksum;
  grounds.offered(from, view, logView, header);
}

test("leaving a view takes a quorum of votes for that view", () => {
  grounds.voted(1, 3);
  receive(Command.exitView, 0, 2);
  expect(() => grounds.enters(4)).toThrow("r1 voted to leave view 3");
  receive(Command.exitView, 0, 3);
  expect(() => grounds.enters(4)).not.toThrow();
});

test("following a peer and giving way as primary take no votes", () => {
  receive(Command.getView, 0, 6);
  expect(() => grounds.enters(6)).not.toThrow();
  expect(() => grounds.enters(7)).toThrow("nobody voted");
  expect(() => grounds.enters(8)).not.toThrow();
});

test("a log offered for another view does not count", () => {
  offer(0, 1, 0, 77);
  offer(1, 4, 0, 77);
  expect(() => grounds.chooses(4, 9, 77)).toThrow("no quorum");
});

test("an older log wins only in a quorum without the newer one", () => {
  offer(1, 4, 2, 77);
  offer(0, 4, 3, 88);
  expect(() => grounds.chooses(4, 8, 88)).not.toThrow();
  expect(() => grounds.chooses(4, 9, 77)).toThrow("no quorum");
  offer(2, 4, 2, 77);
  expect(() => grounds.chooses(4, 9, 77)).not.toThrow();
});

test("only the primary may supply an uncertain head", () => {
  receive(Command.view, 2, 3);
  expect(() => grounds.adoptsWhileUncertain(3)).toThrow("from follower r2");
  receive(Command.view, 0, 3);
  expect(() => grounds.adoptsWhileUncertain(3)).not.toThrow();
});

test("a replacement follows a view only when both peers have ruled out a newer one", () => {
  receive(Command.pong, 0, 3);
  expect(() => grounds.replacesLostLog(3, 2)).toThrow("only r0 ruled out");
  receive(Command.pong, 2, 5);
  expect(() => grounds.replacesLostLog(3, 2)).toThrow("only r0 ruled out");
  expect(() => grounds.replacesLostLog(5, 2)).not.toThrow();
});
