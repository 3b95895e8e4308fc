// @module-tag quick
/** Programs tell a value of a wrong type from one out of range by the error's class, for every field and also in a call of one event. */
import { afterAll, expect, test } from "vitest";
import { type Account, createClient } from "../../src/client/index.ts";
import { makeAccount } from "../reference/make.ts";

/** Nothing of these calls is sent, so nobody has to listen. */
const client = createClient({ cluster_id: 0n, replica_addresses: ["3001"] });
afterAll(() => client.destroy());

const account = makeAccount(1n);

test.each(Object.keys(account))("%s", async (field) => {
  const call = (value: unknown) => client.createAccounts([{ ...account, [field]: value }]);
  for (const wrong of ["1", null, true]) await expect(call(wrong)).rejects.toThrow(TypeError);
  const wide = typeof account[field as keyof Account] === "bigint";
  for (const wrong of wide ? [-1n, 2n ** 128n] : [-1, 2 ** 32, 1.5]) {
    await expect(call(wrong)).rejects.toThrow(RangeError);
  }
});
