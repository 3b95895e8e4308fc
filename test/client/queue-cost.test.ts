/** Queuing a call takes a few steps, however many calls wait and whatever holds them up. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Pace } from "../../src/client/pace.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { connect, endAll, pass, start, stopTime, transfer, withoutWindows } from "./harness.ts";

beforeEach(stopTime);
afterEach(endAll);
afterEach(() => void vi.restoreAllMocks());

const calls = 10_000;
const stepsMax = 60 * calls;
const ignore = (): void => {};
let steps = 0;

function step(): undefined {
  steps += 1;
  if (steps > stepsMax) throw new Error("the calls take too many steps");
}

/** A step is the visit of one element of an array, or one question to a source. */
function stepsOf(work: () => void): number {
  const methods = ["filter", "some", "every", "find", "findIndex", "findLast", "flatMap"] as const;
  const originals = Object.fromEntries(methods.map((name) => [name, Array.prototype[name]]));
  for (const [name, original] of Object.entries(originals)) {
    function counting(this: unknown[], visit: (...given: unknown[]) => unknown): unknown {
      const counted = (...given: unknown[]): unknown => {
        step();
        return visit(...given);
      };
      return Reflect.apply(original, this, [counted]);
    }
    Object.assign(Array.prototype, { [name]: counting });
  }
  steps = 0;
  try {
    work();
  } finally {
    Object.assign(Array.prototype, originals);
  }
  return steps;
}

/** A client whose replica has answered one write, and answers no more. */
async function setUp(hasWindow = true) {
  if (!hasWindow) withoutWindows();
  vi.spyOn(Pace.prototype, "nextAtMs", "get").mockReturnValue(0);
  const replica = await start();
  replica.level = 8;
  const client = connect([replica]);
  await client.createTransfers([transfer(1n)]);
  replica.onRequest = ignore;
  const send = senderOf(client)!;
  const toBook = (operation: number, book: number, signal?: AbortSignal): void => {
    const sections = [{ operation, cells: 1, rows: 1 }];
    const request = { operation, events: 1, results: 1, sections, scope: { book: `${book}` } };
    send({ ...request, write: ignore, read: ignore }, undefined, signal).catch(ignore);
  };
  const kinds = {
    post: (book: number, signal?: AbortSignal) => toBook(Operation.postEntries, book, signal),
    read: (book: number) => toBook(Operation.readBook, book),
    transfer: () => void client.createTransfers([transfer(2n)]).catch(ignore),
    lookup: () => void client.lookupAccounts([1n]).catch(ignore),
    /** A lane that waits for an answer, and so cannot pack its next call. */
    lane: () => send.offerSource!({ writes: true, hasCalls: true, pack: () => step() ?? null }),
  };
  return { replica, kinds };
}

type Kind = keyof Awaited<ReturnType<typeof setUp>>["kinds"];

test.each<[string, boolean, Kind[], Kind[], boolean?]>([
  ["posts behind a read", true, ["lookup"], ["post"]],
  ["reads behind a write that waits", true, ["lookup", "transfer"], ["read"]],
  ["plain calls among those of books", true, ["lookup"], ["post", "transfer", "read", "lookup"]],
  ["lanes that wait for their reads", true, [], ["read", "lane"]],
  ["posts without a window", false, ["lookup"], ["post", "transfer"]],
  ["posts on full disks", true, ["transfer"], ["post", "transfer"], true],
  ["posts on full disks, without a window", false, ["transfer"], ["post", "transfer"], true],
])("%s take steps in proportion to their number", async (_, hasWindow, first, then, areFull) => {
  const { replica, kinds } = await setUp(hasWindow);
  replica.disksFull = areFull === true;
  for (const kind of first) kinds[kind](0);
  if (areFull) await pass(200);
  const queueAll = (): void => {
    for (let call = 0; call < calls; call += 1) kinds[then[call % then.length]!](call);
  };
  expect(stepsOf(queueAll)).toBeLessThan(stepsMax);
});

test("so do calls that are aborted together", async () => {
  const { kinds } = await setUp();
  const stop = new AbortController();
  kinds.lookup();
  for (let call = 0; call < calls; call += 1) kinds.post(call, stop.signal);
  expect(stepsOf(() => stop.abort())).toBeLessThan(stepsMax);
});
