/** Imports of ledgers from other systems: shared times, other columns, other number types, and honest reports. */
import { writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { parquetWriteBuffer, type SchemaElement } from "hyparquet-writer";
import { afterAll, expect, test } from "vitest";
import { run } from "../../src/cli/run.ts";
import { UserError } from "../../src/core/user-error.ts";
import { formatTimestamp } from "../../src/formats/timestamps.ts";
import { readZone, utc } from "../../src/formats/zones.ts";
import { checkFiles, type Files } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { closeAll, emptyLedger, newPath } from "./ledgers.ts";

afterAll(closeAll);

type Content = string | Buffer;

function saved(content: Content): string {
  const path = newPath("txt");
  writeFileSync(path, content);
  return path;
}

const chart = "timestamp,id,ledger,code\n2024-01-05,1,1,1\n2024-01-05,2,1,1\n";
const journal = (...rows: string[]): string =>
  [
    "timestamp,id,debit_account_id,credit_account_id,amount,ledger,code,flags,pending_id",
    ...rows,
  ].join("\n");

const check = (accounts: Content, transfers: Content, more: Partial<Files> = {}) =>
  checkFiles({
    accounts: saved(accounts),
    transfers: saved(transfers),
    edited: true,
    zone: utc,
    ...more,
  });

/** Imports, resumes, and returns each transfer as `ID AMOUNT TIME`. */
async function booked(...args: Parameters<typeof check>): Promise<string[]> {
  const checked = await check(...args);
  const ledger = await emptyLedger();
  await importLedger(ledger, checked);
  expect((await importLedger(ledger, checked)).skipped).toBe(
    checked.accounts.contents.rows + checked.transfers.contents.rows,
  );
  const transfers = await ledger.queryTransfers({});
  await ledger.close();
  return transfers.map(
    ({ id, amount, timestamp }) => `${id} ${amount} ${formatTimestamp(timestamp)}`,
  );
}

async function dryRun(
  accounts: Content,
  transfers: Content,
  ...options: string[]
): Promise<string> {
  let text = "";
  const print = (more: string): void => {
    text += more;
  };
  const args = [
    "import",
    "--dry-run",
    "--edited",
    "--zone=UTC",
    ...options,
    saved(accounts),
    saved(transfers),
  ];
  const code = await run(args, { out: print, error: print, interactive: false });
  return `${code} ${text}`;
}

test("rows that share a time or a date keep the order of the file, after their accounts", async () => {
  const rows = [
    "2024-01-05,9,1,2",
    "2024-01-05 09:30,8,1,2",
    "2024-01-05 09:30,7,1,2",
    "2024-01-05,6,1,3",
  ];
  expect(
    await booked(`${chart}2024-01-05 12:00,3,1,1`, journal(...rows.map((row) => `${row},5,1,1`))),
  ).toEqual([
    "9 5 2024-01-05T00:00:00.000000002Z",
    "8 5 2024-01-05T09:30:00.000000000Z",
    "7 5 2024-01-05T09:30:00.000000001Z",
    "6 5 2024-01-05T12:00:00.000000001Z",
  ]);
});

test.each([
  ["2024-01-05,8,1,2,5,1,1", "line 3, column timestamp: the row is earlier"],
  ["2024-01-07,7,1,2,5,1,1", "line 3, column id: line 2 has the id 7 too"],
  ["2024-01-07,9007199254740992.0,1,2,5,1,1", "was rounded"],
  ["#2024-01-07,8,1,2,5,1,1", "no valid time"],
])("a dry run refuses %s", async (row, message) => {
  expect(await dryRun(chart, journal("2024-01-06,7,1,2,5,1,1", row))).toMatch(
    new RegExp(`^1 .*${message}`),
  );
});

test("a comment may have a date, and a voucher with # is no comment", async () => {
  const accounts = "no,id,name\n#A 1,1\n#A 2,2\n";
  const transfers = journal("# checked on January 7, 2024", "2024-01-06,7,1,2,5,1,1");
  const defaults = { timestamp: 1n, ledger: 1, code: 1 };
  expect(await check(accounts, transfers, { defaults, skipUnknownColumns: true })).toMatchObject({
    accounts: { contents: { rows: 2 } },
    transfers: { contents: { rows: 1 } },
  });
});

test("each refusal of a column names the option that gets past it", async () => {
  const files = [
    "id;name\n1;Cash\n2;Ledger\n",
    "timestamp,id,debit_account_id,credit_account_id,amount\n1/2/2024,7,1,2,5",
  ] as const;
  const options = [
    "--default-timestamp=2024-01-15",
    "--default-ledger=1",
    "--default-code=1",
    "--skip-unknown-columns",
    "--date-order=dmy",
  ];
  for (const [at, option] of options.entries()) {
    expect(await dryRun(...files, ...options.slice(0, at))).toMatch(
      new RegExp(`^1 .*${option.split("=")[0]}`),
    );
  }
  expect(await dryRun(...files, ...options)).toMatch(
    /^0 checked 2 accounts and 1 transfer\b.*left out: 'name'/s,
  );
});

test("only balances that the files state are compared and reported", async () => {
  expect(await dryRun(chart, "")).toContain(
    "the files state no balances to compare with; the cluster was not checked",
  );
  const some = "timestamp,id,ledger,code,debits_posted\n2024-01-05,1,1,1,5\n2024-01-05,2,1,1,0";
  expect(await dryRun(some, journal("2024-01-06,7,1,2,5,1,1"))).toContain("state 2 of 8 balances");
  expect(await dryRun(some, "")).toContain("add up to 0, not 5");
});

type Typed = readonly [value: unknown, type: Partial<SchemaElement>];

function parquet(cells: Record<string, Typed>): Buffer {
  const int = (value: number): Typed => [value, { type: "INT32" }];
  const row = Object.entries<Typed>({
    timestamp: [19_730, { type: "INT32", converted_type: "DATE" }],
    ...{ id: int(7), debit_account_id: int(1), credit_account_id: int(2) },
    ...{ amount: int(5), ledger: int(1), code: int(1) },
    ...cells,
  });
  const columns = row.map(([name, [, type]]) => ({
    name,
    repetition_type: "REQUIRED" as const,
    ...type,
  }));
  const columnData = row.map(([name, [value]]) => ({ name, data: [value] }));
  const schema = [{ name: "root", num_children: row.length }, ...columns];
  return Buffer.from(parquetWriteBuffer({ columnData, schema, statistics: false }));
}

const decimal = (unscaled: bigint, scale: number): Typed => [
  unscaled,
  {
    type: "FIXED_LEN_BYTE_ARRAY",
    type_length: 16,
    converted_type: "DECIMAL",
    precision: 38,
    scale,
  },
];

test("Parquet decimals and dates are exact, and floats are refused", async () => {
  const id = 10n ** 38n - 1n;
  expect(await booked(chart, parquet({ id: decimal(id, 0), amount: decimal(1200n, 2) }))).toEqual([
    `${id} 12 2024-01-08T00:00:00.000000000Z`,
  ]);
  for (const [amount, message] of [
    [decimal(1205n, 2), "'12.05' is not a whole"],
    [decimal(-5n, 0), "'-5' is not a whole"],
    [[16_777_217, { type: "FLOAT" }], "floating-point"],
    [[5, { type: "DOUBLE" }], "floating-point"],
  ] as const) {
    await expect(check(chart, parquet({ amount }))).rejects.toThrow(message);
  }
});

test.each([
  [true, "12"],
  [false, "11"],
])("--zone and a Parquet time that is marked as UTC: %s", async (isAdjustedToUTC, hour) => {
  const logical_type = { type: "TIMESTAMP", unit: "MILLIS", isAdjustedToUTC } as const;
  const file = parquet({
    timestamp: [BigInt(Date.UTC(2024, 0, 8, 12)), { type: "INT64", logical_type }],
  });
  expect(await booked(chart, file, { zone: readZone("+01") })).toEqual([
    `7 5 2024-01-08T${hour}:00:00.000000000Z`,
  ]);
});

test("the ledger books whatever passes the check", async () => {
  const accounts = "timestamp,id,ledger,code,flags\n2024-01-05,1,1,1,\n2024-01-05,2,1,1,2";
  const flags = [
    "",
    "linked",
    "pending",
    "pending",
    "balancing_debit",
    "balancing_credit|pending",
    "post_pending_transfer",
    "void_pending_transfer",
  ];
  const row = fc.tuple(
    fc.nat(20),
    fc.constantFrom("1,2", "2,1"),
    fc.nat(2),
    fc.constantFrom(...flags),
    fc.nat(20),
  );
  for (const candidates of await fc.sample(fc.array(row, { minLength: 60, maxLength: 60 }), {
    seed: 1,
    numRuns: 4,
  })) {
    const rows: string[] = [];
    for (const [id, sides, amount, flag, hold] of candidates) {
      rows.push(
        `2024-01-05,${id},${sides},${amount},1,1,${flag},${flag.endsWith("transfer") ? hold : 0}`,
      );
      await check(accounts, journal(...rows)).catch((error) => {
        expect(error).toBeInstanceOf(UserError);
        rows.pop();
      });
    }
    expect(rows.length).toBeGreaterThan(5);
    expect(await booked(accounts, journal(...rows))).toHaveLength(rows.length);
  }
});
