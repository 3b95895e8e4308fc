/** Helpers for the tests of the rules for prepares and for other messages between replicas. */
import { expect } from "vitest";
import { headerSize } from "../../src/core/limits.ts";
import { u64WriteNumber } from "../../src/core/u128.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { HeaderRule, headerRule } from "../../src/wire/frame-check.ts";
import { frame, groupEntry, prepareHeader } from "../../src/wire/header.ts";
import type { Frame } from "./bytes.ts";
import * as make from "./replica-samples.ts";

export function holds(target: Frame): boolean {
  const rule = headerRule(target.bytes, target.words, 0);
  expect(rule === HeaderRule.ok || rule === HeaderRule.violated).toBe(true);
  return rule === HeaderRule.ok;
}

/** A prepare with a field changed; `act` sees it before it is sealed. */
export function prepareHolds(act: (target: Frame) => void, bodySize = 0): boolean {
  return holds(make.prepare(70, bodySize, act));
}

export function noop({ bytes }: Frame): void {
  bytes[prepareHeader.at.operation] = Operation.noop;
}

/** A group of two requests with bodies of 128 bytes each. */
export function groupOf(op = 70): Frame {
  const target = make.group(op, 256 + 2 * groupEntry.size);
  for (let index = 0; index < 2; index += 1) {
    const entry = (headerSize + 256 + index * groupEntry.size) / 4;
    target.words.set([1, 2, 3, 4, 5, 0, 0, 0], entry);
    u64WriteNumber(target.words, entry + groupEntry.word.session, 12);
    target.words[entry + groupEntry.word.request] = 3;
    target.words[entry + groupEntry.word.release] = 0x1109;
    target.words[entry + groupEntry.word.bodySize] = 128;
    target.words[entry + groupEntry.word.operation] = Operation.lookupAccounts;
  }
  sealHeader(target.bytes, target.words, 0);
  return target;
}

/** Op 0, as each replica makes it from the format options. */
export function rootPrepare(): Frame {
  return make.prepare(0, 256, ({ bytes, words }) => {
    words.fill(0, frame.word.view, frame.word.release + 1);
    words.fill(0, 32, 64);
    bytes[frame.at.replica] = 0;
    bytes[prepareHeader.at.operation] = Operation.root;
  });
}
