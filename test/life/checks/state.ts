/**
 * The ledger holds what the model holds: balances, transfers, entries with their texts, open holds with their deadlines,
 * limits, freezes and locks. The model drops an entry only if a rule refuses it, so every independent one must survive.
 */
import type { Life } from "../life.ts";
import { differences, readBalances, readRecords } from "../world/observe.ts";

export async function checkRecords(life: Life): Promise<void> {
  const { auditor, model } = life;
  const facts = await auditor.connected(() => readRecords(auditor, model.books.keys()));
  const wrong = differences(model.records(), facts);
  life.check(wrong.length === 0, "records equal the model's", ...wrong);
}

export async function checkBalances(life: Life): Promise<void> {
  const { auditor, model } = life;
  const facts = await auditor.connected(() => readBalances(auditor, model.books.keys()));
  const wrong = differences(model.balances(), facts);
  life.check(wrong.length === 0, "balances equal the model's", ...wrong);
}
