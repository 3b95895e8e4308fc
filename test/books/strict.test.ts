// @module-tag quick
/** An ambiguous call keeps its result and warns once. A strict book refuses it. */
import { expect, onTestFinished, test, vi } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { ada, bob, codeOf, line, openShop } from "./shop.ts";

function watchWarnings(): string[] {
  const seen: string[] = [];
  const spy = vi
    .spyOn(process, "emitWarning")
    .mockImplementation((text, ...[_type, code]: unknown[]) => {
      seen.push(`${code} ${text}`);
    });
  onTestFinished(() => spy.mockRestore());
  return seen;
}

test("a strict book refuses `lines: null`, but answers its retry", async () => {
  const { books, ledger } = await openShop();
  const strict = await openBooks(ledger, { strict: true });
  const warnings = watchWarnings();
  const refund = { reverses: "top-up", lines: null };
  expect(await codeOf(strict.post("refund", refund))).toBe("malformed");
  expect(warnings).toEqual([]);
  await books.post("refund", refund);
  await books.post("refund", refund);
  expect(warnings).toEqual([expect.stringContaining("PACIOLI_NULL_IN_ENTRY `lines: null`")]);
  expect((await strict.post("refund", refund)).replayed).toBe(true);
});

test("the statement of an account with accounts below it needs `exact`", async () => {
  const { books, ledger } = await openShop();
  const strict = await openBooks(ledger, { strict: true });
  const warnings = watchWarnings();
  await books.post("save", { lines: [line("bank", `${bob}:pot`, 5)] });
  for (const name of [ada, bob, "wallets"])
    for (const each of [books, strict]) await each.statement(name, "USD").page();
  await books.post("save more", { lines: [line(ada, `${ada}:pot`, 40)] });
  for (const exact of [true, false]) await strict.statement(ada, "USD", { exact }).page();
  expect(await codeOf(strict.statement(ada, "USD").page())).toBe("malformed");
  expect(warnings).toEqual([]);
  expect((await books.statement(ada, "USD").page()).summary!.closing).toBe("100.00 USD");
  await books.statement(ada, "USD").page();
  expect(warnings).toEqual([expect.stringMatching(/^PACIOLI_STATEMENT_OF_GROUP .*exact: true/)]);
});
