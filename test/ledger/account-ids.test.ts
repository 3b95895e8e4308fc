/** Accounts whose ids have no room in memory: full requests find, and create, as many as they name. */
import { expect, test } from "vitest";
import { Prng } from "../../src/core/prng.ts";
import { AccountSearch } from "../../src/ledger/account-search.ts";
import { hashId } from "../../src/ledger/indexes/id-table.ts";
import { Recycler } from "../../src/ledger/indexes/recycler.ts";
import { allocateOnHeap } from "../../src/ledger/indexes/slabs.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { AccountFlag, AccountStatus, TransferStatus } from "../reference/records.ts";
import { collidingId } from "./colliding-id.ts";
import { StoreHarness } from "./harness.ts";
import { MachineClient } from "./machine-client.ts";
import { MemoryStore } from "./memory-store.ts";

const eventsMax = 8189;

test("full batches of accounts, and of transfers between them, with room for no id", () => {
  const client = new MachineClient(new StoreHarness(new MemoryStore(1), undefined, 0));
  client.createAccounts([makeAccount(1_000_000n)]);
  for (const first of [1, 1 + eventsMax]) {
    const accounts = Array.from({ length: eventsMax }, (_, index) =>
      makeAccount(BigInt(first + index)),
    );
    const results = client.createAccounts(accounts);
    expect(results.every(({ status }) => status === AccountStatus.created)).toBe(true);
  }
  const transfers = Array.from({ length: eventsMax }, (_, index) =>
    makeTransfer(BigInt(1 + index), BigInt(1 + index), BigInt(1 + eventsMax + index), 1n),
  );
  const results = client.createTransfers(transfers);
  expect(results.every(({ status }) => status === TransferStatus.created)).toBe(true);
});

test("accounts whose ids have equal hashes are told apart, wherever their ids lie", () => {
  const hashes = [1, 2, 3].map((number) => {
    const words = Uint32Array.of(number, 0, 0, Number(collidingId(number) >> 96n));
    return hashId(words, 0, 0);
  });
  expect(new Set(hashes).size).toBe(1);
  for (let seed = 1; seed <= 60; seed += 1) {
    const random = new Prng(seed);
    const idsMax = random.chance(0.3) ? Number.POSITIVE_INFINITY : random.below(8);
    const harness = new StoreHarness(new MemoryStore(seed), undefined, idsMax);
    const client = new MachineClient(harness);
    const created = new Set<bigint>();
    const draw = (): bigint => {
      const number = 1 + random.below(24);
      return random.chance(0.8) ? collidingId(number) : BigInt(number);
    };
    for (let op = 0; op < 60; op += 1) {
      if (random.chance(0.05)) harness.restart();
      const ids = Array.from({ length: 1 + random.below(4) }, draw);
      const [debit, credit] = ids;
      if (credit !== undefined && credit !== debit && random.chance(0.3)) {
        const [result] = client.createTransfers([makeTransfer(BigInt(op + 1), debit!, credit, 1n)]);
        let expected: number = TransferStatus.created;
        if (!created.has(credit)) expected = TransferStatus.credit_account_not_found;
        if (!created.has(debit!)) expected = TransferStatus.debit_account_not_found;
        expect(result!.status).toBe(expected);
      }
      if (random.chance(0.5)) {
        const found = client.lookupAccounts(ids).map(({ id }) => id);
        expect(found).toEqual(ids.filter((id) => created.has(id)));
        continue;
      }
      // A chain: all are created, or none is.
      const fresh = new Set(ids).size === ids.length && ids.every((id) => !created.has(id));
      const results = client.createAccounts(
        ids.map((id, index) =>
          makeAccount(id, { flags: index + 1 < ids.length ? AccountFlag.linked : 0 }),
        ),
      );
      expect(results.every(({ status }) => status === AccountStatus.created)).toBe(fresh);
      if (fresh) for (const id of ids) created.add(id);
    }
  }
});

test("a start brings no account for the transfers that it indexes again", () => {
  const store = new MemoryStore(1);
  const harness = new StoreHarness(store, undefined, 0);
  const client = new MachineClient(harness);
  const ids = Array.from({ length: 400 }, (_, index) => BigInt(1 + index));
  client.createAccounts(ids.map((id) => makeAccount(id)));
  store.indexes.cutNow();
  store.indexes.cutNow();
  const transfers = ids.slice(1).map((id) => makeTransfer(id, id - 1n, id, 1n));
  client.createTransfers(transfers);
  store.accounts.broughtMax = 0;
  harness.restart();
  expect(store.accounts.complete).toBe(false);
  expect(store.accounts.broughtMax).toBe(0);
  const results = client.createTransfers(transfers);
  expect(results.every(({ status }) => status === TransferStatus.exists)).toBe(true);
});

test("more accounts than one table can have are looked up on disk, however much memory there is", () => {
  const store = new MemoryStore(2);
  const covered = 200_000_000;
  store.accounts.count = covered + 5;
  store.indexes.covered = { transfers: 0, usedUpIds: 0, accounts: covered };
  store.indexes.cut = store.indexes.covered;
  const memory = new Recycler(allocateOnHeap);
  const search = new AccountSearch(store, 0, 8, memory, Number.POSITIVE_INFINITY);
  expect(search.reset()).toBe(covered);
  expect(search.complete).toBe(false);
});
