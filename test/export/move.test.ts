/** A move and an exact import give the same ledger, with its retries and deadlines, or they fail. */
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { writeAccount, writeTransfer } from "../../src/client/codec.ts";
import {
  AccountFlags,
  amount_max,
  CreateAccountStatus,
  CreateTransferStatus,
  createClient,
  type ExtendedClient,
  type NewTransfer,
  type Transfer,
  TransferFlags,
} from "../../src/client/index.ts";
import { senderOf, withSender } from "../../src/client/raw-requests.ts";
import { headerSize } from "../../src/core/limits.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { releaseNumber } from "../../src/protocol/release.ts";
import { EvictionReason } from "../../src/protocol/status.ts";
import { newPage, recordWords } from "../../src/tools/copy/history/page.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger, takesExactImport } from "../../src/tools/copy/import/import-ledger.ts";
import { checkMove } from "../../src/tools/copy/move/check.ts";
import { sendCopies } from "../../src/tools/copy/move/copies.ts";
import { movePass } from "../../src/tools/copy/move/move.ts";
import { scratchMemory } from "../../src/wal/headers.ts";
import { sealHeader } from "../../src/wire/build.ts";
import { Command, evictionHeader, frame, pongClientHeader } from "../../src/wire/header.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { startFresh } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";
import {
  closeAll,
  emptyLedger,
  exported,
  fillBooks,
  move,
  newPath,
  open,
  send,
  untilReleased,
} from "./ledgers.ts";

const {
  linked,
  pending,
  post_pending_transfer: post,
  void_pending_transfer,
  balancing_debit,
  closing_debit,
} = TransferFlags;
const second = 1_000_000_000n;

let original: Ledger;
let stepwise: Ledger;
beforeAll(async () => {
  [original, stepwise] = [await emptyLedger(), await emptyLedger()];
  let compareSince = 0n;
  await fillBooks(original, async () => {
    compareSince = (await movePass({ source: original, target: stepwise, compareSince }))
      .comparedUntil;
  });
});
afterAll(closeAll);

async function expectSame(copy: ExtendedClient, source: ExtendedClient): Promise<void> {
  expect(await copy.queryAccounts({})).toEqual(await source.queryAccounts({}));
  expect(await copy.getChangeEvents({})).toEqual(await source.getChangeEvents({}));
}

async function statuses(client: ExtendedClient, transfers: NewTransfer[]): Promise<string[]> {
  return (await client.createTransfers(transfers)).map(
    ({ status }) => CreateTransferStatus[status],
  );
}

async function checked(source: Ledger) {
  const { path, until } = await exported(source, "accounts");
  return checkFiles({
    accounts: path,
    transfers: (await exported(source, "transfers", { until })).path,
    edited: false,
  });
}

/** Accounts 1 to 3, from 1970. */
async function oldLedger(): Promise<Ledger> {
  const ledger = await emptyLedger();
  const page = newPage(3);
  for (const [row, id] of [1n, 2n, 3n].entries())
    writeAccount(page, row * recordWords, makeAccount(id, { timestamp: 10n * id }));
  await sendCopies(ledger, Operation.copyAccounts, page);
  return ledger;
}

async function copy(ledger: Ledger, ...rows: Transfer[]): Promise<string[]> {
  const page = newPage(rows.length);
  for (const [row, transfer] of rows.entries()) writeTransfer(page, row * recordWords, transfer);
  return Array.from(
    await sendCopies(ledger, Operation.copyTransfers, page),
    (status) => CreateTransferStatus[status]!,
  );
}

const paid = (id: bigint, timestamp: bigint, more = {}): Transfer =>
  makeTransfer(id, 1n, 2n, 5n, { timestamp, ...more });
const hold = (id: bigint, timestamp: bigint): Transfer =>
  paid(id, timestamp, { flags: pending, timeout: 1 });
