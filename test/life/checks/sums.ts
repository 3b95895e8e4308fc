/** The ledger has the model's shared limits, and each of its sums equals the model's accounts of that branch. */
import { isDeepStrictEqual } from "node:util";
import { channelOf } from "../../../src/books/book.ts";
import { readSums } from "../../../src/books/reads/shared-sums.ts";
import { readSettings } from "../../../src/books/transport/channel.ts";
import type { Life } from "../life.ts";
import type { Book } from "../model/book.ts";
import { decimals, sharedBranches, sharedRules } from "../model/calls.ts";

const declared = Object.fromEntries(
  Object.entries(sharedRules).map(([pattern, { side }]) => [pattern, { side, counting: true }]),
);

async function checkBook(life: Life, name: string, book: Book): Promise<void> {
  const channel = channelOf(await life.auditor.books(name));
  const { shared } = (await channel.readChart()).rules.chart;
  const wanted = book.sharing && { counting: declared, "in force": sharedRules }[book.sharing];
  const text = `${name}: ${JSON.stringify(shared)}`;
  life.check(isDeepStrictEqual(shared, wanted), "a chart has its shared limits", text);
  for (const branch of book.sharing === "in force" ? sharedBranches : []) {
    const { settings } = await readSettings(channel, branch);
    life.checkEqual(
      [name, branch, settings.shared?.min],
      [name, branch, book.settings.get(branch)?.sharedMin],
      "a branch has its own shared limit",
    );
    const sums = await readSums(channel, branch);
    for (const code of book.currencies) {
      const sum = sums.find(({ currency }) => currency.code === code);
      const { net = 0n, debitsHeld = 0n, creditsHeld = 0n } = sum ?? {};
      const accounts = book.branch(branch, code);
      const figures = [accounts.lowest("credit"), accounts.highest("credit")];
      life.checkEqual(
        [name, branch, code, -net - debitsHeld, -net + creditsHeld],
        [name, branch, code, ...figures.map((figure) => figure * 10 ** decimals[code])],
        "a sum equals its accounts",
      );
    }
  }
}

export async function checkSums(life: Life): Promise<void> {
  await life.auditor.connected(() =>
    Promise.all([...life.model.books].map(([name, book]) => checkBook(life, name, book))),
  );
}
