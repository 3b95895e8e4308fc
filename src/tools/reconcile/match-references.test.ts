/** What links a row and an entry, and what keeps them apart, from the texts as banks and bookkeepers write them. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { byDay, dateOf, excessOf, type Group, type Item, referenceKey } from "./items.ts";
import { match } from "./match.ts";
import { mentionsInRow } from "./mentions.ts";
import { type Account, readEntries } from "./read-account.ts";

interface Payment {
  day?: number;
  units?: number;
  memo?: string;
}
type Row = Payment & { reference?: string; cheque?: string; payee?: string; skipped?: string };
type Booked = Payment & { key?: string; tags?: Record<string, string>; lineMemo?: string };

const period = { from: 0, through: 30 };
const columns = [
  { name: "Reference", role: "reference", known: "reference" },
  { name: "Check or Slip #", role: undefined, known: "reference" },
  { name: "Description", role: "memo", known: "memo" },
  { name: "Payee", role: undefined, known: "memo" },
  { name: "Details", role: "skip", known: "memo" },
].map((column, at) => ({ ...column, at }));

async function sidesOf(given: readonly Row[], booked: readonly Booked[]): Promise<Group> {
  const rows = given.map(({ day = 0, units = 5, memo = "", reference = "", ...more }, line) => ({
    line,
    day,
    units: BigInt(units),
    memo,
    reference,
    references: reference === "" ? [] : [referenceKey(reference)],
    mentions: mentionsInRow(columns, [reference, more.cheque, memo, more.payee, more.skipped]),
  }));
  const entries = booked.map(({ day = 0, units = 5, lineMemo, ...more }, at) => {
    const [debit, credit] = units > 0 ? ["bank", "sales"] : ["sales", "bank"];
    const lines = [{ debit, credit, amount: `${Math.abs(units)} JPY`, memo: lineMemo }];
    return { key: `e${at}`, date: dateOf(day), lines, ...more };
  });
  const account = { books: { entries: () => entries }, name: "bank", sign: 1n };
  const items = await readEntries(account as unknown as Account, "JPY", period, rows);
  return { rows: rows.sort(byDay), entries: items.sort(byDay) };
}

const matched = async (rows: readonly Row[], entries: readonly Booked[]) =>
  match(await sidesOf(rows, entries), period, 5);

test.each<[Row, Booked]>([
  [{ memo: "STRIPE PAYOUT po_1Nx9 ST-X7" }, { memo: "Payout po_1Nx9" }],
  [{ memo: "PAYOUT-A1B2C3" }, { tags: { batch: "A1B2C3" } }],
  [{ memo: "Payout po_AbCdEf" }, { tags: { payout: "po_AbCdEf" } }],
  [{ memo: "/REF/INV41/Thanks" }, { memo: "Invoice no. 41" }],
  [{ memo: "CHK1042" }, { key: "cheque-1042" }],
  [{ memo: "Slip 4471" }, { tags: { deposit: "4471" } }],
  [{ memo: "Run 2026-03" }, { tags: { run: "2026-03" } }],
  [{ memo: `${"111 ".repeat(20)}EREF+R-778` }, { memo: "Telekom R778" }],
  [{ cheque: "002026" }, { memo: "Rent", lineMemo: "Cheque #2026" }],
  [{ reference: "Thank you for INV-41" }, { tags: { invoice: "41" } }],
  [{ reference: "Rent" }, { memo: "rent" }],
  [{ reference: "7781" }, { memo: "Payment 7781", tags: { voucher: "1043" } }],
  [{ payee: "ACME order 7" }, { key: "order-7" }],
])("%j finds %j at any distance", async (row, entry) => {
  expect((await matched([{ ...row, day: 20 }], [entry])).byReference).toHaveLength(1);
});

test.each<[Row, Booked]>([
  [{ memo: "Hosting 2026" }, { memo: "Subscription 2026" }],
  [{ memo: "Store 4821 Q1-2026 MAR26" }, { memo: "Card 4821 Q1-2026 MAR26" }],
  [{ memo: "Invoice 12.03.2026" }, { memo: "Invoice 12.03.2026" }],
  [{ memo: "Store 103" }, { tags: { voucher: "V-103" } }],
  [{ reference: "884213" }, { tags: { voucher: "1043" } }],
  [{ reference: "TX-88213" }, { tags: { invoice: "INV-41" } }],
  [{ cheque: "1042" }, { memo: "Invoice 7781", tags: { centre: "4100" } }],
  [{ memo: "INV-41" }, { tags: { invoice_total: "120.00" } }],
  [{ memo: "Payout 88213" }, { key: "payout-1" }],
  [{ memo: "Invoice 2026-041" }, { memo: "INV-41" }],
  [{ skipped: "Cheque 1042" }, { memo: "Cheque 1043" }],
  [
    { reference: "550e8400-e29b-41d4-a716-446655440000" },
    { key: "660e8400-e29b-41d4-a717-446655440001" },
  ],
])("%j and %j are neither linked nor kept apart", async (row, entry) => {
  expect(await matched([row], [entry])).toMatchObject({ byReference: [], byAmount: [{}] });
});

test.each<[Row, Booked]>([
  [{ cheque: "1042" }, { tags: { checkNumber: "1043" } }],
  [{ cheque: "1042" }, { tags: { voucher: "1043" } }],
  [{ memo: "Schecknr. 1042" }, { tags: { chequenumber: "1043" } }],
  [{ cheque: "999" }, { key: "cheque-1001" }],
  [{ memo: "Cheque 7" }, { key: "cheque-8" }],
  [{ memo: "CHECK 1042" }, { memo: "Cheque no. 1043", tags: { voucher: "1042" } }],
  [{ reference: "1042" }, { memo: "Cheque 1043" }],
  [{ reference: "2041" }, { key: "2042" }],
  [{ reference: "R-778" }, { tags: { reference: "R-779" } }],
  [{ memo: "INV-41-A" }, { memo: "INV-41-B" }],
  [{ memo: "Payout po_123" }, { tags: { payout: "po_9Zx" } }],
  [
    { cheque: "1042", reference: "INV-41" },
    { key: "INV-41", memo: "Cheque 1043" },
  ],
])("%j conflicts with %j", async (row, entry) => {
  expect(await matched([row], [entry])).toMatchObject({ conflicting: [{}] });
});

test("two cheques do not hide behind equal payments without a number", async () => {
  const { conflicting } = await matched([{ cheque: "1042" }, {}], [{}, { memo: "Cheque 1043" }]);
  expect(conflicting).toMatchObject([{ rows: [{ line: 0 }], entries: [{ key: "e1" }] }]);
});

test.each<[string, Row, ...Booked[]]>([
  [
    "a deposit that lists its cheques",
    { memo: "Deposit of cheques 501, 502 and 503" },
    { units: 1, memo: "Cheque 501" },
    { units: 2, tags: { cheque: "502" } },
    { units: 2, key: "cheque-503" },
  ],
  [
    "a payment less its fee",
    { reference: "ch_3Ab7" },
    { units: 6, key: "ch_3Ab7" },
    { units: -1, key: "fee:ch_3Ab7" },
  ],
  [
    "a payout that the bank numbers itself",
    { reference: "555001", memo: "SHOPPAY 88213" },
    { units: 2, key: "order-100001", memo: "In batch 88213" },
    { units: 3, key: "order-100002", memo: "In batch 88213" },
  ],
])("%s matches all its entries, but only at the exact sum", async (_, row, ...entries) => {
  const { byReference, left } = await matched([{ ...row, day: 20 }], [...entries, { units: 2 }]);
  expect(byReference.map((group) => group.entries.length)).toEqual([entries.length]);
  expect(left.entries).toMatchObject([{ key: `e${entries.length}` }]);
  expect((await matched([{ ...row, units: 4 }], entries)).byReference).toEqual([]);
});

test("an entry matches the rows that it names", async () => {
  const rows = [2, 3].map((units) => ({ units, cheque: `10${units}` }));
  const { byReference } = await matched(rows, [{ memo: "Cheques 102 103" }]);
  expect(byReference).toMatchObject([{ rows: [{}, {}] }]);
});

test.each(["", "Sales 2026", "Sales of 12.03.2026"])(
  "amounts that merely add up are no match, even with the shared text %j",
  async (memo) => {
    const entries = [2, 3].map((units) => ({ units, memo }));
    expect((await matched([{ memo }], entries)).left.entries).toHaveLength(2);
  },
);

test("every item is in at most one match, its sums agree, and its references do not conflict", async () => {
  const number = (...numbers: number[]) =>
    fc.option(fc.constantFrom(...numbers), { nil: undefined, freq: 2 });
  const payments = fc.array(
    fc.record({
      day: fc.nat(34),
      units: fc.constantFrom(1, 2, 3, -1),
      cheque: number(999, 1001, 1002),
      invoice: number(41, 42),
      payout: number(7, 8),
      style: fc.nat(2),
    }),
    { maxLength: 12, size: "max" },
  );
  const kinds = ["cheque", "invoice", "payout"] as const;
  const seen = { byReference: 0, sums: 0, byAmount: 0, conflicting: 0 };
  const property = fc.property(payments, payments, async (rows, entries) => {
    const spelled = ({ day, units, cheque, invoice, payout, style }: (typeof rows)[number]) => ({
      day,
      units,
      memo: [
        cheque && `${["Cheque ", "CHK00", "check #"][style]}${cheque}`,
        invoice && `${["INV-", "Invoice no. ", "inv"][style]}${invoice}`,
        payout && `po_${payout}x`,
      ].join("; "),
    });
    const result = await matched(rows.map(spelled), entries.map(spelled));
    const { byReference, byAmount, differing, conflicting, ambiguous, left } = result;
    const items = [...byReference, ...byAmount, ...differing, ...conflicting, ...ambiguous, left]
      .flatMap((group): Item[] => [...group.rows, ...group.entries])
      .filter(({ day }) => day <= period.through);
    expect(new Set(items).size).toBe(items.length);
    expect(items).toHaveLength(
      [...rows, ...entries].filter(({ day }) => day <= period.through).length,
    );
    const differs = (group: Group): boolean =>
      group.rows.some(({ line }) =>
        group.entries.some(({ key }) => {
          const [row, entry] = [rows[line]!, entries[Number(key.slice(1))]!];
          return kinds.some((kind) => row[kind] && entry[kind] && row[kind] !== entry[kind]);
        }),
      );
    for (const group of [...byReference, ...byAmount])
      expect([excessOf(group), differs(group)]).toEqual([0n, false]);
    expect(conflicting.every(differs)).toBe(true);
    for (const list of ["byReference", "byAmount", "conflicting"] as const)
      seen[list] += result[list].length;
    seen.sums += byReference.filter((group) => group.rows.length + group.entries.length > 2).length;
  });
  await fc.assert(property, { seed: 3, numRuns: 600 });
  for (const [what, count] of Object.entries(seen)) expect(count, what).toBeGreaterThan(20);
});

test.each<[string, (at: number) => Row, (at: number) => Booked]>([
  ["conflict", (at) => ({ cheque: `1${at}` }), (at) => ({ memo: `Cheque 2${at}` })],
  [
    "share one reference and conflict in another",
    (at) => ({ memo: `INV-1 cheque 1${at}` }),
    (at) => ({ memo: `INV-1 cheque 2${at}` }),
  ],
  [
    "form a chain",
    (at) => ({ units: 7, memo: `INV-${at} INV-${at + 1} R-11` }),
    (at) => ({ memo: `INV-${at} INV-${at + 1} R-11` }),
  ],
])("ten times as many items that %s take ten times as many steps", async (_, row, entry) => {
  const stepsFor = async (length: number): Promise<number> => {
    const places = Array.from({ length }, (_, at) => 10_000 + at);
    const all = await sidesOf(places.map(row), places.map(entry));
    let steps = 0;
    const counted = <Each extends Item>(item: Each): Each =>
      new Proxy(item, {
        get(target, name) {
          steps += 1;
          return Reflect.get(target, name);
        },
      });
    const { byReference, byAmount } = match(
      { rows: all.rows.map(counted), entries: all.entries.map(counted) },
      period,
      5,
    );
    expect([...byReference, ...byAmount]).toEqual([]);
    return steps;
  };
  expect(await stepsFor(500)).toBeLessThan(11 * (await stepsFor(50)));
});
