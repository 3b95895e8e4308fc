// @module-tag quick
/** The recipes for payments do what their page says: when refused, when sent again, and two at once. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { id } from "../../src/client/index.ts";
import { type Books, Recipes } from "./page.ts";

type Statuses = Promise<string[]>;

let recipes: Recipes;
let books: Books;
beforeAll(async () => {
  recipes = await Recipes.open();
  books = recipes.books;
});
afterAll(() => recipes.close());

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
