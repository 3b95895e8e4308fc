/** Answers a query that has left the line of requests, while nothing else happens to the ledger: for tests that ask it directly. */
import { assert } from "../../src/core/assert.ts";
import { messageSizeMax } from "../../src/core/limits.ts";
import { QueryRun } from "../../src/ledger/query-run.ts";
import { Progress } from "../../src/ledger/slice.ts";
import type { StateMachine } from "../../src/ledger/state-machine.ts";
import type { QueryStore } from "../../src/ledger/store.ts";

const reply = new Uint32Array(messageSizeMax / 4);
const replyBytes = new Uint8Array(reply.buffer);

/**
 * Right after `commit` has said `unanswered`. It reads as requests in the line do: queries of clients may be under way.
 * @param advance - Lets a read go on.
 * @param prepare - Sees the run before it begins.
 * @param Run - That of the machine's release, if it is not this one.
 * @returns The reply's body, valid until the next call.
 */
export function answerAlone(
  machine: StateMachine,
  advance: () => void,
  prepare?: (run: QueryRun) => void,
  Run = QueryRun,
): Uint8Array {
  const { state, store, batchSizeLimit } = machine as unknown as Inside;
  const request = machine.leave();
  request.reply = reply;
  request.replyBytes = replyBytes;
  let reading = false;
  const reads: QueryStore = {
    fetch: (...fetch) => store.fetch(...fetch),
    createCursor: () => store.indexes.createCursor(),
  };
  const run = new Run(state, store, reads, batchSizeLimit, () => {
    reading = false;
  });
  const wait = (): void => {
    while (reading) advance();
  };
  prepare?.(run);
  run.begin(request);
  for (;;) {
    reading = true;
    const progress = run.step();
    if (progress === Progress.done) break;
    if (progress === Progress.reading) wait();
    if (progress !== Progress.line) continue;
    machine["beginWork"]();
    for (reading = true; !run.visit(); reading = true) wait();
    if (run.endsInLine) break;
  }
  const size = run.finish();
  assert(size <= replyBytes.length, "the reply fits a message");
  return replyBytes.subarray(0, size);
}

interface Inside {
  readonly state: ConstructorParameters<typeof QueryRun>[0];
  readonly store: ConstructorParameters<typeof QueryRun>[1];
  readonly batchSizeLimit: number;
}
