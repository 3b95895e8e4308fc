/**
 * What must hold after every step. To add a check, add a row. Two more checks need a command's output, so the steps make
 * them: every printed claim is true, and every difference that a command causes is listed.
 *
 * Invariant: a check changes neither the ledger nor the model, unless it fails.
 */
import type { Life } from "../life.ts";
import { checkDeadlines } from "./deadlines.ts";
import { checkFeeds } from "./feeds.ts";
import { checkCharts, checkGroups } from "./groups.ts";
import { checkKeys } from "./keys.ts";
import { checkLists } from "./lists.ts";
import { checkQuestions } from "./questions.ts";
import { checkBalances, checkRecords } from "./state.ts";
import { checkSums } from "./sums.ts";

/** Keys come before balances, which then show whether a repeated call has moved money. */
export const checks: readonly ((life: Life) => Promise<void>)[] = [
  checkRecords,
  checkDeadlines,
  checkKeys,
  checkBalances,
  checkGroups,
  checkCharts,
  checkSums,
  checkFeeds,
  checkLists,
  checkQuestions,
];