const expiry = (pending_id: bigint, timestamp: bigint): Transfer =>
  paid(0n, timestamp, { pending_id });

test("one pass, many passes and an import give the same events and answers", async () => {
  const [moved, imported] = [await emptyLedger(), await emptyLedger()];
  const all = { accounts: 11, transfers: 23 };
  expect(await movePass({ source: original, target: moved, finishes: true })).toMatchObject({
    copied: all,
    compared: all,
  });
  await importLedger(imported, await checked(original), undefined, true);
  for (const ledger of [moved, stepwise, imported]) {
    await expectSame(ledger, original);
    expect(await ledger.createAccounts([{ id: 5n, ledger: 1, code: 1 }])).toMatchObject([
      { status: CreateAccountStatus.exists },
    ]);
    expect(
      await statuses(ledger, [
        move(100n, 1n, 2n, 100n, { user_data_128: 5n }),
        move(102n, 2n, 1n, 10n, { flags: pending, timeout: 3600, user_data_64: 7n }),
        { id: 105n, pending_id: 104n, flags: void_pending_transfer },
        { id: 107n, pending_id: 106n, amount: amount_max, flags: post },
        move(118n, 2n, 9n, 500n, { flags: balancing_debit }),
        move(101n, 3n, 1n, 40n, { flags: linked }),
        move(900n, 1n, 5n, 1n),
        { id: 901n, pending_id: 117n, amount: 1n, flags: post },
      ]),
    ).toEqual([...Array(6).fill("exists"), "linked_event_failed", "pending_transfer_expired"]);
  }
});

nightlyTest(
  "overdue holds wait for the last pass, through checkpoints, backups and undo",
  async () => {
    const source = await oldLedger();
    await copy(source, hold(1n, 100n), hold(2n, 101n), hold(3n, 102n));
    const [path, backup, ids, restored] = [
      newPath("db"),
      newPath("d"),
      newPath("txt"),
      newPath("db"),
    ];
    let target = await openLedger(path);
    await movePass({ source, target });
    await target.backup(backup);
    // Enough ops for a checkpoint.
    for (let op = 0; op < 200; op += 1) await copy(target, hold(1n, 100n));
    await target.close();
    writeFileSync(ids, "2");
    const restore = ["restore", `--from=${backup}`];
    expect((await pacioliHere([...restore, `--without=${ids}`, restored])).stderr).toContain(
      "not newer than a move",
    );
    expect(await pacioliHere([...restore, restored])).toMatchObject({ status: 0 });

    await copy(source, paid(4n, 200n, { flags: post, pending_id: 1n }), expiry(2n, 2n * second));
    for (const file of [path, restored]) {
      target = await openLedger(file);
      await movePass({ source, target });
      await expectSame(target, source);
      await movePass({ source, target, finishes: true });
      await untilReleased(target, 1n);
      expect(await target.lookupAccounts([1n])).toMatchObject([{ debits_posted: 5n }]);
      await target.close();
    }
  },
);

nightlyTest(
  "undo removes a transfer from after a move, and keeps the copied expiries",
  async () => {
    const [path, backup, ids, restored] = [
      newPath("db"),
      newPath("d"),
      newPath("txt"),
      newPath("db"),
    ];
    const target = await openLedger(path);
    await movePass({ source: original, target, finishes: true });
    await send(target, [move(666n, 1n, 5n, 1n)]);
    await target.backup(backup);
    await target.close();
    writeFileSync(ids, "666");
    expect(
      await pacioliHere(["restore", `--from=${backup}`, `--without=${ids}`, restored]),
    ).toMatchObject({ status: 0, stderr: "" });
    const undone = await openLedger(restored);
    await expectSame(undone, original);
    await undone.close();
  },
);

