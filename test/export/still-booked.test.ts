/** `resubmit` must not post an entry under a new key where its old key is still booked. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { senderOf } from "../../src/client/raw-requests.ts";
import { formatSummary } from "../../src/formats/tables/summary.ts";
import type { CheckedBooks } from "../../src/tools/copy/import/book-steps.ts";
import { linesStillBooked, lookupsMax } from "../../src/tools/copy/resubmit/book-checks.ts";
import { openShop } from "../books/shop.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

afterAll(cleanUp);

test("a line whose entry is still booked is found on both sides of a full batch of lookups", async () => {
  const { ledger } = await openShop();
  const booked = [1, lookupsMax, lookupsMax + 1];
  const records = Array.from({ length: lookupsMax + 2 }, (_, at) => ({
    book: "main",
    by: "",
    type: "entry",
    key: `new-${at}`,
    replaces: booked.includes(at + 1) ? "top-up" : `old-${at}`,
    entry: {},
    lines: [],
  }));
  const covered = { rows: records.length, since: 0n, until: 1n, ledger: 0, noTransfers: false };
  const summary = formatSummary({ ...covered, digest: "0".repeat(32) });
  const path = join(temporaryFolder(), "dropped.books.jsonl");
  writeFileSync(path, [...records, { summary }].map((each) => JSON.stringify(each)).join("\n"));
  const file = { path, isPart: true, names: new Set(["main"]) } as Partial<CheckedBooks>;
  const faults = await linesStillBooked(senderOf(ledger)!, file as CheckedBooks);
  expect([...faults.keys()]).toEqual(booked);
});
