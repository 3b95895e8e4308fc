// @module-tag quick
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  AccessFileError,
  accessFileSizeMax,
  identitiesMax,
  parseAccessFile,
} from "./access-file.ts";
import type { Ledgers } from "./identity.ts";

const digest = "ab".repeat(32);
const fileOf = (...identities: unknown[]) => JSON.stringify({ identities }, null, 1);
const app = { name: "app", certificates: ["app"] };
const has = (ledgers: Ledgers, ledger: number) => ledgers.hasAt(Uint32Array.of(ledger), 0);

test("a stronger right includes the weaker ones", () => {
  const tokens = [`SHA256:${digest.toUpperCase()}`];
  const file = parseAccessFile(fileOf({ ...app, tokens, read: [1], write: [2], admin: [3] }));
  const caller = file.byCertificate.get("app")!;
  const among = (ledgers: Ledgers) => [0, 1, 2, 3, 4].filter((ledger) => has(ledgers, ledger));
  expect([caller.read, caller.write, caller.admin].map(among)).toEqual([[1, 2, 3], [2, 3], [3]]);
  expect(file.byToken.get(digest)).toBe(caller);
  expect(file.plain).toBeNull();
});

test("a list of ledgers holds exactly its numbers", async () => {
  const ledger = fc.oneof(
    fc.integer({ min: 1, max: 20 }),
    fc.integer({ min: 1, max: 2 ** 32 - 1 }),
  );
  await fc.assert(
    fc.property(fc.array(ledger), fc.array(ledger), (read, others) => {
      const caller = parseAccessFile(fileOf({ ...app, read })).identities[0]!;
      for (const number of [0, ...read, ...others]) {
        expect(has(caller.read, number)).toBe(read.includes(number));
      }
    }),
    { seed: 22 },
  );
});

test.each([
  ["", "is empty"],
  ["[]", "has no list of identities"],
  ['{"identities": [], "default": "admin"}', "unknown field 'default' at the top"],
  ['{"identities": [\n{"name": "a",}]}', "is not valid JSON in line 2"],
  ['{"identities": []}\n// none', "is not valid JSON in line 2"],
  ['{"identities": [\n{"name": "a"},\n]}', "is not valid JSON in line 2"],
  ...["CN=app", "tls/app.pem", "app "].map((name) => [
    fileOf({ ...app, certificates: [name] }),
    "write the bare name in a certificate",
  ]),
  [
    '{"identities": [{"name": "a", "write": [1],\n"write": "all"}]}',
    "repeats or escapes a field in line 2",
  ],
  ['{"identities": [{"name": "a", "write": [1], "writ\\u0065": "all"}]}', "repeats or escapes"],
  [fileOf(null), 'no valid "name" in identity 1'],
  [fileOf(app, { ...app, name: "(plain)" }), 'no valid "name" in identity 2'],
  [fileOf({ ...app, writes: "all" }), "unknown field 'writes' in identity 'app'"],
  ['{"identities": [{"name": "a", "__proto__": {"admin": "all"}}]}', "unknown field '__proto__'"],
  [fileOf({ ...app, certificates: "app" }), '"certificates" must be a list'],
  [fileOf({ ...app, certificates: [""] }), '"certificates" must be a list'],
  [fileOf({ ...app, plain: "false" }), '"plain" must be true or false'],
  ...[true, "ALL", 7, null, [0], ["7"], [1.5], [2 ** 32], [-1]].map((write) => [
    fileOf({ ...app, write }),
    '"write" must be "all" or a list of ledgers',
  ]),
  ...["all", ["main"], null, { main: "write" }, { main: true }].map((books) => [
    fileOf({ ...app, books }),
    '"books" must give "read", "post", "force" or "admin"',
  ]),
  [fileOf({ ...app, books: { "shop-*": "read" } }), "no book can be named 'shop-*'"],
  [fileOf({ ...app, books: { "*": "post", main: "read" } }), "cannot have a weaker right"],
  ...[0, 4097, "3"].map((sessions) => [fileOf({ ...app, sessions }), '"sessions" must be a whole']),
  [fileOf(app, { ...app, certificates: ["b"] }), "gives the same name to 'app' and to 'app'"],
  [fileOf(app, { ...app, name: "b" }), "gives the certificate name 'app' to 'app' and to 'b'"],
  [fileOf(...["a", "b"].map((name) => ({ name, tokens: [`sha256:${digest}`] }))), "the same token"],
  [fileOf(...["a", "b"].map((name) => ({ name, plain: true }))), "the plain listener"],
])("%j is refused: %s", (text, message) => {
  expect(() => parseAccessFile(text)).toThrow(AccessFileError);
  expect(() => parseAccessFile(text)).toThrow(message);
});

test.each([fileOf({ ...app, tokens: ["top-secret"] }), "top-secret", '{"identities": top-secret}'])(
  "no message repeats a secret: %j",
  (text) => {
    expect(() => parseAccessFile(text)).toThrow(/^(?!.*secret)/s);
  },
);

test("the largest files are handled, and those beyond the limits refused", () => {
  const many = Array.from({ length: identitiesMax + 1 }, (_, index) => {
    return { name: `app-${index}`, certificates: [`app-${index}`], write: [index + 1] };
  });
  expect(parseAccessFile(fileOf(...many.slice(1))).identities).toHaveLength(identitiesMax);
  expect(() => parseAccessFile(fileOf(...many))).toThrow("more than 10000 identities");
  expect(() => parseAccessFile("[".repeat(accessFileSizeMax))).toThrow("nests too deeply");
  expect(() => parseAccessFile(`"${"\\".repeat(accessFileSizeMax - 1)}`)).toThrow("not valid JSON");
});
