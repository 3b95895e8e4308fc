import { openBooks } from "pacioli/books";

const books = await openBooks("first.pacioli", {
  chart: {
    zone: "Europe/Berlin",
    currencies: { USD: 2 },
    accounts: { bank: { type: "asset" }, "wallets:*": { type: "liability", min: "0" } },
  },
});
const ada = "wallets:ada";
const bob = "wallets:bob";
await books.post("top-up-1", { lines: [{ debit: "bank", credit: ada, amount: "100.00 USD" }] });
await books.post("order-7", { memo: "Teapot", lines: [{ debit: ada, credit: bob, amount: "12.50 USD" }] });
console.log((await books.balance(ada, "USD")).available); // 87.50 USD
await books.close();
