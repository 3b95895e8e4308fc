// Lists the entries that passed a guard or an upTo which format level 7 would have applied to them. It only reads.
// Usage: node passed-guards.mjs FILE BOOK [NAME=SIDE…]
// For a cluster, restore a backup to a file, or give openBooks a client below.
// sellers=credit says that the branches at and below "sellers" were meant to count credits as positive.
//
// A record does not say whether a guard was `exact`, and an entry of an atomic list is compared with the balances after
// the whole list. So look at each entry before you correct it.
import { existsSync } from "node:fs";
import { compare, openBooks, subtract } from "pacioli/books";

const [file, book, ...stated] = process.argv.slice(2);
if (book === undefined || !existsSync(file)) {
  console.error(
    "Name an existing data file and a book: node passed-guards.mjs FILE BOOK [NAME=SIDE…]",
  );
  process.exit(2);
}
const sides = stated.map((text) => text.split("="));
const books = await openBooks(file, { book });

/** The limits of an entry, as guards. */
function limitsOf({ entry, lines }) {
  const floors = (entry.lines ?? []).flatMap(({ upTo, floor, debit, credit }, at) => {
    const zero = `0 ${lines[at].amount.split(" ")[1]}`;
    if (upTo === undefined || upTo === debit || upTo === credit) return [];
    return compare(lines[at].amount, zero) === 0 ? [] : [{ account: upTo, min: floor ?? zero }];
  });
  return [...floors, ...(entry.expect ?? [])].filter(({ min, max }) => min ?? max);
}

for await (const record of books.records()) {
  if (record.type !== "entry") continue;
  for (const { account, min, max, ...limit } of limitsOf(record)) {
    const currency = (min ?? max).split(" ")[1];
    const balance = (side) => books.balance(account, currency, { knownAt: record.recorded, side });
    const meant = sides.find(([name]) => `${account}:`.startsWith(`${name}:`))?.[1];
    const side = limit.side ?? meant ?? (await balance()).side ?? "debit";
    // What holds may add on one side, they may take on the other.
    const { available: least } = await balance(side);
    const { available: opposite } = await balance(side === "debit" ? "credit" : "debit");
    const most = subtract(`0 ${currency}`, opposite);
    const report = (text) => console.log(`${JSON.stringify(record.key)}: ${account} ${text}`);
    if (min && compare(least, min) < 0) report(`fell to ${least}, below ${min}`);
    if (max && compare(most, max) > 0) report(`reached ${most}, above ${max}`);
  }
}
await books.close();
