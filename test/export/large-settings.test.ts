/** The space with which a request states its `branch` does not count against the size of settings. */
import { afterAll, expect, onTestFinished, test } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import { Channel } from "../../src/books/transport/channel.ts";
import { sendChange } from "../../src/books/writes/change.ts";
import { senderOf } from "../../src/client/raw-requests.ts";
import { BookStatus, bookLimits, ItemKind } from "../../src/protocol/books/format.ts";
import { writeSettings } from "../../src/protocol/books/items.ts";
import { exportAny } from "../../src/tools/copy/export/export-any.ts";
import { checkFiles } from "../../src/tools/copy/import/check-files.ts";
import { importLedger } from "../../src/tools/copy/import/import-ledger.ts";
import { chart } from "../books/shop.ts";
import { openAt } from "../restore/old-ledgers.ts";
import { closeAll, newPath } from "./ledgers.ts";

afterAll(closeAll);

test.each([8, 9])(
  "the largest settings of level 8 with a freeze are imported at level %i",
  async (level) => {
    const [from, to] = [await openAt(8), await openAt(level)];
    for (const { ledger } of [from, to]) onTestFinished(() => ledger.close());
    await from.books.define(chart);
    const title = "x".repeat(bookLimits.settingsBytes - '{"frozen":true,"title":""}'.length);
    // Today's `update` would add a field, or the space.
    const channel = new Channel(senderOf(from.ledger)!, "main", "");
    await channel.findChart();
    const json = JSON.stringify({ frozen: true, title });
    expect(
      await sendChange(channel, ItemKind.settings, (to) => writeSettings(to, 0, "bank", json)),
    ).toBe(BookStatus.ok);
    const saved = async (what: "accounts" | "transfers" | "books") => {
      const path = newPath("jsonl");
      await exportAny(from.ledger, { what, format: "jsonl", path });
      return path;
    };
    const [accounts, transfers, books] = [
      await saved("accounts"),
      await saved("transfers"),
      await saved("books"),
    ];
    await importLedger(to.ledger, await checkFiles({ accounts, transfers, books, edited: false }));
    const copy = await openBooks(to.ledger);
    expect(await copy.account("bank")).toMatchObject({ frozen: true, title });
    await expect(copy.update("bank", { title: `${title}x` })).rejects.toMatchObject({
      code: "too_large",
    });
  },
);
