// @module-tag quick
import dns from "node:dns";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { answerAgeMsMax, SinkAddresses } from "./sink-addresses.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setTimeout", "performance"] }));
afterEach(() => void vi.useRealTimers().restoreAllMocks());

/** From now on, lookups end with these addresses or this error code. */
function answer(result: string[] | string, afterMs = 0) {
  return vi
    .spyOn(dns.promises, "lookup")
    .mockClear()
    .mockImplementation(async () => {
      await new Promise((resolve) => setTimeout(resolve, afterMs));
      if (typeof result === "string") throw Object.assign(new Error(result), { code: result });
      return result.map((address) => ({ address, family: 4 })) as never;
    });
}

/** What a session has to dial after a second. */
async function open(addresses: SinkAddresses, session = addresses.forSession()): Promise<string> {
  let result = "nothing yet";
  session.lookup("sink", { all: true }, (error, found) => {
    result = error?.code ?? (found as dns.LookupAddress[]).map(({ address }) => address).join();
  });
  await vi.advanceTimersByTimeAsync(1000);
  return result;
}

test("each address comes first in turn, and a new one at once", async () => {
  const addresses = new SinkAddresses();
  for (const [found, order] of [
    ["a,b,c", "a,b,c"],
    ["c,a,b", "b,c,a"],
    ["a,b,c", "c,a,b"],
    ["a,d", "d,a"],
  ] as const) {
    answer(found.split(","));
    expect(await open(addresses)).toBe(order);
  }
});

test("a session begins at the chosen address, and then stays with the one that serves", async () => {
  const addresses = new SinkAddresses((count) => count - 1);
  const session = addresses.forSession();
  answer(["a", "b", "c"]);
  expect(await open(addresses, session)).toBe("c,a,b");
  addresses.prefer("b");
  expect(await open(addresses, session)).toBe("b,c,a");
});

test("slow lookups run one at a time, delay only the first connection, and still follow a move", async () => {
  const addresses = new SinkAddresses();
  answer(["a"], 5000);
  expect(await open(addresses)).toBe("nothing yet");
  await vi.advanceTimersByTimeAsync(5000);
  const lookup = answer(["b"], 5000);
  expect([await open(addresses), await open(addresses)]).toEqual(["a", "a"]);
  expect(lookup).toHaveBeenCalledOnce();
  await vi.advanceTimersByTimeAsync(5000);
  expect(await open(addresses)).toBe("b");
});

test.each([
  ["EAI_AGAIN", 0, "a"],
  ["EAI_AGAIN", answerAgeMsMax, "EAI_AGAIN"],
  ["ENOTFOUND", 0, "ENOTFOUND"],
])("a lookup that fails with %s, %i ms after a good one, gives %s", async (code, ageMs, result) => {
  const addresses = new SinkAddresses();
  answer(["a"]);
  await open(addresses);
  await vi.advanceTimersByTimeAsync(ageMs);
  answer(code);
  expect(await open(addresses)).toBe(result);
});
