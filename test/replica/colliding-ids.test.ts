// @module-tag quick
/** An attacker who knows the hash seed can choose colliding ids, so each start draws a new seed. */
import { expect, test } from "vitest";
import { collidingId } from "../ledger/colliding-id.ts";
import { accountCodec, encodeArray, idCodec } from "../reference/codec.ts";
import { makeAccount } from "../reference/make.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { formatMemoryFile, Harness, TestTime } from "./harness.ts";
import { Log } from "./log.ts";
import { TestClient } from "./test-client.ts";

test("accounts whose ids were chosen to collide are found with one look at each", () => {
  let looks = 0;
  const harness = new Harness(formatMemoryFile(1), new Log(), new TestTime(), {
    onComposed: ({ storage: { accounts } }) => {
      const want = accounts.want.bind(accounts);
      accounts.want = (row) => {
        looks += 1;
        return want(row);
      };
    },
  });
  expect(harness.open()).toBe(true);
  const client = new TestClient(1);
  const answer = (request: Uint8Array): Uint8Array => {
    harness.deliver(request);
    harness.settle();
    const reply = harness.replies.pop()!;
    client.accept(reply);
    return reply.body;
  };
  answer(client.register());
  const ids = Array.from({ length: 200 }, (_, index) => collidingId(index + 1));
  const accounts = encodeArray(
    accountCodec,
    ids.map((id) => makeAccount(id)),
  );
  const { createAccounts, lookupAccounts } = Operation;
  answer(client.request(createAccounts, encodeRequest(createAccounts, [accounts])));
  looks = 0;
  const query = encodeRequest(lookupAccounts, [encodeArray(idCodec, ids)]);
  const found = answer(client.request(lookupAccounts, query));
  expect(found.length).toBeGreaterThan(ids.length * 128);
  expect(looks).toBe(ids.length);
});
