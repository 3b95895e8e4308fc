// One quarter of an insurer that also runs a pension fund. Usage: node insurance.mjs [DATA-FILE]
// Every key names a business event, so a second run over the same file books nothing.
import { openBooks, Refused, split } from "pacioli/books";
import { formatAmount, parseAmount } from "pacioli/client";

const books = await openBooks(process.argv[2] ?? ":memory:", { book: "insurer" });
await books.define({
  zone: "Europe/Zurich",
  currencies: { CHF: 2, FUND: 4 },
  accounts: {
    bank: { type: "asset" },
    "unearned:*": { type: "liability", min: "0" }, // a policy earns at most its premium
    "reserves:*": { type: "liability", min: "0" }, // a claim pays at most its reserve
    "reinsurer:recoverable": { type: "asset", min: "0" },
    "reinsurer:payable": { type: "liability" },
    "income:*": { type: "income" },
    "expenses:*": { type: "expense" },
    fund: { type: "asset" },
    "members:*": { type: "liability", min: "0" },
  },
});
const line = (debit, credit, amount) => ({ debit, credit, amount });
const ceded = (amount) => split(amount, [30, 70])[0]; // the reinsurer takes 30% of premiums and claims
const quarter = { from: "2024-01-01", through: "2024-03-31" };
const tags = { policy: "P1" };

function showRefusal(error) {
  if (!(error instanceof Refused)) throw error;
  console.log("refused:", error.code);
}

/** Collects a premium, and earns it at the end of each month by its days of cover. Returns the last entry. */
async function cover(key, date, premium, days) {
  let last = await books.post(key, { date, tags, lines: [line("bank", "unearned:P1", premium)] });
  const parts = split(premium, Object.values(days));
  for (const [month, end] of Object.keys(days).entries()) {
    const lines = [
      line("unearned:P1", "income:premiums", parts[month]),
      line("expenses:reinsurance", "reinsurer:payable", ceded(parts[month])),
    ];
    last = await books.post(`${key}-earned-${end}`, { date: end, tags, lines });
  }
  return last;
}
const reported = await cover("P1", "2024-01-01", "910.00 CHF", {
  "2024-01-31": 31,
  "2024-02-29": 29,
  "2024-03-31": 31,
});

// An endorsement arrives late. It changes February, but the figure that was reported can still be reproduced.
await cover("P1-endorsement", "2024-02-15", "92.00 CHF", { "2024-02-29": 15, "2024-03-31": 31 });
const earned = async (knownAt) => (await books.balance("income", "CHF", { through: "2024-02-29", knownAt })).posted;
console.log("earned through February:", await earned(), "- as first reported:", await earned(reported.recorded));

const reserve = (amount) => [
  line("expenses:claims", "reserves:C1", amount),
  line("reinsurer:recoverable", "income:recoveries", ceded(amount)),
];
const pay = (key, date, amount) => books.post(key, { date, tags, lines: [line("reserves:C1", "bank", amount)] });
await books.post("C1", { date: "2024-03-04", memo: "Water damage", tags, lines: reserve("500.00 CHF") });
await pay("C1-plumber", "2024-03-11", "400.00 CHF");
await pay("C1-painter", "2024-03-18", "150.00 CHF").catch(showRefusal);
const unused = reserve("100.00 CHF").map(({ debit, credit, amount }) => line(credit, debit, amount));
await books.post("C1-closed", { reverses: "C1", date: "2024-03-25", tags, lines: unused });
console.log("the reinsurer owes:", (await books.balance("reinsurer:recoverable", "CHF")).posted);

// A contribution comes in, goes on to the fund and buys units, as one entry. Units are rounded down.
for (const [date, amount, price] of [
  ["2024-01-25", "300.00", "12.50"],
  ["2024-02-25", "300.00", "12.70"],
]) {
  const units = formatAmount((parseAmount(amount, 2) * 10_000n) / parseAmount(price, 2), 4);
  const lines = [
    line("bank", "members:M1", `${amount} CHF`),
    line("members:M1", "bank", `${amount} CHF`),
    line("fund", "members:M1", `${units} FUND`),
  ];
  await books.post(`M1-${date}`, { date, data: { price }, lines });
}
console.log("the member has:", (await books.balance("members:M1", "FUND")).posted);

// Closing a period is only a lock. No entry carries the profit to equity: next year's balance sheet shows it as retained.
await books.lock({ through: quarter.through });
const { netIncome } = await books.report("income", "CHF", quarter);
const { retainedEarnings } = await books.report("balance-sheet", "CHF", { through: "2025-01-01" });
console.log("net income:", netIncome, "- retained:", retainedEarnings);
await cover("P1-too-late", "2024-03-20", "12.00 CHF", { "2024-03-31": 12 }).catch(showRefusal);
await books.close();
