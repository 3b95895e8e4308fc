/** Undoes transfers in logs with chosen times, opens the restored file, and compares it with the reference ledger. */

import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import type { Plan } from "../../src/backup/plan.ts";
import { positionOf } from "../../src/backup/prepares.ts";
import { logOf, type ReplayPlan, rebuild } from "../../src/backup/rebuild.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { Prng } from "../../src/core/prng.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { Action, operationAction } from "../../src/ledger/action.ts";
import { operationMultiBatch } from "../../src/protocol/operations.ts";
import { BookRewriter } from "../../src/tools/restore/undo/book-rewriter.ts";
import { IdSet } from "../../src/tools/restore/undo/id-set.ts";
import { withUndo } from "../../src/tools/restore/undo/undo.ts";
import { prepareHeader } from "../../src/wire/header.ts";
import { chartItem } from "../books/items.ts";
import { RequestMaker } from "../ledger/random-requests.ts";
import { BookOperation, dayAt, encodeBookRequest } from "../reference/books/wire.ts";
import {
  accountCodec,
  decodeArray,
  decodeMultiBatch,
  encodeArray,
  transferCodec,
} from "../reference/codec.ts";
import { ReferenceLedger } from "../reference/ledger.ts";
import { makeAccount, makeSettling, makeTransfer as move } from "../reference/make.ts";
import {
  encodeRequest,
  executeRequest,
  isValidBody,
  Operation,
  timestampDelta,
} from "../reference/operations.ts";
import {
  AccountFlag,
  TransferFlag as F,
  type Transfer,
  TransferStatus,
} from "../reference/records.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest, sized, sweep } from "../support/sweeps.ts";
import { changesIn, isBooked, UndoModel } from "./undo-model.ts";
import { emptyPlan, type LogWriter, type Request, writeLog } from "./written-log.ts";

const second = 1_000_000_000n;
let empty: Plan;
beforeAll(async () => {
  empty = await emptyPlan();
});
afterAll(cleanUp);

interface Undone {
  readonly ledger: Ledger;
  readonly changes: string[];
  /** The timestamps of the new log's pulses. */
  readonly pulses: bigint[];
}

async function undo(
  plan: ReplayPlan,
  named: Iterable<bigint>,
  check: (undone: Undone) => Promise<void>,
) {
  const path = join(temporaryFolder(), "restored");
  const ids = new IdSet();
  for (const id of named) ids.add(id);
  const pulses: bigint[] = [];
  const onProgress = (): void => {};
  const list = await withUndo({ plan, ids, beside: path, onProgress }, async (undone) => {
    await rebuild({ plan: undone.plan, path, replica: "alone", onProgress });
    await logOf(undone.plan).walk(
      positionOf(plan.base.state.words),
      async ({ bytes }, { time }) => {
        if (bytes[prepareHeader.at.operation] === Operation.pulse) pulses.push(time);
      },
    );
    return undone.list.save(path);
  });
  const ledger = await openLedger(path);
  await check({ ledger, changes: changesIn(readFileSync(list, "utf8")), pulses }).finally(() =>
    ledger.close(),
  );
  rmSync(path);
}

const [bank, ann, bob, shop, fees] = [1n, 2n, 3n, 4n, 5n];
const unrelated = move(666n, 8n, 9n, 5n);
const hold = { flags: F.pending, timeout: 2 };

/** Ann and Bob have 100 each, and cannot overdraw. A number waits so many seconds. */
function story(...steps: (Transfer[] | number)[]): Promise<ReplayPlan> {
  return writeLog(empty, async (writer) => {
    const submit = (operation: number, events: Uint8Array) =>
      writer.submit([{ operation, body: encodeRequest(operation, [events]) }]);
    while (writer.level < levelLatest.number) await writer.raise();
    const accounts = [bank, ann, bob, shop, fees, 8n, 9n].map((id) =>
      makeAccount(id, {
        flags: id === ann || id === bob ? AccountFlag.debitsMustNotExceedCredits : 0,
      }),
    );
    await submit(Operation.createAccounts, encodeArray(accountCodec, accounts));
    for (const step of [[move(101n, bank, ann, 100n), move(102n, bank, bob, 100n)], ...steps]) {
      if (typeof step === "number") writer.clock += BigInt(step) * second;
      else await submit(Operation.createTransfers, encodeArray(transferCodec, step));
      while (writer.wantsPulse) await writer.pulse();
    }
  });
}

const received = async (ledger: Ledger): Promise<bigint[]> =>
  (await ledger.lookupAccounts([shop, fees])).map((account) => account.credits_posted);

