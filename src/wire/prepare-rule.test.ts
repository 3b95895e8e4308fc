// @module-tag quick
/** The rules for prepares. replica-rules.test.ts also compares them with a model. */
import { describe, expect, test } from "vitest";
import { type Frame, frameOf } from "../../test/wire/bytes.ts";
import * as make from "../../test/wire/replica-samples.ts";
import { groupOf, holds, noop, prepareHolds, rootPrepare } from "../../test/wire/rule-helpers.ts";
import { u64WriteNumber } from "../core/u128.ts";
import { Operation } from "../protocol/operations.ts";
import { frame, groupEntry, prepareHeader } from "./header.ts";

describe("prepares", () => {
  const { word, at } = prepareHeader;

  test("op, commit and timestamp are possible", () => {
    const number = (place: number, value: number) => (target: Frame) =>
      u64WriteNumber(target.words, place, value);
    expect(prepareHolds(number(word.op, 0))).toBe(false);
    expect(prepareHolds(number(word.op, 2 ** 53 - 1))).toBe(true);
    expect(prepareHolds(number(word.op, 2 ** 53))).toBe(false);
    expect(prepareHolds(number(word.commit, 69))).toBe(true);
    expect(prepareHolds(number(word.commit, 70))).toBe(false);
    expect(prepareHolds(number(word.timestamp, 0))).toBe(false);
    expect(
      prepareHolds((target) =>
        target.words.fill(0x7fff_ffff, word.timestamp + 1, word.timestamp + 2),
      ),
    ).toBe(true);
    expect(
      prepareHolds((target) =>
        target.words.fill(0x8000_0000, word.timestamp + 1, word.timestamp + 2),
      ),
    ).toBe(false);
  });

  test("operations that the log knows, and no others", () => {
    const known: number[] = [];
    for (let operation = 0; operation < 256; operation += 1) {
      const held = prepareHolds((target) => {
        target.bytes[at.operation] = operation;
      });
      if (held) known.push(operation);
    }
    // Register, pulse and group look different from a request of a client with a number.
    const expected = [Operation.noop];
    for (let operation = 129; operation <= 147; operation += 1) expected.push(operation as 6);
    expect(known).toEqual([...expected, 240, 241, 242, 243, 244, 245, 246, 247]);
  });

  test.each([
    [7, Operation.postEntries, 131, true],
    [7, Operation.writeBundle, 1, true],
    [200, Operation.postEntries, 1, true],
    [7, Operation.postEntries, 132, false],
    [7, Operation.changeBook, 1, false],
    [6, Operation.postEntries, 1, false],
    [0, Operation.postEntries, 1, false],
  ])(
    "at level %i, operation %i may have the expiry byte %i: %s",
    (level, operation, expiry, may) => {
      const change = ({ bytes }: Frame) => bytes.set([operation, 1, level, expiry], at.operation);
      expect(prepareHolds(change)).toBe(may);
    },
  );

  test("the root is never sent", () => {
    const root = rootPrepare();
    expect(holds(root)).toBe(false);
  });

  test("a request of a client has a client, a release and a number", () => {
    expect(prepareHolds((t) => t.words.fill(0, word.client, word.client + 4))).toBe(false);
    expect(prepareHolds((t) => t.words.fill(0, frame.word.release, frame.word.release + 1))).toBe(
      false,
    );
    expect(prepareHolds((t) => t.words.fill(0, word.request, word.request + 1))).toBe(false);
    expect(prepareHolds((t) => t.bytes.fill(2, at.requests, at.requests + 1))).toBe(false);
    expect(prepareHolds((t) => t.bytes.fill(0, at.requests, at.requests + 1))).toBe(false);
    expect(prepareHolds((t) => t.bytes.fill(6, frame.at.replica, frame.at.replica + 1))).toBe(
      false,
    );
    expect(prepareHolds(noop, 4)).toBe(false);
  });

  test("registers, pulses and groups have their sizes and nothing of a request's", () => {
    for (const sample of [make.pulse, groupOf]) {
      for (const place of [frame.word.release, word.client, word.requestChecksum, word.request]) {
        const target = sample(70);
        target.words[place] = 1;
        expect(holds(target), `word ${place}`).toBe(false);
      }
    }
    const register = make.register(70);
    register.words[word.request] = 1;
    expect(holds(register)).toBe(false);
    register.words[word.request] = 0;
    register.words[frame.word.size] = 256;
    expect(holds(register)).toBe(false);
    const pulse = frameOf(512);
    pulse.bytes.set(make.pulse(70).bytes);
    pulse.words[frame.word.size] = 260;
    expect(holds(pulse)).toBe(false);
  });

  test("a group's table describes its bodies", () => {
    const entry = groupOf().words.length - 16;
    const cases: readonly (readonly [string, number, number])[] = [
      ["a request of nobody", groupEntry.word.client, 0],
      ["no session", groupEntry.word.session, 0],
      ["no number", groupEntry.word.request, 0],
      ["no release", groupEntry.word.release, 0],
      ["bodies too short", groupEntry.word.bodySize, 124],
      ["bodies too long", groupEntry.word.bodySize, 132],
      ["a body larger than the message", groupEntry.word.bodySize, 0xffff_fffc],
      ["a register", groupEntry.word.operation, Operation.register],
      ["a group", groupEntry.word.operation, Operation.group],
      ["a pulse", groupEntry.word.operation, Operation.pulse],
      ["an unknown operation", groupEntry.word.operation, 200],
      ["reserved bytes beside the operation", groupEntry.word.operation, 0x100 + 147],
      ["reserved bytes", groupEntry.word.operation + 1, 1],
      ["reserved bytes at the end", groupEntry.word.operation + 2, 1],
    ];
    for (const [name, place, value] of cases) {
      const target = groupOf();
      expect(holds(target)).toBe(true);
      target.words[entry + place] = value;
      expect(holds(target), name).toBe(false);
    }
    const one = groupOf();
    one.bytes[at.requests] = 1;
    expect(holds(one)).toBe(false);
    one.bytes[at.requests] = 65;
    expect(holds(one)).toBe(false);
  });
});
