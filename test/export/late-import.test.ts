/** Transfers that were imported after an expiry, with an earlier or equal timestamp: an export orders by timestamp. */
import { existsSync } from "node:fs";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  AccountFlags,
  amount_max,
  ChangeEventType,
  TransferFlags,
} from "../../src/client/index.ts";
import type { Ledger } from "../../src/embedded/index.ts";
import { exportFile } from "../../src/tools/copy/export/export-file.ts";
import type { Source } from "../../src/tools/copy/history/snapshot.ts";
import * as ledgers from "./ledgers.ts";

const { move, rowsOf, send } = ledgers;
const { imported, pending, closing_debit, post_pending_transfer } = TransferFlags;

interface Expired {
  readonly ledger: Ledger;
  /** The timestamp of the last hold. */
  readonly held: bigint;
  readonly expiries: readonly bigint[];
}

async function afterExpiries(): Promise<Expired> {
  const ledger = await ledgers.stillLedger();
  await ledgers.open(
    ledger,
    [1n, 2n, 3n, 4n, 5n, 6n].map((id) => ({ id, ledger: id < 5n ? 1 : 2, code: 1 })),
  );
  await send(ledger, [
    move(1n, 1n, 2n, 10n, { flags: pending, timeout: 1 }),
    move(2n, 3n, 4n, 5n, { flags: pending | closing_debit, timeout: 1 }),
    move(3n, 5n, 6n, amount_max, { flags: pending, timeout: 1, ledger: 2 }),
  ]);
  await ledgers.untilReleased(ledger, 5n);
  const times = (await ledger.getChangeEvents({})).map(({ timestamp }) => timestamp);
  return { ledger, held: times[2]!, expiries: times.slice(3) };
}

let late: Expired;
let during: Expired;
beforeAll(async () => {
  [late, during] = await Promise.all([afterExpiries(), afterExpiries()]);
  const at = (ns: bigint, flags = 0) => ({ timestamp: late.held + ns, flags: flags | imported });
  await send(late.ledger, [
    move(10n, 1n, 2n, 7n, at(1n)),
    move(11n, 1n, 2n, 3n, at(2n, pending)),
    move(12n, 3n, 4n, 1n, at(3n, pending | closing_debit)),
    { id: 13n, pending_id: 11n, amount: 2n, ...at(4n, post_pending_transfer) },
    move(14n, 5n, 6n, 1n, { ...at(5n, pending), ledger: 2 }),
    move(15n, 1n, 2n, 100n, { flags: imported, timestamp: late.expiries[0] }),
  ]);
});
afterAll(ledgers.closeAll);

/** A replica with a small message size returns fewer events than were asked for. */
const limited = (ledger: Ledger, limit: number): Source => ({
  ...ledger,
  getChangeEvents: (filter, options) => ledger.getChangeEvents({ ...filter, limit }, options),
});

/** Pending, posted and status of the debit accounts 1 and 3. Their credit accounts must agree. */
async function statesAt(source: Source, until: bigint): Promise<string> {
  const rows = await rowsOf(source, "balances", { until, ledger: 1 });
  const states = [0, 2].map((at) => {
    const { debits_pending, debits_posted, status } = rows[at]!;
    expect(rows[at + 1]).toMatchObject({
      credits_pending: debits_pending,
      credits_posted: debits_posted,
      status: "open",
    });
    return `${debits_pending} ${debits_posted} ${status}`;
  });
  return states.join(", ");
}

test("past balances are the sum of the rows up to that time", async () => {
  const { ledger, held, expiries } = late;
  const expected = [
    [held - 2n, "10 0 open, 0 0 open"],
    [held, "10 0 open, 5 0 closed"],
    [held + 1n, "10 7 open, 5 0 closed"],
    [held + 2n, "13 7 open, 5 0 closed"],
    [held + 3n, "13 7 open, 6 0 closed"],
    [held + 4n, "10 9 open, 6 0 closed"],
    [expiries[0]!, "0 109 open, 6 0 closed"],
    [expiries[1]!, "0 109 open, 1 0 closed"],
  ] as const;
  async function expectStates(source: Source): Promise<void> {
    for (const [until, states] of expected) {
      expect(await statesAt(source, until), `${until - held} ns after the holds`).toBe(states);
    }
  }
  await expectStates(ledger);
  await expectStates(limited(ledger, 2));
  // The export now works back from this transfer, not from the current balances.
  await send(ledger, [move(20n, 1n, 2n, 1000n)]);
  await expectStates(ledger);
});

