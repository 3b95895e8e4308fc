// Lists the entries that passed a guard or an upTo which format level 7 would have applied to them. It books nothing.
// Run it on a copy: opening a file raises it to format level 8, which releases before 0.6.0 cannot open.
// Usage: node passed-guards.mjs FILE BOOK [NAME=SIDE…]
// A file's default book is "main". For a cluster, restore a backup to a file, or give openBooks a client below.
// sellers=credit says that the branches at and below "sellers" were meant to count credits as positive.
// Exits with 0 if it found nothing, 1 if it found entries, and 2 if it could not check all.
//
// A record does not say whether a guard was `exact`, and an entry of an atomic list is compared with the balances after
// the whole list. So look at each entry before you correct it.
import { existsSync } from "node:fs";
import { compare, openBooks, subtract } from "pacioli/books";

function stop(message) {
  console.error(message);
  process.exit(2);
}

const [file, book, ...stated] = process.argv.slice(2);
const sides = stated.map((text) => /^(.+)=(debit|credit)$/.exec(text)?.slice(1));
if (book === undefined || !existsSync(file) || sides.includes(undefined))
  stop(
    "Name an existing data file, a book and any sides, as in: node passed-guards.mjs shop.pacioli main sellers=credit",
  );
const books = await openBooks(file, { book, levelMax: 8 });
const chart =
  (await books.chart()) ?? stop(`The file has no book "${book}"; the default is "main".`);

/** The side that the program meant, if the name or the chart leaves no doubt. */
async function sideOf(account) {
  const sideOfType = (type) => (type === "asset" || type === "expense" ? "debit" : "credit");
  const meant = sides.find(([name]) => `${account}:`.startsWith(`${name}:`))?.[1];
  const own = await books.account(account);
  if (own !== undefined && (!own.groupOnly || own.shared)) return sideOfType(own.type);
  const isBelow = (pattern) =>
    account.split(":").every((part, at) => [part, "*"].includes(pattern.split(":")[at]));
  const below = Object.entries(chart.accounts).filter(([pattern]) => isBelow(pattern));
  const [side, other] = new Set(below.map(([, { type }]) => sideOfType(type)));
  if (other === undefined) return side;
  return (
    meant ??
    stop(`${account} mixes types; add NAME=credit or NAME=debit, with that name or one above it.`)
  );
}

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
    const side = limit.side ?? (await sideOf(account));
    // What holds may add on one side, they may take on the other.
    const { available: least } = await balance(side);
    const { available: opposite } = await balance(side === "debit" ? "credit" : "debit");
    const most = subtract(`0 ${currency}`, opposite);
    const report = (text) => {
      console.log(`${JSON.stringify(record.key)}: ${account} ${text}`);
      process.exitCode = 1;
    };
    if (min && compare(least, min) < 0) report(`fell to ${least}, below ${min}`);
    if (max && compare(most, max) > 0) report(`reached ${most}, above ${max}`);
  }
}
await books.close();