test("holds expire after an import, which can still be resumed, and after an ordinary transfer", async () => {
  const [source, target] = [await oldLedger(), await emptyLedger()];
  await copy(source, { ...hold(1n, 100n), flags: pending | closing_debit });
  const files = await checked(source);
  await importLedger(target, files, undefined, true);
  await untilReleased(target, 1n);
  expect((await importLedger(target, files, undefined, true)).skipped).toBe(4);
  await send(source, [move(2n, 2n, 3n, 1n)]);
  await untilReleased(source, 1n);
  expect(await source.lookupAccounts([1n])).toEqual(await target.lookupAccounts([1n]));
});

test("an import stays inexact if it began so", async () => {
  const [files, begun] = [await checked(original), await emptyLedger()];
  expect(await takesExactImport(begun, files)).toBe(true);
  await importLedger(begun, files);
  expect(await takesExactImport(begun, files)).toBe(false);
});

/** Starts a server whose pongs show no format level, which is how a client knows TigerBeetle. Returns its port. */
async function likeTigerBeetle(): Promise<number> {
  const { server } = await startFresh();
  const relay = createServer((near) => {
    const far = connect(server.port, "127.0.0.1").on("error", () => {});
    near
      .on("error", () => {})
      .on("close", () => far.destroy())
      .pipe(far);
    let rest = Buffer.alloc(0);
    far.on("data", (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= headerSize && rest.length >= rest.readUInt32LE(frame.at.size)) {
        const bytes = new Uint8Array(rest.subarray(0, rest.readUInt32LE(frame.at.size)));
        rest = rest.subarray(bytes.length);
        if (bytes[frame.at.command] === Command.pongClient) {
          bytes.fill(0, pongClientHeader.at.pingTimestampMonotonic);
          sealHeader(bytes, new Uint32Array(bytes.buffer), 0);
        }
        near.write(bytes);
      }
    });
  });
  onTestFinished(() => void relay.close());
  await new Promise<void>((done) => relay.listen(0, "127.0.0.1", done));
  return (relay.address() as AddressInfo).port;
}

test("a TigerBeetle gets an inexact import, and can be exported and moved", async () => {
  const { accounts, transfers } = await checked(original);
  const port = await likeTigerBeetle();
  const paths = [accounts, transfers].map(({ file }) => file.table.path);
  const plain = ["import", `--addresses=${port}`, ...paths];
  for (const more of [[], ["--dry-run"], ["--edited"]]) {
    expect(await pacioliHere([...plain, ...more])).toMatchObject({
      status: 1,
      stderr: expect.stringMatching(/never expire, .* add --drop-timeouts .* Nothing was imported/),
    });
  }
  // This also shows that the cluster is still empty.
  const command = [...plain, "--drop-timeouts"];
  expect(await pacioliHere([...command, "--dry-run"])).toMatchObject({
    status: 0,
    stderr: expect.stringMatching(/would get the flag 'imported'.*holds never expire/s),
  });
  expect(await pacioliHere(command)).toMatchObject({
    status: 0,
    stderr: expect.stringContaining("got the flag 'imported'"),
  });
  expect(await pacioliHere(["export", `--addresses=${port}`, newPath("csv")])).toMatchObject({
    status: 0,
  });
  const source = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => source.destroy());
  const sides = { source, target: await emptyLedger() };
  await movePass({ ...sides, finishes: true });
  expect(await checkMove(sides)).toMatchObject({ outcome: "equal" });
});

