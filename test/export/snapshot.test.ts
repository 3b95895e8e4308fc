/** An export shows one moment: compared with what the ledger itself answered at that moment. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  type Account,
  AccountFlags,
  type CallOptions,
  ChangeEventType,
  TransferFlags,
} from "../../src/client/index.ts";
import type { Ledger } from "../../src/embedded/index.ts";
import { csvCell } from "../../src/formats/sheets/text-forms.ts";
import { formatTimestamp } from "../../src/formats/timestamps.ts";
import { exportFile } from "../../src/tools/copy/export/export-file.ts";
import { balanceNames } from "../../src/tools/copy/history/balances.ts";
import { latestTimestamp, type Source } from "../../src/tools/copy/history/snapshot.ts";
import * as ledgers from "./ledgers.ts";

const { emptyLedger, exported, move, newPath, rowsOf } = ledgers;

let ledger: Ledger;
const moments: { until: bigint; accounts: Account[] }[] = [];
beforeAll(async () => {
  ledger = await ledgers.stillLedger();
  await ledgers.fillBooks(ledger, async () => {
    moments.push({
      until: await latestTimestamp(ledger),
      accounts: await ledger.queryAccounts({}),
    });
  });
});
afterAll(ledgers.closeAll);

const balanceRow = (until: bigint, account: Account): ledgers.JsonRow => ({
  as_of: formatTimestamp(until),
  account_id: String(account.id),
  ledger: account.ledger,
  code: account.code,
  status: account.flags & AccountFlags.closed ? "closed" : "open",
  ...Object.fromEntries(balanceNames.map((name) => [name, String(account[name])])),
  balance: String(account.credits_posted - account.debits_posted),
});

const timeOf = async (id: bigint): Promise<bigint> =>
  (await ledger.lookupTransfers([id]))[0]!.timestamp;

test("balances and `closed` are those of every earlier moment", async () => {
  expect(moments).toHaveLength(20);
  for (const { until, accounts } of moments) {
    const expected = accounts.map((account) => balanceRow(until, account));
    expect(await rowsOf(ledger, "balances", { until })).toEqual(expected);
  }
});

test("an expiry is undone, and the account that it reopened is closed before it", async () => {
  const rows = await rowsOf(ledger, "balances", { until: await timeOf(117n) });
  expect(rows[1]).toMatchObject({ account_id: "2", debits_pending: "90", status: "open" });
  expect(rows[7]).toMatchObject({ account_id: "8", debits_pending: "1", status: "closed" });
});

test("writes between any two requests of an export do not show", async () => {
  const busy = await emptyLedger();
  // More than one page of accounts.
  const count = 9000n;
  const all = Array.from({ length: Number(count) }, (_, at) => ({
    id: BigInt(at + 1),
    ledger: 1,
    code: 1,
  }));
  await ledgers.open(busy, all.slice(0, 8000));
  await ledgers.open(busy, all.slice(8000));
  let next = 0n;
  const afterWrite =
    <Argument, Result>(read: (argument: Argument, options?: CallOptions) => Promise<Result>) =>
    async (argument: Argument, options?: CallOptions): Promise<Result> => {
      next += 1n;
      await ledgers.send(busy, [move(next, 1n, count, 1n)]);
      return read(argument, options);
    };
  const source: Source = {
    queryAccounts: afterWrite(busy.queryAccounts),
    queryTransfers: afterWrite(busy.queryTransfers),
    lookupTransfers: afterWrite(busy.lookupTransfers),
    getChangeEvents: afterWrite(busy.getChangeEvents),
  };
  const { path, until } = await exported(source, "accounts");
  const rows = readFileSync(path, "utf8").trimEnd().split("\n");
  const before = (await busy.queryTransfers({ timestamp_max: until })).length;
  expect(before).toBeGreaterThan(0);
  expect(before).toBeLessThan(Number(next));
  expect(rows).toHaveLength(9000);
  expect(JSON.parse(rows[0]!).debits_posted).toBe(String(before));
  expect(JSON.parse(rows.at(-1)!).credits_posted).toBe(String(before));
  expect(await exported(source, "transfers", { until })).toMatchObject({ until, rows: before });
});

test("expiries appear wherever they are: between batches, among single transfers, by thousands, and last", async () => {
  const held = await ledgers.stillLedger();
  await ledgers.open(
    held,
    [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  let last = 0n;
  const send = (count: number, more = {}): Promise<void> =>
    ledgers.send(
      held,
      Array.from({ length: count }, () => move(++last, 1n, 2n, 1n, more)),
    );
  async function expectEvents(since: bigint): Promise<void> {
    const expected: string[] = [];
    for (let timestamp_min = since; ;) {
      const events = await held.getChangeEvents({ timestamp_min });
      if (events.length === 0) break;
      expected.push(
        ...events.map(
          ({ timestamp, type }) => `${formatTimestamp(timestamp)} ${ChangeEventType[type]}`,
        ),
      );
      timestamp_min = events.at(-1)!.timestamp + 1n;
    }
    expect(expected.join()).toContain("expired");
    const rows = await rowsOf(held, "transfers", { since });
    expect(rows.map((row) => `${row["timestamp"]} ${row["type"]}`)).toEqual(expected);
  }
  const expire = async (count: number): Promise<void> => {
    await send(count, { flags: TransferFlags.pending, timeout: 1 });
    await ledgers.untilReleased(held, 1n);
  };
  await expire(2);
  await expectEvents(0n);
  await send(3);
  await expectEvents(0n);
  // The holds are before this range.
  await expectEvents((await held.lookupTransfers([2n]))[0]!.timestamp + 1n);
  for (let count = 0; count < 40; count += 1) await send(1);
  await expectEvents(0n);
  const since = (await latestTimestamp(held)) + 1n;
  await expire(3000);
  await send(1);
  await expectEvents(since);
});

test("a time inside a chain moves to before the chain", async () => {
  const inside = await timeOf(101n);
  expect(await exported(ledger, "transfers", { until: inside })).toMatchObject({
    rows: 1,
    until: inside - 1n,
  });
  expect((await exported(ledger, "transfers", { until: await timeOf(ledgers.bigId) })).rows).toBe(
    3,
  );
  const [first] = await ledger.lookupAccounts([1n]);
  expect((await exported(ledger, "accounts", { until: first!.timestamp })).rows).toBe(0);
});

test("--since, --until and --ledger select rows, and both times are included", async () => {
  const range = { since: await timeOf(102n), until: await timeOf(104n) };
  const column = (rows: ledgers.JsonRow[], name: string): unknown[] => rows.map((row) => row[name]);
  expect(column(await rowsOf(ledger, "transfers", range), "id")).toEqual(["102", "103", "104"]);
  expect(column(await rowsOf(ledger, "balances", range), "account_id")).toEqual(["1", "2", "3"]);
  expect(column(await rowsOf(ledger, "accounts", { since: range.since }), "id")).toEqual(["9"]);
  const other = { ledger: 2 ** 32 - 1 };
  expect(await rowsOf(ledger, "accounts", other)).toHaveLength(2);
  expect(await rowsOf(ledger, "transfers", other)).toEqual([
    {
      timestamp: formatTimestamp(await timeOf(ledgers.bigId)),
      type: "single_phase",
      id: "340282366920938463463374607431768211454",
      debit_account_id: "340282366920938463463374607431768211454",
      credit_account_id: "18446744073709551616",
      amount: "340282366920938463463374607431768211455",
      pending_id: "0",
      ledger: 4294967295,
      code: 65535,
      flags: "none",
      timeout: 0,
      user_data_128: "340282366920938463463374607431768211455",
      user_data_64: "18446744073709551615",
      user_data_32: 4294967295,
    },
  ]);
  // In a filter, 0 would mean no bound.
  expect(await rowsOf(ledger, "transfers", { until: 0n })).toEqual([]);
});

const namesLike = (path: string): string[] =>
  readdirSync(dirname(path)).filter((name) => name.startsWith(basename(path)));

test("a failed export leaves nothing, and a file that appears meanwhile is kept", async () => {
  const path = newPath("csv");
  const options = { what: "transfers", format: "csv", path } as const;
  const during = (act: () => void): Source => ({
    ...ledger,
    async queryTransfers(filter, given) {
      if (filter.timestamp_min === 0n) act();
      return ledger.queryTransfers(filter, given);
    },
  });
  const failing = during(() => {
    expect(namesLike(path)).toEqual([expect.stringMatching(/\.draft$/)]);
    throw new Error("lost");
  });
  await expect(exportFile(failing, options)).rejects.toThrow("lost");
  expect(namesLike(path)).toEqual([]);
  const racing = during(() => writeFileSync(path, "mine"));
  await expect(exportFile(racing, options)).rejects.toThrow("exists and is not overwritten");
  expect(readFileSync(path, "utf8")).toBe("mine");
  expect(namesLike(path)).toHaveLength(1);
});

test("text that a spreadsheet would run is escaped, and a negative balance stays a number", async () => {
  expect(["=1+1", "+a", "-a", "@a", " =a", "\t=a", '=f("a",b)', "a=b"].map(csvCell)).toEqual([
    ...["'=1+1", "'+a", "'-a", "'@a", "' =a", `"\t'=a"`, `"'=f(""a"",b)"`, "a=b"],
  ]);
  const { path } = await exported(ledger, "balances", { format: "csv", until: await timeOf(100n) });
  expect(readFileSync(path, "utf8")).toContain(",1,1,1,open,0,100,0,0,-100,\n");
});
