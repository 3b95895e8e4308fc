/** `pacioli books import` as its manual describes it, and with the book's own exports. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { run } from "../../src/cli/run.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { ada, bob, chart, fees, line } from "../books/shop.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

function newFirm() {
  const folder = temporaryFolder();
  const [file, csv, json] = [
    join(folder, "firm.pacioli"),
    join(folder, "a.csv"),
    join(folder, "chart.json"),
  ];
  const command = async (...args: string[]) => {
    const out: string[] = [];
    const error: string[] = [];
    const code = await run(["books", ...args, `--file=${file}`], {
      out: (text) => out.push(text),
      error: (text) => error.push(text),
      interactive: true,
    });
    return { code, out: out.join(""), error: error.join("") };
  };
  return { file, csv, json, command };
}

test("the manual's first import prints what the page shows, with its progress", async () => {
  const { file, json, command } = newFirm();
  const csv = join(projectRoot, "examples", "vouchers.csv");
  const propose = () => command("import", "--currency=USD", `--write-chart=${json}`, csv);
  expect([(await propose()).code, (await propose()).code, existsSync(file)]).toEqual([0, 1, false]);
  await command("define", json);
  const page = readFileSync(join(projectRoot, "docs", "guide", "import-books.md"), "utf8");
  expect((await command("import", "--dry-run", csv)).out).toBe(page.split("```\n")[2]);
  expect(await command("import", csv)).toEqual({
    code: 0,
    out: "booked 5 of 5 rows as 2 entries\n",
    error: expect.stringMatching(/reading.*checking.*booking.*100%/s),
  });
  expect((await command("import", "--dry-run", csv)).out).not.toContain("new account");
});

test("a proposed chart has the file's currencies and titles, and guesses no type", async () => {
  const { csv, json, command } = newFirm();
  writeFileSync(
    csv,
    "Date,Account Code,Account Name,Account Type,Amount,Seen\n2024-03-01,1200,Bank,,0.125 €,x\n,4000,Sales,Revenue,-0.125 €,\n",
  );
  const { error } = await command("import", `--write-chart=${json}`, "--skip-unknown-columns", csv);
  expect(error).toContain("left out the values in 'Seen'");
  const text = readFileSync(json, "utf8");
  expect(JSON.parse(text)).toMatchObject({
    currencies: { EUR: 3 },
    accounts: { 1200: { type: "?", title: "Bank" }, 4000: { type: "income", title: "Sales" } },
  });
  expect((await command("define", json)).error).toContain('"1200" needs a type');
  writeFileSync(json, text.replace("?", "asset"));
  expect((await command("define", json, "--dry-run")).out).toContain(
    'title of 1200: none -> "Bank"',
  );
  await command("define", json);
  expect((await command("define", json, "--dry-run")).out).toBe("would not change the book main\n");
});

test("a proposed chart has the decimals of ISO 4217, and guesses none for other codes", async () => {
  const { csv, json, command } = newFirm();
  const rows = ["15 HUF", "15 IQD", "15 JPY", "15 VED", "1.5 BTC", "1.500000 USDC"].map(
    (amount) => `2024-03-01,Assets:Bank,Equity:Capital,${amount}\n`,
  );
  writeFileSync(csv, `Date,Debit,Credit,Amount\n${rows.join("")}`);
  const { out } = await command("import", `--write-chart=${json}`, csv);
  expect(out).toContain('replace each "?" with the decimals of that currency,');
  const { currencies } = JSON.parse(readFileSync(json, "utf8"));
  expect(currencies).toEqual({ HUF: 2, IQD: 3, JPY: 0, VED: 2, BTC: "?", USDC: 6 });
  expect(await command("define", json)).toMatchObject({
    code: 1,
    error: expect.stringMatching(/BTC.*decimals|decimals.*BTC/),
  });
});

nightlyTest("a book's own exports book nothing in it, and its balances in another", async () => {
  const { file, csv, json, command } = newFirm();
  const books = await openBooks(file);
  await books.define(chart);
  await books.post("007", {
    tags: { shop: "a, b" },
    lines: [line("bank", ada, 100), line(ada, fees, 3)],
  });
  await books.post("=odd  key", { lines: [line("bank", bob, "5 JPY")] });
  await books.post("cart", { hold: {}, lines: [line(ada, bob, 9)] });
  await books.post("order", { settles: "cart" });
  await books.post("refund", { reverses: "order" });
  await books.close();
  writeFileSync(json, JSON.stringify(chart));
  const report = async (book: string) => (await command("balances", `--book=${book}`)).out;
  const before = await report("main");
  for (const args of [["entries", "--format=csv"], ["general-ledger"]]) {
    const { out } = await command(...args);
    writeFileSync(csv, out);
    expect(await command("import", csv)).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^booked 0 /),
    });
    await command("define", json, `--book=${args[0]}`);
    await command("import", csv, `--book=${args[0]}`);
    expect(await report(args[0]!)).toBe(before);
    writeFileSync(csv, out.replaceAll(",007,", ",7,").replaceAll(",5,", ",6,"));
    expect((await command("import", csv)).error).toMatch(/no entry '7'.*instead of '6 JPY/s);
  }
  expect((await command("entries", "--book=general-ledger", "--tag=shop=a, b")).out).toContain(
    "100.00",
  );
  expect(await report("main")).toBe(before);
});