test("a past balance beyond 128 bits is refused", async () => {
  const { ledger, held } = late;
  const [before] = await rowsOf(ledger, "balances", { until: held + 4n, ledger: 2 });
  expect(before).toMatchObject({ debits_pending: String(amount_max) });
  await expect(rowsOf(ledger, "balances", { until: held + 5n })).rejects.toThrow(
    "debits_pending of account 5 does not fit 128 bits",
  );
});

test("no expiry is lost behind a transfer with its timestamp, or behind a short reply", async () => {
  await send(during.ledger, [move(20n, 1n, 2n, 1n)]);
  for (const { ledger } of [late, during]) {
    const events = await ledger.getChangeEvents({});
    for (const source of [ledger, ...[2, 3, 9].map((limit) => limited(ledger, limit))]) {
      const types = (await rowsOf(source, "transfers")).map((row) => row["type"]);
      expect(types).toEqual(events.map(({ type }) => ChangeEventType[type]));
    }
  }
});

test("an import during the export is refused if it can change the result", async () => {
  const { ledger } = during;
  const whileCopying = (act: () => Promise<void>): Source => ({
    ...ledger,
    async queryAccounts(filter, options) {
      if (filter.timestamp_min === 0n) await act();
      return ledger.queryAccounts(filter, options);
    },
  });
  async function importNext(id: bigint): Promise<void> {
    const timestamp = (await ledger.queryTransfers({})).at(-1)!.timestamp + 1n;
    await send(ledger, [move(id, 1n, 2n, 1n, { flags: imported, timestamp })]);
  }
  const exportWhile = (act: () => Promise<void>) => rowsOf(whileCopying(act), "accounts");
  const refusal = "transfers were imported during the export";

  await send(ledger, [move(30n, 1n, 2n, 1n)]);
  const expected = await rowsOf(ledger, "accounts");
  expect(await exportWhile(() => importNext(31n))).toEqual(expected);

  // The new account is later than the next imported transfer.
  await ledgers.open(ledger, [{ id: 7n, ledger: 1, code: 1 }]);
  await expect(exportWhile(() => importNext(32n))).rejects.toThrow(refusal);

  await send(ledger, [move(33n, 1n, 2n, 1n, { flags: pending, timeout: 1 })]);
  const afterExpiry = (): Promise<void> =>
    ledgers.untilReleased(ledger, 1n).then(() => importNext(34n));
  await expect(exportWhile(afterExpiry)).rejects.toThrow(refusal);
});

/** The newest record is of the other kind, so that one of this kind can be imported before it. */
async function withRoomFor(kind: "accounts" | "transfers") {
  const ledger = await ledgers.stillLedger();
  await ledgers.open(
    ledger,
    [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  await send(ledger, [move(1n, 1n, 2n, 1n)]);
  await ledgers.open(ledger, [{ id: 3n, ledger: 2, code: 1 }]);
  if (kind === "accounts") await send(ledger, [move(2n, 1n, 2n, 1n)]);
  const earlier = kind === "accounts" ? ledger.queryAccounts({}) : ledger.queryTransfers({});
  return { ledger, timestamp: (await earlier).at(-1)!.timestamp + 1n };
}

test.each([
  ["transfers", "transfers"],
  ["accounts", "accounts"],
  ["balances", "accounts"],
] as const)("an export of %s fails if %s arrive in its snapshot", async (what, kind) => {
  for (const only of [0, 1, 2]) {
    const { ledger, timestamp } = await withRoomFor(kind);
    const arrive = () =>
      kind === "accounts"
        ? ledgers.open(ledger, [
            { id: 4n, ledger: 1, code: 1, flags: AccountFlags.imported, timestamp },
          ])
        : send(ledger, [move(4n, 1n, 2n, 1n, { flags: imported, timestamp })]);
    let arrived: Promise<void> | undefined;
    const beforeQuery = ({ timestamp_min }: { timestamp_min?: bigint | undefined }) => {
      if (timestamp_min === 0n) arrived ??= arrive();
      return Promise.resolve(arrived);
    };
    const source: Source = {
      ...ledger,
      queryAccounts: (...args) => beforeQuery(args[0]).then(() => ledger.queryAccounts(...args)),
      queryTransfers: (...args) => beforeQuery(args[0]).then(() => ledger.queryTransfers(...args)),
    };
    const path = ledgers.newPath("csv");
    const running = exportFile(source, { what, format: "csv", path, ledger: only });
    if (only === 2) await running;
    else await expect(running).rejects.toThrow(`${kind} were imported during the export`);
    expect(arrived).toBeDefined();
    expect(existsSync(path)).toBe(only === 2);
  }
});