test("expired holds stay expired, so the payments after them move what they had moved", async () => {
  const plan = await story(
    [unrelated],
    [move(3n, ann, bank, 80n, hold), move(4n, bob, bank, 80n, hold)],
    3,
    [move(5n, ann, shop, 100n), move(6n, bob, fees, 100n, { flags: F.balancingDebit })],
  );
  await undo(plan, [666n], async ({ ledger, changes }) => {
    expect(changes).toEqual(["removed 666"]);
    expect(await received(ledger)).toEqual([100n, 100n]);
  });
});

nightlyTest(
  "a hold that was posted in time stays posted with its fee, however late the restore is",
  async () => {
    const plan = await story(
      [move(1n, ann, shop, 100n, hold)],
      [unrelated],
      [makeSettling(2n, 1n, 100n, F.postPendingTransfer | F.linked), move(3n, shop, fees, 2n)],
    );
    await undo(plan, [666n], async ({ ledger, changes }) => {
      expect(changes).toEqual(["removed 666"]);
      expect(await received(ledger)).toEqual([100n, 2n]);
    });
  },
);

test("a payment that the mistake made fail is listed, and neither it nor a retry moves money", async () => {
  const mistake = move(666n, ann, bank, 100n);
  const payment = move(1n, ann, shop, 30n);
  const plan = await story([mistake], [payment, move(2n, ann, shop, 101n)], [mistake, payment]);
  await undo(plan, [666n], async ({ ledger, changes }) => {
    expect(changes).toEqual(["removed 666", "stays_rejected 1 exceeds_credits"]);
    const used = { status: TransferStatus.id_already_failed };
    expect(await ledger.createTransfers([mistake, payment])).toMatchObject([used, used]);
    expect(await received(ledger)).toEqual([0n, 0n]);
  });
});

test("a hold that has lost its void expires on time, although the log has no pulse then", async () => {
  // The pulse for Bob's hold passes Ann's voided one.
  const holds = [move(1n, bob, bank, 1n, hold), move(2n, ann, bank, 80n, { ...hold, timeout: 9 })];
  const plan = await story(holds, [makeSettling(666n, 2n, 0n, F.voidPendingTransfer)], 3, 60, [
    move(3n, ann, shop, 100n),
  ]);
  await undo(plan, [666n], async ({ ledger, changes, pulses }) => {
    expect(changes).toEqual(["now_expires 2", "removed 666"]);
    expect(pulses.at(-1)).toBe((await ledger.lookupTransfers([2n]))[0]!.timestamp + 9n * second);
    expect(await received(ledger)).toEqual([100n, 0n]);
  });
});

nightlyTest("an expiry that only moves to the previous pulse is no difference", async () => {
  const holds = Array.from({ length: 8200 }, (_, index) =>
    move(BigInt(1000 + index), bank, shop, 1n, hold),
  );
  await undo(
    await story(holds.slice(0, 8189), holds.slice(8189), 3),
    [1000n],
    async ({ changes }) => {
      expect(changes).toEqual(["no_longer_expires 1000", "removed 1000"]);
    },
  );
});

nightlyTest(
  "accounts that now end open or closed are listed, with the transfers that this affects",
  async () => {
    const closing = { flags: F.pending | F.closingDebit };
    const plan = await story(
      [move(666n, ann, bank, 0n, closing), move(1n, bob, bank, 0n, closing)],
      [
        makeSettling(667n, 1n, 0n, F.voidPendingTransfer),
        move(2n, ann, shop, 1n),
        move(3n, bob, shop, 1n),
      ],
    );
    await undo(plan, [666n, 667n], async ({ changes }) => {
      expect(changes).toEqual([
        "held_again 1",
        `now_closed ${bob}`,
        "now_fails 3 debit_account_already_closed",
        `now_open ${ann}`,
        "removed 666",
        "removed 667",
        "stays_rejected 2 debit_account_already_closed",
      ]);
    });
  },
);

interface Logged extends Request {
  readonly time: bigint;
  /** If no pulse was due before it, and there was room for one: a time at which no hold may be overdue. */
  readonly calmAt?: bigint | undefined;
}

async function writeRandomly(writer: LogWriter, random: Prng, old: ReferenceLedger, log: Logged[]) {
  const world = { accounts: 12, transfers: 1500, imports: 0.15 };
  const note = (entry: Logged): void => {
    executeRequest(old, entry.operation, entry.body, entry.time);
    log.push(entry);
  };
  const pulse = async (): Promise<void> => {
    await writer.pulse();
    note({ operation: Operation.pulse, body: new Uint8Array(0), time: writer.clock });
  };
  for (let ops = random.range(120, 160); ops > 0; ops -= 1) {
    if (writer.level < levelLatest.number && random.chance(0.03)) await writer.raise();
    const waits = random.chance(0.3);
    writer.clock += BigInt(waits ? random.range(1e6, 1e9) : random.below(3));
    const calmAt = waits && !writer.wantsPulse ? writer.clock - 10_000n : undefined;
    if (writer.wantsPulse && random.chance(0.8)) await pulse();
    const requests = Array.from({ length: random.range(1, 3) }, () =>
      new RequestMaker(random.below(2 ** 30), world, writer.clock, old).make(),
    ).filter(({ operation, body }) => isValidBody(operation, body));
    if (requests.length === 0) continue;
    const times = await writer.submit(requests);
    for (const [index, request] of requests.entries())
      note({ ...request, time: times[index]!, calmAt });
  }
  // Leaves no hold for today's clock to expire.
  writer.clock += 86_400n * second;
  await pulse();
}

