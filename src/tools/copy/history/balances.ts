/** The parts of an account that transfers change. */
import { AccountFlags } from "../../../client/records.ts";

export const balanceNames = [
  "debits_pending",
  "debits_posted",
  "credits_pending",
  "credits_posted",
] as const;

export type Balances = Record<(typeof balanceNames)[number], bigint>;

export function isClosed(accountFlags: number): boolean {
  return (accountFlags & AccountFlags.closed) !== 0;
}
