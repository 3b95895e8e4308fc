// @module-tag quick
import { expect, test } from "vitest";
import { plainBuffer } from "../../../test/support/plain-buffer.ts";
import { largeMessageSize, MessagePool } from "../../bus/message-pool.ts";
import { pipelinePrepareMax } from "../../core/limits.ts";
import { requestHeader } from "../../wire/header.ts";
import type { ConsensusParts } from "../parts.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import { WaitingReads } from "./waiting-reads.ts";

test("a primary holds a burst of large reads, and makes room for prepares once it follows", () => {
  const large = 3 * pipelinePrepareMax;
  const pool = new MessagePool(plainBuffer, { small: 1, large });
  const state = { replicaCount: 3, isNormalPrimary: true };
  const reads = new WaitingReads(
    { state, readIndex: { request: () => 1 } } as unknown as ConsensusParts,
    { pool, replyPool: pool, sessions: { clientsMax: 64 } } as unknown as ReplicaOptions,
  );
  const offerAll = (): void => {
    for (let client = 1; client <= large; client += 1) {
      const message = pool.get(largeMessageSize)!;
      message.words[requestHeader.word.client] = client;
      reads.hold(message);
      pool.unref(message);
    }
  };
  offerAll();
  reads.tick();
  expect(pool.free(true)).toBe(pipelinePrepareMax);
  state.isNormalPrimary = false;
  reads.tick();
  expect(pool.free(true)).toBe(2 * pipelinePrepareMax);
  offerAll();
  expect(pool.free(true)).toBe(2 * pipelinePrepareMax);
});
