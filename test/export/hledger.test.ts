/** hledger, which shares no code with us, computes the same balances from a book's export. */
import { execFileSync, spawnSync } from "node:child_process";
import { delimiter, join } from "node:path";
import { parse } from "csv-parse/sync";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import {
  type Books,
  type Chart,
  type Line,
  type NewEntry,
  openBooks,
} from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { post } from "../../src/books/writes/post.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { Prng } from "../../src/core/prng.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { hledgerText } from "../../src/formats/sheets/hledger.ts";
import { currencyOf, unitsOf } from "../../src/formats/sheets/sheets.ts";
import { moneyText } from "../../src/protocol/books/texts.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { ada, all, chart, codeOf, line } from "../books/shop.ts";
import { until } from "../support/processes/cluster.ts";
import { sized, sweep } from "../support/sweeps.ts";

const env = {
  PATH: join(projectRoot, "build", "hledger") + delimiter + process.env["PATH"],
  LC_ALL: "C.UTF-8",
};
const isMissing = spawnSync("hledger", ["--version"], { env }).status !== 0;
beforeEach(({ skip }) =>
  skip(isMissing, "hledger is missing; run node scripts/download.mjs hledger"),
);

function hledger(input: string, ...args: string[]): Record<string, string>[] {
  return parse(
    execFileSync("hledger", ["-f-", "--strict", ...args, "-Ocsv"], {
      input,
      env,
      maxBuffer: 2 ** 28,
    }),
    { columns: true },
  );
}

async function open(chart: Chart): Promise<Books> {
  const books = await openBooks(":memory:");
  onTestFinished(() => books.close());
  await books.define(chart);
  return books;
}

const currencies: Record<string, number> = { USD: 2, JPY: 0, KWD: 3, "ETH-2": 18 };
const types = ["asset", "expense", "liability", "equity", "income"] as const;
const edges = [
  "2023-02-28",
  "2023-03-01",
  "2023-12-31",
  "2024-01-01",
  "2024-02-29",
  "2024-03-01",
  "2020-02-29",
];
/** A day apart, so that today goes back and forth. */
const zones = ["Pacific/Kiritimati", "Pacific/Pago_Pago", "Europe/Berlin"];

async function postRandomly(books: Books, count: number): Promise<void> {
  const random = new Prng(1494);
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const money = (units: bigint, code: string) =>
    moneyText(units, { code, decimals: currencies[code]! });
  const name = () =>
    [
      pick(types),
      ...Array.from({ length: random.range(1, 2) }, () => random.below(sized(2, 6))),
    ].join(":");
  const newLines = (): Line[] =>
    Array.from({ length: random.range(1, 3) }, () =>
      line(
        name(),
        name(),
        money(BigInt(random.below(100_000)) ** pick([1n, 1n, 5n]), pick(Object.keys(currencies))),
      ),
    );
  const holds: string[] = [];
  const posted: { key: string; first: Line }[] = [];
  const newEntry = (key: string): NewEntry => {
    const lines = newLines();
    if (holds.length > 0 && random.chance(0.15)) {
      return {
        settles: holds.pop(),
        ...pick<NewEntry>([{}, { lines }, { lines: [] }, { hold: {} }]),
      };
    }
    if (posted.length > 0 && random.chance(0.2)) {
      const { key: reverses, first } = pick(posted);
      const part = line(
        first.credit,
        first.debit,
        money(unitsOf(first.amount) / 3n, currencyOf(first.amount)),
      );
      return { reverses, ...pick([{}, { lines: [part] }]) };
    }
    if (random.chance(0.03)) return { hold: { seconds: 1 }, lines };
    const isHold = random.chance(0.25);
    if (isHold) holds.push(key);
    else posted.push({ key, first: lines[0]! });
    return { hold: isHold ? {} : undefined, lines };
  };
  for (let booked = 0, round = 0; booked < count; round += 1) {
    await books.define({ zone: zones[round % zones.length]! });
    const calls = Array.from({ length: count / 20 }, (_, at) => {
      const day = new Date(Date.UTC(2023, 0, random.below(700))).toISOString().slice(0, 10);
      const key = `${round}-${at}`;
      return codeOf(
        books.post(key, { ...newEntry(key), date: pick([undefined, pick(edges), day, day]) }),
      );
    });
    const accepted = (await Promise.all(calls)).filter((code) => code === "ok").length;
    expect(accepted).toBeGreaterThan(0);
    booked += accepted;
  }
}

