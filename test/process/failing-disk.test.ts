import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { expectProgramPasses } from "../file-systems/run-program.ts";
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
import { needs } from "../support/systems.ts";

const losePages = createRequire(import.meta.url)("./lose-pages.cjs") as (path: string) => void;

afterAll(async () => {
  vi.unstubAllEnvs();
  await cleanUp();
});

async function postedDebits(session: RawSession): Promise<bigint> {
  const body = await session.call(Operation.lookupAccounts, [encodeArray(idCodec, [1n])]);
  return decodeArray(accountCodec, splitReply(Operation.lookupAccounts, body)![0]!)[0]!
    .debits_posted;
}

function transfer(session: RawSession, id: bigint): Uint8Array {
  const events = encodeArray(transferCodec, [makeTransfer(id, 1n, 2n, 1n)]);
  return session.buildBatches(Operation.createTransfers, [events]);
}

test("after a failed write the disk is believed, not memory", async () => {
  const path = freshDataFile();
  vi.stubEnv("PACIOLI_ADDON_PATH", join(import.meta.dirname, "forgetful-cache.cjs"));
  vi.stubEnv("PACIOLI_TEST_FILE", path);
  const options = { backend: "portable", args: ["--direct-io=off"] } as const;
  const server = await ServerProcess.start(path, { ...options, mayEnd: true });
  const session = await RawSession.register(server.port);
  await session.call(Operation.createAccounts, [
    encodeArray(accountCodec, [makeAccount(1n), makeAccount(2n)]),
  ]);
  await session.roundTrip(transfer(session, 1n));

  writeFileSync(`${path}.failing`, "");
  const lost = transfer(session, 2n);
  await expect(session.roundTrip(lost)).rejects.toThrow(NoReplyError);
  expect((await server.untilEnded()).code, server.log).toBe(1);
  rmSync(`${path}.failing`);

  const restarted = await ServerProcess.start(path, options);
  const second = await RawSession.register(restarted.port);
  const shown = await postedDebits(second);
  expect(shown).toBe(1n);
  await restarted.kill();

  losePages(path); // The power cut.
  const last = await ServerProcess.start(path, options);
  const third = await RawSession.register(last.port);
  expect(await postedDebits(third)).toBe(shown);
  session.connection = await RawConnection.open(last.port);
  await session.roundTripRetrying(lost);
  expect(await postedDebits(third)).toBe(2n);
  await last.stop();
});

test("the same over ext4 on a disk that fails", needs("loopDevices"), (context) => {
  expectProgramPasses(context, "failing-disk.mjs", "uring");
});
