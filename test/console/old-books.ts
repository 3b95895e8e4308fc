/** Books as an accounting program leaves them: 240 numbered accounts with titles, and two fiscal years long ago. */
import type { Books } from "../../src/books/index.ts";

const types = ["asset", "liability", "equity", "income", "expense", "expense"] as const;
export const numbers = Array.from({ length: 240 }, (_, at) => String(1000 + 25 * at));

export async function fillOldBooks(books: Books): Promise<void> {
  const typeAt = (at: number) => types[Math.floor(at / 40)]!;
  await books.define({
    zone: "UTC",
    fiscalYearStart: "04-01",
    currencies: { USD: 2, EUR: 2 },
    accounts: Object.fromEntries(numbers.map((name, at) => [name, { type: typeAt(at) }])),
  });
  await Promise.all(
    numbers.map((name, at) => books.update(name, { title: `Title of ${typeAt(at)} ${at}` })),
  );
  // Each account but the first gets one entry, from April 2015 to March 2017.
  await Promise.all(
    numbers.slice(1).map((name, before) => {
      const at = before + 1;
      const [debit, credit] = ["asset", "expense"].includes(typeAt(at))
        ? [name, "1000"]
        : ["1000", name];
      return books.post(`v${at}`, {
        date: new Date(Date.UTC(2015, 3 + (at % 24), 10)).toISOString().slice(0, 10),
        memo: `Voucher for ${name}`,
        tags: { batch: String(at) },
        lines: [{ debit, credit, amount: `${1000 + ((at * at * 37) % 9000)}.25 USD` }],
      });
    }),
  );
  await books.post("abroad", {
    date: "2016-06-01",
    tags: { voucher: "J-17" },
    lines: [{ debit: "1000", credit: "4000", amount: "5.00 EUR" }],
  });
}
