// @module-tag quick
import { expect, test } from "vitest";
import { headerSize } from "../core/limits.ts";
import { Operation } from "../protocol/operations.ts";
import { RequestFields, writeRequest } from "./build.ts";
import { HeaderRule, headerRule } from "./frame-check.ts";

const read = { operation: Operation.lookupAccounts };
const large = { bodySize: 16_384 - headerSize + 4 };

test.each<[Partial<RequestFields>, boolean]>([
  [{ lane: 8, answered: 7, previous: 8, bodySize: 16_384 - headerSize }, true],
  [{ lane: 9 }, false],
  [{ lane: 0, answered: 1 }, false],
  [{ lane: 0, previous: 1 }, false],
  [{ answered: 8 }, true],
  [{ answered: 9 }, false],
  [{ answered: 8, previous: 8 }, false],
  [{ previous: 9 }, false],
  [{ operation: Operation.noop }, false],
  [{ ...large, lane: 2 }, true],
  [{ ...large, previous: 8 }, false],
  [{ ...read, previous: 8 }, true],
  [{ ...read, ...large }, true],
  [{ ...read, ...large, lane: 2 }, false],
  [{ ...read, ...large, previous: 8 }, false],
])("request 9 with %j is valid: %s", (changes, isValid) => {
  const usual = {
    release: 1,
    session: 1,
    request: 9,
    lane: 1,
    operation: Operation.createTransfers,
  };
  const fields = Object.assign(new RequestFields(), usual, changes);
  fields.client[0] = 1;
  const bytes = new Uint8Array(headerSize + fields.bodySize);
  const words = new Uint32Array(bytes.buffer);
  writeRequest(bytes, words, 0, fields);
  expect(headerRule(bytes, words, 0)).toBe(isValid ? HeaderRule.ok : HeaderRule.violated);
});