test("a refused copy stops its batch, changes nothing and uses up no id", async () => {
  const ledger = await oldLedger();
  const refuses = async (row: Transfer, status: string): Promise<void> =>
    expect(await copy(ledger, row, paid(99n, 9n * second))).toEqual([
      expect.stringContaining(status),
      "linked_event_failed",
    ]);
  await refuses(paid(1n, 0n), "must_not_regress");
  await refuses(paid(1n, 5n), "postdate_debit");
  await refuses(paid(1n, 15n), "postdate_credit");
  await refuses(paid(1n, 30n), "must_not_regress");
  await refuses(paid(1n, 2n ** 64n - 1n), "must_not_advance");
  await refuses(paid(1n, 40n, { debit_account_id: 7n }), "debit_account_not_found");
  await copy(
    ledger,
    paid(1n, 40n),
    hold(2n, 41n),
    hold(3n, 42n),
    hold(4n, 43n),
    paid(5n, 44n, { flags: post, pending_id: 4n }),
  );
  await refuses(paid(6n, 44n), "must_not_regress");
  await refuses(paid(6n, 2n * second, { flags: post, pending_id: 2n }), "expired");
  await refuses(expiry(0n, 2n * second), "not_found");
  await refuses(expiry(1n, 2n * second), "not_pending");
  await refuses(expiry(4n, 2n * second), "already_posted");
  await refuses(expiry(2n, 50n), "must_not_regress");
  expect(await copy(ledger, expiry(2n, second), expiry(2n, second))).toEqual(["created", "exists"]);
  await refuses(expiry(3n, second), "must_not_regress");
  await refuses(paid(6n, second), "must_not_regress");
  expect(await ledger.getChangeEvents({})).toHaveLength(6);
});

test("a pass and an import continue after any row", async () => {
  const files = await checked(original);
  const ways = [
    (target: ExtendedClient) => movePass({ source: original, target }),
    (target: ExtendedClient) => importLedger(target, files, undefined, true),
  ];
  for (const run of ways) {
    const target = await emptyLedger();
    // Stores one new row, and loses the reply.
    const failing = withSender(async ({ operation, events, write, read }) => {
      const page = newPage(events);
      write(page, 0);
      for (let row = 0; row < events; row += 1) {
        const one = page.words.subarray(row * recordWords, (row + 1) * recordWords);
        const result = await senderOf(target)!({
          operation,
          events: 1,
          results: 1,
          read,
          write: ({ words }, at) => words.set(one, at),
        });
        if ((result as Uint32Array)[0] === CreateTransferStatus.created) break;
      }
      throw new Error("interrupted");
    }, target);
    for (let row = 0; row < 33; row += 1) await expect(run(failing)).rejects.toThrow("interrupted");
    expect(await target.getChangeEvents({})).toHaveLength(22);
    await run(target);
    await expectSame(target, original);
  }
});

test("a pass fails on other books, on any difference, and on a source that is still written", async () => {
  const [source, target] = [await oldLedger(), await oldLedger()];
  await expect(movePass({ source: original, target })).rejects.toThrow("differ at account 3;");
  await copy(source, paid(1n, 40n), paid(2n, 41n));
  await copy(target, paid(1n, 40n, { amount: 6n }), paid(2n, 41n));
  await expect(movePass({ source, target })).rejects.toThrow("differ at transfer 1 of");
  await expect(movePass({ source, target, compareSince: 41n })).rejects.toThrow(
    "differ at account 1 of",
  );
  await expect(movePass({ source, target, compareSince: 42n })).rejects.toThrow("--compare-since");
  const fresh = await emptyLedger();
  const racing = withSender(async (request) => {
    await source.createTransfers([move(3n, 1n, 2n, 1n)]);
    return senderOf(fresh)!(request);
  }, fresh);
  await expect(movePass({ source, target: racing, finishes: true })).rejects.toThrow(
    "still being written",
  );
});

