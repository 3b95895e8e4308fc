/** The recipes for payments do what their page says: when refused, when sent again, and two at once. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AccountFlags, id, TransferFlags } from "../../src/client/index.ts";
import { type Books, Recipes } from "./page.ts";

type Statuses = Promise<string[]>;

let recipes: Recipes;
let books: Books;
beforeAll(async () => {
  recipes = await Recipes.open();
  books = recipes.books;
});
afterAll(() => recipes.close());

const ids = (count: number): bigint[] => Array.from({ length: count }, id);
const failed = "linked_event_failed";

test("a payment to several: as a whole, once, and again when there is money", async () => {
  const { balances, done, move, send } = books;
  interface Order {
    readonly number: bigint;
    readonly price: bigint;
    readonly fee: bigint;
  }
  const { bank, customer, seller, fees, buy } = await recipes.take<{
    bank: bigint;
    customer: bigint;
    seller: bigint;
    fees: bigint;
    buy: (order: Order) => Statuses;
  }>("const buy =", "bank", "customer", "seller", "fees", "buy");
  const parties = [customer, seller, fees];
  expect(await balances(...parties)).toEqual([0n, 92n, 8n]);
  const order = (): Order => ({ number: 1n, price: id(), fee: id() });

  // Enough for the price, and not for the fee.
  await send(move(bank, customer, 95n, { id: id() }));
  const refused = order();
  expect(await buy(refused)).toEqual([failed, "exceeds_credits"]);
  await send(move(bank, customer, 105n, { id: id() }));
  expect(await buy(refused)).toEqual([failed, "id_already_failed"]);
  expect(await balances(...parties)).toEqual([200n, 92n, 8n]);

  const paid = order();
  const answers = await Promise.all([buy(paid), buy(paid)]);
  expect(answers).toEqual([
    ["created", "created"],
    ["exists", failed],
  ]);
  expect(answers.map(done)).toEqual([true, true]);
  expect(await balances(...parties)).toEqual([100n, 184n, 16n]);
});

test("several payers: nobody pays when one cannot", async () => {
  const { balances, move, send } = books;
  const { alice, bob, table, waiter, split } = await recipes.take<{
    alice: bigint;
    bob: bigint;
    table: bigint;
    waiter: bigint;
    split: (ids: bigint[]) => Statuses;
  }>("const split =", "alice", "bob", "table", "waiter", "split");
  const bill = ids(4);
  expect(await split(bill)).toEqual(Array(4).fill("created"));
  expect(await split(bill)).toEqual(["exists", failed, failed, failed]);
  expect(await balances(alice, bob, table)).toEqual([-120n, -80n, 0n]);
  // The account in the middle pays out no more than came in.
  expect(await send(move(table, waiter, 1n, { id: id() }))).toEqual(["exceeds_credits"]);
});

test("an exchange that fails costs no fee", async () => {
  const { balances, done } = books;
  interface Deal {
    readonly ids: bigint[];
    readonly given: bigint;
    readonly received: bigint;
    readonly fee: bigint;
    readonly rate: bigint;
  }
  const { alice, exchange, convert } = await recipes.take<{
    alice: { euro: bigint; dollar: bigint };
    exchange: { euro: bigint; dollar: bigint; fees: bigint };
    convert: (deal: Deal) => Statuses;
  }>("const convert =", "alice", "exchange", "convert");
  const all = [alice.euro, alice.dollar, exchange.euro, exchange.dollar, exchange.fees];
  const before = await balances(...all);
  const deal = { ids: ids(3), given: 10_000n, received: 10_853n, fee: 50n, rate: 10_853n };
  // The exchange has 9,149 dollars and 29 cents left.
  expect(await convert(deal)).toEqual([failed, "exceeds_credits", failed]);
  expect(await convert(deal)).toEqual([failed, "id_already_failed", failed]);
  expect(await balances(...all)).toEqual(before);

  const small = { ...deal, ids: ids(3), given: 1000n, received: 1085n };
  const answers = await Promise.all([convert(small), convert(small)]);
  expect(answers.map(done)).toEqual([true, true]);
  const [otherRate] = await convert({ ...small, received: 1090n, rate: 10_900n });
  expect(otherRate).toBe("exists_with_different_user_data_64");
  const moved = [-1050n, 1085n, 1000n, -1085n, 50n];
  expect(await balances(...all)).toEqual(before.map((was, index) => was + moved[index]!));
});

test("a hold is charged or released, once", async () => {
  const { balances } = books;
  const { guest, hotel, reserve, charge, cancel } = await recipes.take<{
    guest: bigint;
    hotel: bigint;
    reserve: (hold: bigint, amount: bigint) => Statuses;
    charge: (hold: bigint, amount: bigint, charging: bigint) => Statuses;
    cancel: (hold: bigint, cancelling: bigint) => Statuses;
  }>("const charge =", "guest", "hotel", "reserve", "charge", "cancel");
  const [hold, charging, released] = [id(), id(), id()];
  expect(await reserve(hold, 50n)).toEqual(["created"]);
  expect(await charge(hold, 51n, id())).toEqual(["exceeds_pending_transfer_amount"]);
  const both = await Promise.all([charge(hold, 40n, charging), cancel(hold, id())]);
  expect(both).toEqual([["created"], ["pending_transfer_already_posted"]]);
  expect(await charge(hold, 40n, charging)).toEqual(["exists"]);
  expect(await charge(hold, 40n, id())).toEqual(["pending_transfer_already_posted"]);

  await reserve(released, 50n);
  await cancel(released, id());
  expect(await reserve(released, 50n)).toEqual(["exists"]); // And yet nothing is reserved.
  expect(await charge(released, 50n, id())).toEqual(["pending_transfer_already_voided"]);
  expect(await balances(guest, hotel)).toEqual([-120n, 120n]);
});

test("a correction: once, by the first caller, and again after a refusal", async () => {
  const { balances, client, move, open, send } = books;
  const { correct } = await recipes.take<{
    correct: (transferId: bigint, amount: bigint) => Statuses;
  }>("function correct(", "correct");
  const [customer, shop, supplier] = [id(), id(), id()];
  const { debits_must_not_exceed_credits: flags } = AccountFlags;
  const { closing_debit, pending, void_pending_transfer } = TransferFlags;
  const created = ["created", "created", "created"];
  await open({ id: customer }, { id: shop, flags }, { id: supplier });
  const pay = async (amount: bigint, fields = {}): Promise<bigint> => {
    const payment = id();
    expect(await send(move(customer, shop, amount, { id: payment, ...fields }))).toEqual([
      "created",
    ]);
    return payment;
  };

  // Two at once; then another opinion.
  const wrong = await pay(1000n);
  const answers = await Promise.all([correct(wrong, 100n), correct(wrong, 100n)]);
  expect(answers).toEqual([created, ["exists"]]);
  expect(await correct(wrong, 110n)).toEqual(["exists_with_different_user_data_64"]);
  expect(await balances(customer, shop)).toEqual([-100n, 100n]);
  const about = await client.queryTransfers({
    user_data_128: wrong,
    user_data_64: 0n,
    user_data_32: 0,
    ledger: 1,
    code: 900,
    timestamp_min: 0n,
    timestamp_max: 0n,
    limit: 10,
    flags: 0,
  });
  expect(about.map(({ amount }) => amount)).toEqual([0n, 0n, 900n]);
  expect(await correct(about[2]!.id, 890n)).toEqual(created);
  expect(await balances(customer, shop)).toEqual([-110n, 110n]);

  // Too little was paid; a payment that should not have been.
  expect(await correct(await pay(10n), 40n)).toEqual(created);
  expect(await correct(await pay(7n), 0n)).toEqual(created);
  expect(await balances(customer, shop)).toEqual([-150n, 150n]);

  // The money is spent, then the account closed; later the correction succeeds.
  const spent = await pay(1000n);
  await send(move(shop, supplier, 1100n, { id: id() }));
  expect(await correct(spent, 100n)).toEqual(["exceeds_credits"]);
  const closing = id();
  await send(move(shop, customer, 0n, { id: closing, flags: pending | closing_debit }));
  expect(await correct(spent, 100n)).toEqual(["credit_account_already_closed"]);
  const reopening = { id: id(), pending_id: closing, flags: void_pending_transfer };
  expect(await send(move(shop, customer, 0n, reopening))).toEqual(["created"]);
  await pay(850n);
  expect(await correct(spent, 100n)).toEqual(created);
  expect(await balances(customer, shop)).toEqual([-1100n, 0n]);

  // What moved no money cannot be corrected.
  const hold = await pay(5n, { flags: pending });
  await expect(correct(hold, 0n)).rejects.toThrow("moved no money");
  await expect(correct(id(), 0n)).rejects.toThrow("moved no money");
  expect(await balances(customer, shop)).toEqual([-1100n, 0n]);
});

test("a payment that is sent until there is an answer happens once", async () => {
  const { balances } = books;
  const { shop, fees, pay } = await recipes.take<{
    shop: bigint;
    fees: bigint;
    pay: (order: { payment: bigint; fee: bigint }) => Statuses;
  }>("async function pay(", "shop", "fees", "pay");
  const order = { payment: id(), fee: id() };
  expect(await Promise.all([pay(order), pay(order)])).toEqual([
    ["created", "created"],
    ["exists", failed],
  ]);
  expect(await balances(shop, fees)).toEqual([196n, 4n]);
});

test("a statement has what moved money, and ends with the balance, however it is paged", async () => {
  const { balances, move, open, send } = books;
  const { statement } = await recipes.take<{
    statement: (
      account: bigint,
      limit?: number,
    ) => Promise<{ change: bigint; balance: bigint; time: Date }[]>;
  }>("async function statement", "statement");
  const [account, other, cancelled, charged] = ids(4) as [bigint, bigint, bigint, bigint];
  await open({ id: account }, { id: other });
  expect(await statement(account)).toEqual([]);
  const { pending, post_pending_transfer, void_pending_transfer } = TransferFlags;
  const hold = (holdId: bigint) => move(account, other, 70n, { id: holdId, flags: pending });
  const end = (holdId: bigint, amount: bigint, flags: number) =>
    move(account, other, amount, { id: id(), pending_id: holdId, flags });
  expect(
    await send(
      move(other, account, 100n, { id: id() }),
      hold(cancelled),
      hold(charged),
      hold(id()),
      end(cancelled, 0n, void_pending_transfer),
      end(charged, 2n ** 128n - 1n, post_pending_transfer),
      move(account, other, 5n, { id: id() }),
    ),
  ).toEqual(Array.from({ length: 7 }, () => "created"));
  const lines = await statement(account);
  expect(lines.map(({ change, balance }) => [change, balance])).toEqual([
    [100n, 100n],
    [-70n, 30n],
    [-5n, 25n],
  ]);
  expect(await balances(account)).toEqual([25n]);
  for (const limit of [1, 2, 7]) expect(await statement(account, limit)).toEqual(lines);
});
