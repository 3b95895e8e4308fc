// @module-tag quick
/** The recipes for limits keep them: when refused, when sent again, and two at once. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AccountFlags, id, TransferFlags } from "../../src/client/index.ts";
import { type Books, Recipes } from "./page.ts";

type Statuses = Promise<string[]>;
type SetLimit = (limit: Record<string, bigint>, amount: bigint, ids: bigint[]) => Statuses;

let recipes: Recipes;
let books: Books;
beforeAll(async () => {
  recipes = await Recipes.open();
  books = recipes.books;
});
afterAll(() => recipes.close());

const ids = (count: number): bigint[] => Array.from({ length: count }, id);
const failed = "linked_event_failed";
const created = (count: number): string[] => Array<string>(count).fill("created");

test("an overdraft is what it was set to last, and never less than what is used", async () => {
  const { balances, move, send } = books;
  const { alice, lent, lender, shop, overdraft, setLimit } = await recipes.take<{
    alice: bigint;
    lent: bigint;
    lender: bigint;
    shop: bigint;
    overdraft: Record<string, bigint>;
    setLimit: SetLimit;
  }>("const overdraft =", "alice", "lent", "lender", "shop", "overdraft", "setLimit");
  const lentNow = async (): Promise<bigint> => -(await balances(lent))[0]!;
  // Alice has used 30 of 50.
  const [first, again] = [ids(3), ids(3)];
  expect(await setLimit(overdraft, 29n, first)).toEqual([failed, "exceeds_credits", failed]);
  expect(await setLimit(overdraft, 30n, again)).toEqual(created(3));
  expect(await setLimit(overdraft, 29n, first)).toEqual([failed, "id_already_failed", failed]);
  expect(await send(move(alice, shop, 1n, { id: id() }))).toEqual(["exceeds_credits"]);

  const change = ids(3);
  const answers = await Promise.all([
    setLimit(overdraft, 80n, change),
    setLimit(overdraft, 80n, change),
    setLimit(overdraft, 80n, ids(3)),
  ]);
  expect(answers).toEqual([created(3), ["exists", failed, failed], created(3)]);
  expect(await lentNow()).toBe(80n);
  // The change before last comes once more.
  expect(await setLimit(overdraft, 30n, again)).toEqual(["exists", failed, failed]);
  expect(await lentNow()).toBe(80n);
  expect(await balances(alice, lender)).toEqual([50n, 0n]);
});

test("as much as there is moves once", async () => {
  const { balances, move, send } = books;
  const { bank, old, fresh, moveAll } = await recipes.take<{
    bank: bigint;
    old: bigint;
    fresh: bigint;
    moveAll: (transferId: bigint) => Promise<[string, bigint]>;
  }>("function moveAll(", "bank", "old", "fresh", "moveAll");
  const transfer = id();
  expect(await moveAll(transfer)).toEqual(["created", 0n]);
  await send(move(bank, old, 5n, { id: id() }));
  expect(await moveAll(transfer)).toEqual(["exists", 0n]);
  const [one, other] = await Promise.all([moveAll(id()), moveAll(id())]);
  expect([one[0], other[0]]).toEqual(["created", "created"]);
  expect(await balances(old, fresh)).toEqual([0n, 82n]);
});

test("a request that comes twice counts once", async () => {
  const { mayServe, setLimit, alice, lent, lender, ledger } = await recipes.take<{
    mayServe: (request: bigint) => Promise<boolean>;
    setLimit: SetLimit;
    alice: bigint;
    lent: bigint;
    lender: bigint;
    ledger: bigint;
  }>("const mayServe =", "mayServe", "setLimit", "alice", "lent", "lender", "ledger");
  const limit = { account: alice, lent, lender, ledger };
  const refused = id();
  expect(await mayServe(refused)).toBe(false);
  expect(await setLimit(limit, 2n, ids(3))).toEqual([failed, "exceeds_credits", failed]);
  expect(await setLimit(limit, 5n, ids(3))).toEqual(created(3));
  expect(await mayServe(refused)).toBe(false);
  const request = id();
  expect(await Promise.all([mayServe(request), mayServe(request)])).toEqual([true, true]);
  expect(await Promise.all([mayServe(id()), mayServe(id())])).toEqual([true, false]);
  expect(await mayServe(request)).toBe(true);
});

test("a payment and its use of the budget happen together", async () => {
  const { balances, client, move, send } = books;
  const { alice, shop, budget, lent, lender, ledger, pay, setLimit } = await recipes.take<{
    alice: bigint;
    shop: bigint;
    budget: bigint;
    lent: bigint;
    lender: bigint;
    ledger: bigint;
    pay: (amount: bigint, ids: bigint[]) => Statuses;
    setLimit: SetLimit;
  }>(
    "// counts what was paid today",
    ...(["alice", "shop", "budget", "lent", "lender", "ledger", "pay", "setLimit"] as const),
  );
  const used = async (): Promise<bigint> =>
    (await client.lookupAccounts([budget]))[0]!.debits_pending;
  expect(await used()).toBe(500n);
  await setLimit({ account: budget, lent, lender, ledger }, 600n, ids(3));

  const closing = id();
  const { closing_debit, pending, void_pending_transfer } = TransferFlags;
  await send(move(alice, shop, 0n, { id: closing, flags: pending | closing_debit }));
  const refused = ids(2);
  expect(await pay(60n, refused)).toEqual([failed, "debit_account_already_closed"]);
  expect(await used()).toBe(500n);
  const reopening = { id: id(), pending_id: closing, flags: void_pending_transfer };
  await send(move(alice, shop, 0n, reopening));
  expect(await pay(60n, refused)).toEqual([failed, "id_already_failed"]);

  const paid = ids(2);
  expect(await Promise.all([pay(60n, paid), pay(60n, paid), pay(60n, ids(2))])).toEqual([
    created(2),
    ["exists", failed],
    ["exceeds_credits", failed],
  ]);
  expect(await used()).toBe(560n);
  expect(await balances(alice, shop)).toEqual([-560n, 560n]);
});

test("an account is closed empty, without paying out what was lent", async () => {
  const { balances, client, move, send } = books;
  const { bank, alice, lent, lender, close, reopen, setLimit } = await recipes.take<{
    bank: bigint;
    alice: bigint;
    lent: bigint;
    lender: bigint;
    close: (ids: bigint[]) => Statuses;
    reopen: (closing: bigint, reopening: bigint) => Statuses;
    setLimit: SetLimit;
  }>(
    "const close =",
    ...(["bank", "alice", "lent", "lender", "close", "reopen", "setLimit"] as const),
  );
  const isClosed = async (): Promise<boolean> =>
    ((await client.lookupAccounts([alice]))[0]!.flags & AccountFlags.closed) !== 0;
  expect(await balances(alice, lent)).toEqual([5n, 0n]);

  // Alice owes 15.
  await setLimit({ account: alice, lent, lender }, 50n, ids(3));
  await send(move(alice, bank, 20n, { id: id() }));
  const early = ids(3);
  expect(await close(early)).toEqual(["exceeds_credits", failed, failed]);
  expect(await isClosed()).toBe(false);
  await send(move(bank, alice, 40n, { id: id() }));
  expect(await close(early)).toEqual(["id_already_failed", failed, failed]);

  const closing = ids(3);
  const answers = await Promise.all([close(closing), close(closing), close(ids(3))]);
  expect(answers).toEqual([
    created(3),
    ["exists", failed, failed],
    ["debit_account_already_closed", failed, failed],
  ]);
  expect(await balances(alice, lent)).toEqual([0n, 0n]);
  const reopening = id();
  expect(await reopen(closing[2]!, reopening)).toEqual(["created"]);
  expect(await reopen(closing[2]!, reopening)).toEqual(["exists"]);
  expect(await reopen(closing[2]!, id())).toEqual(["pending_transfer_already_voided"]);
  expect(await close(closing)).toEqual(["exists", failed, failed]); // And yet it is open.
  expect(await isClosed()).toBe(false);
});