test("a check compares what was moved in both directions", async () => {
  const rows = [hold(1n, 40n), paid(2n, 41n), expiry(1n, 2n * second), paid(3n, 3n * second)];
  const having = async (some: Transfer[]): Promise<Ledger> => {
    const ledger = await oldLedger();
    await copy(ledger, ...some);
    return ledger;
  };
  const whole = await having(rows);
  const others: [Transfer[], string][] = [
    [rows.toSpliced(1, 1), "differ at"],
    [rows.toSpliced(2, 1), "differ at"],
    [rows.with(1, paid(2n, 41n, { amount: 6n })), "differ at transfer 2 "],
  ];
  for (const [some, message] of others) {
    const other = await having(some);
    await expect(checkMove({ source: whole, target: other })).rejects.toThrow(message);
    await expect(checkMove({ source: other, target: whole })).rejects.toThrow(message);
    expect(
      await checkMove({ source: whole, target: other, compareSince: 3n * second }),
    ).toMatchObject({ outcome: "equal", compared: { accounts: 3, transfers: 1 } });
  }

  const fewer = await emptyLedger();
  await expect(checkMove({ source: fewer, target: whole })).rejects.toThrow("no account of the");
  const page = newPage(1);
  writeAccount(page, 0, makeAccount(3n, { timestamp: 30n }));
  await sendCopies(fewer, Operation.copyAccounts, page);
  await expect(checkMove({ source: fewer, target: whole })).rejects.toThrow("differ at account");
  expect(await checkMove({ source: whole, target: await oldLedger() })).toEqual({
    outcome: "unfinished",
  });
  expect(await checkMove({ source: original, target: stepwise })).toMatchObject({
    outcome: "equal",
    compared: { accounts: 11 },
  });
});

test("a check fails for a cluster that has not received the move", async () => {
  const [first, second, third] = [await oldLedger(), await emptyLedger(), await emptyLedger()];
  await send(first, [move(1n, 1n, 2n, 5n)]);
  const refuses = (source: Ledger, target: Ledger) =>
    expect(checkMove({ source, target })).rejects.toThrow("has not received a move");
  await refuses(second, third);
  // The second move copies exactly the rows that its source has received.
  for (const [source, target] of [
    [first, second],
    [second, third],
  ] as const) {
    await movePass({ source, target, finishes: true });
    await refuses(target, source);
    expect(await checkMove({ source, target })).toMatchObject({ outcome: "equal" });
  }
  await send(second, [move(2n, 1n, 2n, 900n)]);
  await refuses(third, second);
  expect(await checkMove({ source: second, target: third })).toMatchObject({ outcome: "lacking" });
});

