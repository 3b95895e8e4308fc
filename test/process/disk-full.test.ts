/**
 * No room to grow in the middle of a load: the server stops with one sentence and an exit code. It can be started
 * again as it is, and answers questions; when there is room again everything that it acknowledged is there, once.
 */
import { statSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { type Account, type Transfer, TransferFlags } from "../../src/client/records.ts";
import { startReserve } from "../../src/server/grid-growth.ts";
import { NoReplyError, RawConnection, RawSession } from "../interop/raw-client.ts";
import {
  accountCodec,
  decodeArray,
  encodeArray,
  idCodec,
  transferCodec,
} from "../reference/codec.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { Operation, splitReply } from "../reference/operations.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { everyNth, nightlyTest, sweep } from "../support/sweeps.ts";

afterAll(cleanUp);

const batchSize = 8189;
const mebibyte = 1024 * 1024;
/** Beyond the formatted file: for a few blocks, and for more than what is kept for a start. */
const rooms = [3 * mebibyte, 30 * mebibyte];

/** The n-th full batch: each transfer moves one unit from account 1 to account 2. */
function batch(session: RawSession, n: number, fields: Partial<Transfer> = {}): Uint8Array {
  const transfers = Array.from({ length: batchSize }, (_, i) =>
    makeTransfer(BigInt(n * batchSize + i + 1), 1n, 2n, 1n, fields),
  );
  return session.buildBatches(Operation.createTransfers, [encodeArray(transferCodec, transfers)]);
}

/** Registers a session, and creates the two accounts. */
async function withAccounts(server: ServerProcess): Promise<RawSession> {
  const session = await RawSession.register(server.port);
  await session.call(Operation.createAccounts, [
    encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]),
  ]);
  return session;
}

async function payer(session: RawSession): Promise<Account> {
  const body = await session.call(Operation.lookupAccounts, [encodeArray(idCodec, [1n])]);
  const batches = splitReply(Operation.lookupAccounts, body)!;
  return decodeArray(accountCodec, batches[0]!)[0]!;
}

async function postedDebits(session: RawSession): Promise<bigint> {
  return (await payer(session)).debits_posted;
}

const cases = (["portable", "uring"] as const).flatMap((backend, index) =>
  everyNth(2, rooms, index).map((roomBytes) => [backend, roomBytes] as const),
);

test.each(cases)(
  "%s: the file cannot grow by more than %d bytes",
  sweep,
  async (backend, roomBytes) => {
    const path = freshDataFile();
    const fileSizeMax = statSync(path).size + roomBytes;
    const server = await ServerProcess.start(path, { backend, fileSizeMax });
    const session = await withAccounts(server);
    let acknowledged = 0;
    let request = batch(session, 0);
    try {
      for (; acknowledged < 200; acknowledged += 1) {
        request = batch(session, acknowledged);
        await session.roundTrip(request);
      }
    } catch (error) {
      if (!(error instanceof NoReplyError)) throw error;
    }
    expect(acknowledged).toBeGreaterThan(0);
    expect(acknowledged).toBeLessThan(200);
    const exit = await server.untilEnded();
    expect(exit.signal, server.log).toBe(null);
    expect(exit.code, server.log).not.toBe(0);
    expect(server.log.trim().split("\n").at(-1)).toMatch(/^pacioli: .+\.$/);
    expect(server.log).not.toMatch(/bug/);

    if (roomBytes > startReserve) {
      const full = await ServerProcess.start(path, { backend, fileSizeMax });
      const there = await postedDebits(await RawSession.register(full.port));
      expect([acknowledged, acknowledged + 1]).toContain(Number(there) / batchSize);
      await full.stop();
    }

    const again = await ServerProcess.start(path, { backend });
    session.connection = await RawConnection.open(again.port);
    // The request that got no answer, once more: executed now, or answered from before.
    await session.roundTripRetrying(request);
    expect(await postedDebits(session)).toBe(BigInt((acknowledged + 1) * batchSize));
    await session.roundTripRetrying(batch(session, acknowledged + 1));
    expect(await postedDebits(session)).toBe(BigInt((acknowledged + 2) * batchSize));
    await again.stop();
  },
);

nightlyTest(
  "a server that is started on the full disk again and again, while a client repeats its change, uses nothing up",
  async () => {
    const path = freshDataFile();
    const fileSizeMax = statSync(path).size + 30 * mebibyte;
    const server = await ServerProcess.start(path, { fileSizeMax });
    const writer = await withAccounts(server);
    let sent = 0;
    const fill = async (): Promise<void> => {
      for (; ; sent += 1) await writer.roundTrip(batch(writer, sent));
    };
    await expect(fill()).rejects.toThrow(NoReplyError);
    await server.untilEnded();

    let log = "";
    for (let start = 0; start < 12; start += 1) {
      const full = await ServerProcess.start(path, { fileSizeMax });
      const session = await RawSession.register(full.port);
      await postedDebits(session);
      // Answered, or the end of this server, or left waiting.
      await session.roundTrip(batch(session, sent + 1 + start), 1000).catch((error: unknown) => {
        if (!(error instanceof NoReplyError)) throw error;
      });
      log = full.log;
      if (full.exit === null) await full.kill();
    }
    expect(log).toContain("this server still serves reads");

    const roomy = await ServerProcess.start(path);
    const last = await RawSession.register(roomy.port);
    const before = await postedDebits(last);
    await last.roundTrip(batch(last, sent + 100));
    expect(await postedDebits(last)).toBe(before + BigInt(batchSize));
    await roomy.stop();
  },
);

nightlyTest(
  "on the full disk no pending transfer expires, which would need room as well",
  async () => {
    const path = freshDataFile();
    const fileSizeMax = statSync(path).size + 30 * mebibyte;
    const server = await ServerProcess.start(path, { fileSizeMax });
    const writer = await withAccounts(server);
    const timeout = 8;
    const fill = async (): Promise<void> => {
      for (let sent = 0; ; sent += 1) {
        await writer.roundTrip(batch(writer, sent, { flags: TransferFlags.pending, timeout }));
      }
    };
    await expect(fill()).rejects.toThrow(NoReplyError);
    await server.untilEnded();
    const overMs = Date.now() + (timeout + 1) * 1000;

    /** What is reserved at the start of a server, which then goes on until this moment. */
    const reserved = async (untilMs: number): Promise<bigint> => {
      const full = await ServerProcess.start(path, { fileSizeMax });
      const { debits_pending } = await payer(await RawSession.register(full.port));
      while (Date.now() < untilMs) await new Promise((resolve) => setTimeout(resolve, 50));
      await full.kill();
      return debits_pending;
    };
    const before = await reserved(overMs);
    expect(before).toBeGreaterThan(0n);
    expect(await reserved(0)).toBe(before);

    const roomy = await ServerProcess.start(path);
    const last = await RawSession.register(roomy.port);
    while ((await payer(last)).debits_pending > 0n) {
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    await roomy.stop();
  },
);
