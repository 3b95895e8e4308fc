// @module-tag quick
/** Nothing here connects. test/feeds/networks.test.ts does. */
import { expect, test } from "vitest";
import { type Dial, routeTo } from "./route.ts";

/** Each lookup gets the next answer. */
const answering = (...answers: string[][]): Dial => ({
  lookup: (_name, _options, onDone) =>
    onDone(
      null,
      answers.shift()!.map((address) => ({ address, family: 4 })),
    ),
});

test.each([
  ["127.8.0.1", [], true],
  ["::ffff:7f00:1", [], true],
  ["0.0.0.0", [], true],
  ["10.0.0.1", [], false],
  ["db", ["127.0.1.1", "::1"], true],
  ["db", ["127.0.0.1", "10.0.0.1"], false],
  ["localhost", ["10.0.0.1"], false],
  ["127.0.0.1.test", ["10.0.0.1"], false],
])("the host %s with the addresses %j is local: %s", async (host, addresses, isLocal) => {
  expect(await routeTo(host, answering(addresses))).toMatchObject({ isLocal });
});

test("a route keeps the addresses by which it was judged", async () => {
  const { dial } = await routeTo("db", answering(["127.0.0.1"], ["10.0.0.1"]));
  const found = await new Promise((resolve) =>
    dial.lookup("db", { all: true }, (_, all) => resolve(all)),
  );
  expect(found).toEqual([{ address: "127.0.0.1", family: 4 }]);
});