function feed(model: UndoModel, { operation, body, time }: Logged): void {
  const action = operationAction[operation];
  if (action === Action.pulse) model.old.pulse(time);
  if (action !== Action.createAccounts && action !== Action.createTransfers) return;
  let last = time - BigInt(timestampDelta(operation, body));
  for (const part of operationMultiBatch[operation] ? decodeMultiBatch(128, body)! : [body]) {
    last += BigInt(part.length / 128);
    if (action === Action.createAccounts)
      model.createAccounts(decodeArray(accountCodec, part), last);
    else model.createTransfers(decodeArray(transferCodec, part), last);
  }
}

nightlyTest(
  "random logs with groups, old operations, imports and level raises match the model",
  sweep,
  async () => {
    const kinds = new Set<string>();
    for (let seed = 1; seed <= sized(4, 60); seed += 1) {
      const random = new Prng(seed);
      const old = new ReferenceLedger();
      const log: Logged[] = [];
      const plan = await writeLog(empty, (writer) => writeRandomly(writer, random, old, log));
      const ids = new Set(
        [...old.transfers.keys()].filter(() => random.chance(seed % 4 ? 0.2 : 0.03)),
      );
      await undo(plan, ids, async ({ ledger, changes, pulses }) => {
        const model = new UndoModel(ids);
        const { books } = model;
        for (const entry of log) {
          while (pulses.length > 0 && pulses[0]! <= entry.time) books.pulse(pulses.shift()!);
          expect(books.expiries().filter((time) => time <= (entry.calmAt ?? 0n))).toEqual([]);
          feed(model, entry);
        }
        expect(changes.filter(isBooked), `seed ${seed}`).toEqual(model.changes);
        expect(await ledger.queryAccounts({ limit: 8000 })).toEqual([...books.accounts.values()]);
        expect(await ledger.queryTransfers({ limit: 8000 })).toEqual([...books.transfers.values()]);
        const tried = Array.from({ length: 1500 }, (_, index) => BigInt(index + 1));
        const results = await ledger.createTransfers(tried.map((id) => move(id, 0n, 0n, 0n)));
        expect(
          tried.filter((_, at) => results[at]!.status === TransferStatus.id_already_failed),
        ).toEqual(tried.filter((id) => books.usedUpIds.has(id)));
        for (const row of changes) kinds.add(row.split(" ")[0]!);
      });
    }
    // These logs rarely leave an account closed.
    expect([...kinds].filter((kind) => !/open|closed/.test(kind)).sort()).toEqual([
      "amount_differs",
      "held_again",
      "no_longer_expires",
      "now_expires",
      "now_fails",
      "removed",
      "removed_with_chain",
      "stays_rejected",
    ]);
  },
);

test.each(["whole", "divided"])("a skipped write stays skipped if its op is %s", async (form) => {
  const spans = vi.spyOn(BookRewriter.prototype, "keepsSpans").mockReturnValue(form === "whole");
  onTestFinished(() => spans.mockRestore());
  const request = (operation: number, events: Uint8Array) => ({
    operation,
    body: encodeRequest(operation, [events]),
  });
  const pay = (id: bigint) =>
    request(Operation.createTransfers, encodeArray(transferCodec, [move(id, ann, bob, 1n)]));
  const plan = await writeLog(empty, async (writer) => {
    while (writer.level < levelLatest.number) await writer.raise();
    await writer.submit([
      request(
        Operation.createAccounts,
        encodeArray(accountCodec, [makeAccount(ann), makeAccount(bob)]),
      ),
    ]);
    await writer.submit([{ operation: Operation.register, body: new Uint8Array(256) }]);
    const head = {
      rows: 100,
      chartVersion: 0,
      today: dayAt(writer.clock),
      book: "main",
      poster: "",
    };
    const body = encodeBookRequest({ ...head, items: [chartItem(1, { a: { type: "asset" } })] });
    const chart = { operation: BookOperation.change, body };
    // The second chart is outdated. The undo makes it malformed, which stops no window.
    const writes = [pay(1n), chart, pay(2n), chart, pay(3n), chart];
    await writer.submit(writes.map((write, index) => ({ ...write, inWindow: index + 1 })));
  });
  await undo(plan, [1n], async ({ ledger }) => {
    expect((await ledger.lookupTransfers([1n, 2n, 3n])).map(({ id }) => id)).toEqual([2n]);
  });
});