test("posted balances by month and depth equal hledger's", sweep, async () => {
  const accounts = Object.fromEntries(types.map((type) => [`${type}:*`, { type }]));
  const books = await open({ zone: "UTC", currencies, accounts });
  await postRandomly(books, sized(600, 100_000));
  const holds = () => all(books.entries({ state: "held" }));
  await until(
    async () => (await holds()).every(({ hold }) => hold!.seconds === undefined),
    () => "holds did not expire",
  );
  expect(new Set((await all(books.entries())).map(({ state }) => state))).toEqual(
    new Set(["posted", "held", "settled", "released", "expired", "partly_reversed", "reversed"]),
  );
  const journal = (await all(hledgerText(books))).join("");
  for (const depth of [1, 2, 3]) {
    const table = hledger(
      journal,
      "balance",
      "--monthly",
      "--historical",
      "--no-total",
      "--layout=bare",
      `--depth=${depth}`,
    );
    const months = Object.keys(table[0]!).filter((column) => /^\d/.test(column));
    expect(months).toEqual(expect.arrayContaining(["2020-02", "2024-02"]));
    for (const month of months) {
      const [year, number] = month.split("-").map(Number);
      const through = new Date(Date.UTC(year!, number, 0)).toISOString().slice(0, 10);
      const theirs = table.map(
        (row) =>
          `${row["account"]} ${row["commodity"]!.replaceAll('"', "")} ${BigInt(row[month]!.replace(".", ""))}`,
      );
      const reports = await Promise.all(
        Object.keys(currencies).map((code) =>
          books.report("trial-balance", code, { through, depth }),
        ),
      );
      const ours = reports
        .flatMap(({ rows }) => rows)
        .map(
          ({ account, type, closing }) =>
            `${account} ${currencyOf(closing)} ${(types.indexOf(type) < 2 ? 1n : -1n) * unitsOf(closing)}`,
        );
      const nonzero = (rows: string[]) => rows.filter((row) => !row.endsWith(" 0")).sort();
      expect(nonzero(ours), `${through}, depth ${depth}`).toEqual(nonzero(theirs));
    }
  }
});

test("of a hold's parts only captures are exported, with the memos of their lines", async () => {
  const books = await open(chart);
  const lines = (sum: number) => [{ ...line("bank", ada, sum), memo: "Room 7, one night" }];
  await books.post("card", { hold: {}, lines: lines(50) });
  for (const action of ["increase", "capture-part", "release-part"] as const)
    await books.post(action, { settles: "card", action, lines: lines(20) });
  const posting = { code: "capture-part", "posting-comment": "Room 7, one night" };
  expect(hledger((await all(hledgerText(books))).join(""), "print")).toMatchObject([
    { ...posting, amount: "20.00" },
    { ...posting, amount: "-20.00" },
  ]);
});

test("no name, key, memo, tag or currency becomes syntax", async () => {
  const codes = ["AUTO", "E5", "a.b-c_d", "E"];
  const ledger = await openLedger(":memory:");
  onTestFinished(() => ledger.close());
  const books = await openBooks(ledger);
  await books.define({
    zone: "UTC",
    currencies: Object.fromEntries(codes.map((code) => [code, 3])),
    accounts: { "*": { type: "liability" }, bank: { type: "asset" } },
  });
  const names = [
    "(a)",
    "%28a)",
    "[a]",
    "! a",
    ";a",
    "#a",
    "a ; type:A",
    "a\u00a0\u00a05 E",
    "a\u00a0b",
    "a b",
    "\u3000a",
    "a\u2028b",
    '"é" @ = 1',
    "a\u0085",
  ];
  const text =
    "* x) ; date:2020-01-01, [2020-01-01]\r\n    bank  5 E\n\ninclude other\rcomment\u001b[2J";
  const lines = names.map((name, at) => line("bank", name, `1.000 ${codes[at % codes.length]}`));
  const entry: NewEntry = {
    date: "2024-02-29",
    memo: text,
    tags: { [text]: text, date: "2020-01-01", order: "7" },
    force: [{ account: "a ; type:A", past: ["limits"] }],
    lines: lines.map((one) => ({ ...one, memo: text })),
  };
  // Only a copy may open names with unusual spaces, which books of release 0.2.0 can have.
  await post(new Channel(senderOf(ledger)!, "main", ""), text, entry, undefined, lines);
  const journal = (await all(hledgerText(books))).join("");
  expect(journal.replaceAll("\n", "")).not.toMatch(/\p{Cc}/u);
  const postings = hledger(journal, "register", "--real", "--unmarked", "type:L", "tag:order=7");
  const fields = ["date", "code", "account", "amount"];
  expect(
    postings.map((row) =>
      fields.map((field) => decodeURIComponent(row[field]!).replace(/ "(\S+)"$/, " $1")),
    ),
  ).toEqual(lines.map(({ credit, amount }) => ["2024-02-29", text, credit, `-${amount}`]));
  expect(hledger(journal, "print")).toHaveLength(2 * lines.length);
});
