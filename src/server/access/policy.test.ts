// @module-tag quick
import { expect, test } from "vitest";
import { parseAccessFile } from "./access-file.ts";
import { Policy } from "./policy.ts";

test.each([
  { given: [undefined], limits: [64], needed: 1 },
  { given: [undefined, undefined, undefined], limits: [21, 21, 21], needed: 3 },
  { given: [40, undefined, undefined], limits: [40, 12, 12], needed: 42 },
  { given: [500, undefined], limits: [64, 1], needed: 501 },
])("of 64 sessions, identities with the limits $given get $limits", ({ given, limits, needed }) => {
  const identities = given.map((sessions, at) => {
    return { name: `app${at}`, certificates: [`app${at}`], read: "all", sessions };
  });
  const policy = new Policy(parseAccessFile(JSON.stringify({ identities })));
  expect(policy.file!.identities.map((caller) => policy.sessionsMaxOf(caller, 64))).toEqual(limits);
  expect(policy.sessionsNeeded).toBe(needed);
});

test.each([
  { names: ["app"], limit: 32 },
  { names: null, limit: 64 },
])("without a file, a client named $names gets $limit of 64 sessions", ({ names, limit }) => {
  const policy = new Policy(null);
  const caller = policy.identify({ plain: false, names, token: null });
  expect(typeof caller !== "string" && policy.sessionsMaxOf(caller, 64)).toBe(limit);
});
