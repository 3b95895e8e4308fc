/** What the log says of messages: read back from the bytes alone, so also of those that are damaged. */
import { expect, test } from "vitest";
import { FitnessFlag, writeFitness } from "../../src/wire/fitness-message.ts";
import { Command, frame } from "../../src/wire/header.ts";
import { joinViewHeader } from "../../src/wire/replica-headers.ts";
import { encodeMultiBatch } from "../reference/codec.ts";
import { Operation } from "../reference/operations.ts";
import { Course } from "./checkers/course.ts";
import { ClientSession } from "./clients/session.ts";
import { Acquaintances, reasonName, requestText } from "./words.ts";

function session(first: number): ClientSession {
  return new ClientSession(new Uint32Array([first, 2, 3, 4]), new Uint32Array(4), 0x1109, 0);
}

test("a request: its session, its number, what it asks for, and of how much", () => {
  const client = session(0xd3010f9e);
  const body = encodeMultiBatch(128, [new Uint8Array(2 * 128), new Uint8Array(128)]);
  expect(requestText(client.begin(Operation.createTransfers, body))).toBe(
    "9e0f01d3/1 create_transfers (3 events)",
  );
  expect(requestText(session(1).register())).toBe("01000000/0 register");
  const wrong = session(1).build(Operation.createTransfers, new Uint8Array(16), 4, 1, body32);
  expect(requestText(wrong)).toBe("01000000/4 create_transfers (malformed)");
});

const body32 = new Uint32Array(4);

test("prepares name who asked, each of a group", () => {
  const course = new Course(5);
  const words = new Acquaintances();
  course.replica.onExecuted = (op, prepare) => {
    course.prepares[op] = prepare;
    course.checkers.onExecuted(0, prepare, course.nowUs);
  };
  course.run(200);
  for (const [index, client] of course.clients.entries()) {
    words.met(`c${index}`, client.build(Operation.noop, new Uint8Array(0), 1, 1, body32));
  }
  const one = /^(register|noop|[a-z_]+ \(\d+ events?\)) of c\d [0-9a-f]{8}\/\d+$/;
  const texts = course.prepares.filter((prepare) => prepare).map((bytes) => words.prepare(bytes));
  const groups = texts.filter((text) => text.includes(" + "));
  expect(groups.length).toBeGreaterThan(0);
  expect(texts).toContain("pulse");
  for (const text of texts) {
    if (text !== "pulse") for (const part of text.split(" + ")) expect(part).toMatch(one);
  }
});

test("a join_view: which ops its sender has, and which it denies", () => {
  const words = new Acquaintances();
  const message = new Uint8Array(256);
  const view = new DataView(message.buffer);
  const told = (op: number, present: number, nack: number): string => {
    view.setBigUint64(joinViewHeader.at.op, BigInt(op), true);
    view.setUint32(joinViewHeader.at.present, present, true);
    view.setUint32(joinViewHeader.at.nack, nack, true);
    return words.message(message).replace(/^.*, (?=has)/, "");
  };
  message[frame.at.command] = Command.joinView;
  expect(told(5, 0b11111, 0)).toBe("has 1–5, denies none");
  expect(told(20, 0b110110110, 0b1001)).toBe("has 12–13 and 15–16 and 18–19, denies 17 and 20");
  expect(told(40, 2 ** 32 - 1, 2 ** 31)).toBe("has 9–40, denies 9");
});

test("a fitness report: its figures, the replicas that it reaches, and its flags", () => {
  const words = new Uint32Array(64);
  const bytes = new Uint8Array(words.buffer);
  const flags = FitnessFlag.votes | FitnessFlag.resting;
  const fields = { diskMs: 300, lostMs: 20, lag: 2, reaches: 0b101, flags, opAcknowledgedMax: 12 };
  writeFitness(bytes, words, new Uint32Array(4), 7, 1, fields);
  expect(new Acquaintances().message(bytes)).toBe(
    "fitness view 7, disk 300 ms, lost 20 ms, lag 2, reaches r0 r2, votes resting",
  );
});

test("messages that are cut off, or that nobody knows", () => {
  const words = new Acquaintances();
  const message = new Uint8Array(256);
  for (let command = 0; command < 256; command += 1) {
    message[frame.at.command] = command;
    expect(words.message(message)).toMatch(/^[a-z_]+( \S.*)?$/);
  }
  expect(reasonName(1)).toBe("no_session");
  expect(reasonName(99)).toBe("reason 99");
});