test("--check fails before --finish, and until later records of the old cluster are carried over", async () => {
  const [from, to] = (await Promise.all([startFresh(), startFresh()])).map(
    ({ server }) => server.port,
  );
  const [source, target] = [from!, to!].map((port) => {
    const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
    onTestFinished(() => client.destroy());
    return client;
  }) as [ExtendedClient, ExtendedClient];
  const run = async (...args: string[]) => {
    const { status, stdout, stderr } = await pacioliHere(args);
    return `${status} ${stdout}${stderr}`;
  };
  const check = () => run("move", `--from=${from}`, `--addresses=${to}`, "--check");
  expect(await run("move", `--from=localhost:${to}`, `--addresses=${to}`)).toMatch(
    /^1 .*the same cluster/,
  );
  await open(source, [makeAccount(1n), makeAccount(2n)]);
  expect(await check()).toMatch(/^1 .*not finished.*--finish/);
  await movePass({ source, target });
  expect(await check(), "with accounts alone").toMatch(/^1 .*not finished.*--finish/);
  await send(source, [move(1n, 1n, 2n, 5n)]);
  const status = (...more: string[]) => run("status", `--addresses=${to}`, ...more);
  expect(await check()).toMatch(/^1 .*not finished.*--finish/);
  await movePass({ source, target });
  expect(await check()).toMatch(/^1 .*not finished.*--finish/);
  expect(await status()).toMatch(/^0 .*has an unfinished move/s);
  expect(await status("--json")).toContain('"copyUnfinished": true');
  await movePass({ source, target, finishes: true });
  expect(await status()).not.toContain("unfinished");
  expect(await status("--json")).toContain('"copyUnfinished": false');
  expect(await check()).toBe(
    "0 equal on both sides: 2 accounts, and 1 transfer or expiry\n" +
      "the new cluster has every account and transfer of the old one\n",
  );
  await send(target, [move(2n, 1n, 2n, 5n)]);
  const ownTransfer = /^0 .*only in the new cluster: 0 later accounts, and 1 later transfer\b/s;
  expect(await check()).toMatch(ownTransfer);

  await open(source, [makeAccount(3n)]);
  const late = Array.from({ length: 1500 }, (_, at) => move(BigInt(10 + at), 1n, 3n, 1n));
  await send(source, late);
  expect(await check()).toMatch(/^1 .*lacks 1 of the old one's accounts/);
  await open(target, [makeAccount(3n)]);
  await send(target, late.slice(-1));
  const advice = await check();
  expect(advice).toMatch(/^1 .*lacks 1,499 of the old one's transfers/);
  const file = newPath("csv");
  await run("export", `--addresses=${from}`, ...advice.match(/--[^ ']+/g)!, file);
  expect(await run("resubmit", `--addresses=${to}`, file)).toMatch(/^0 /);
  expect(await check()).toMatch(ownTransfer);

  await send(source, [move(2n, 1n, 2n, 5n, { code: 2 })]);
  expect(await check()).toMatch(/^1 .*transfer 2, but with different values/);
  await open(source, [makeAccount(4n, { flags: AccountFlags.debits_must_not_exceed_credits })]);
  await open(target, [makeAccount(4n)]);
  expect(await check()).toMatch(/^1 .*account 4, but with different values/);
});

test("the last pass notices a write after its comparison", async () => {
  const [source, target] = [await oldLedger(), await emptyLedger()];
  const onCopied = () => void setTimeout(() => send(source, [move(1n, 1n, 2n, 1n)]), 300);
  await expect(
    movePass({ source, target, finishes: true, quietMs: 3000, onCopied }),
  ).rejects.toThrow("still being written");
});

nightlyTest(
  "move and export read a server of an older release, down to the first that is safe",
  async () => {
    const [from, to] = [await likeTigerBeetle(), (await startFresh()).server.port];
    const client = createClient({ cluster_id: 0n, replica_addresses: [from] });
    await open(client, [makeAccount(1n), makeAccount(2n)]);
    await send(client, [move(1n, 1n, 2n, 5n)]);
    client.destroy();
    let release = releaseNumber(0, 16, 47);
    const relay = createServer((near) => {
      // A connection begins with a ping, which has the client's id where an eviction has it.
      near
        .on("error", () => {})
        .once("data", (ping: Buffer) => {
          if (ping.readUInt32LE(frame.at.release) <= release) {
            const far = connect(from, "127.0.0.1").on("error", () => {});
            far.write(ping);
            near.pipe(far).pipe(near);
            return;
          }
          const { bytes, words } = scratchMemory(256);
          bytes.set(ping.subarray(0, evictionHeader.at.client + 16));
          bytes[frame.at.command] = Command.eviction;
          bytes[evictionHeader.at.reason] = EvictionReason.clientReleaseTooHigh;
          words[frame.word.release] = release;
          sealHeader(bytes, words, 0);
          near.write(bytes);
        });
    });
    await new Promise<void>((done) => relay.listen(0, "127.0.0.1", done));
    const { port } = relay.address() as AddressInfo;
    const command = ["move", `--from=${port}`, `--addresses=${to}`];
    const first = await pacioliHere(command);
    expect(first.stdout, first.stderr).toContain("copied 2 accounts, and 1 transfer or expiry");
    const last = await pacioliHere([...command, ...first.stdout.match(/--\S+/g)!]);
    expect(last.stdout, last.stderr).toContain("the move is finished");
    expect(await pacioliHere(["export", `--addresses=${port}`, newPath("csv")])).toMatchObject({
      status: 0,
    });
    release -= 1;
    expect((await pacioliHere(command)).stderr).toContain("upgrade it to TigerBeetle 0.16.47");
    relay.close();
  },
);
