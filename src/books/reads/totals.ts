/** Reads the ledger's list of accounts with their totals, from which balances, statements and reports are made. */

import { sideOf } from "../../protocol/books/account-types.ts";
import { checkReply } from "../../protocol/books/content.ts";
import {
  type AccountType,
  accountTypes,
  bookLimits,
  dayMax,
  ItemKind,
} from "../../protocol/books/format.ts";
import { unitsAt } from "../../protocol/books/integers.ts";
import { accountTotals, type Query, TotalsFlag } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import type { Side } from "../../protocol/books/values.ts";
import { textAt, type WordReader } from "../../protocol/books/words.ts";
import { dayOf, momentOf } from "../calendar.ts";
import { isUnder, malformed, unknownAccount } from "../input.ts";
import type { Page, ReadChannel } from "../transport/channel.ts";
import type { Period } from "../types.ts";

const pageAccounts = 4096;

export const periodFields = ["from", "through", "knownAt"];

export function periodOf(period: Period): { from: number; through: number; knownAt: bigint } {
  const from = period.from === undefined ? 0 : dayOf("from", period.from);
  const through = period.through === undefined ? dayMax : dayOf("through", period.through);
  if (from > through)
    throw new Refused("malformed", `from ${period.from} is after through ${period.through}`);
  // To the ledger, 0 is now.
  const knownAt = period.knownAt === undefined ? 0n : momentOf("knownAt", period.knownAt) || 1n;
  return { from, through, knownAt };
}

/** Debits less credits, of the pair at words[at]. */
export function netAt(words: Uint32Array, at: number): bigint {
  return unitsAt(words, at) - unitsAt(words, at + 4);
}

/** The totals of a period. */
export interface Sum {
  /** Debits less credits. */
  opening: bigint;
  debits: bigint;
  credits: bigint;
}

/** Decodes the sum in the record of `accountTotals` that begins at words[at]. */
export function sumAt(words: Uint32Array, at: number): Sum {
  const before = at + accountTotals.before;
  const through = at + accountTotals.through;
  return {
    opening: netAt(words, before),
    debits: unitsAt(words, through) - unitsAt(words, before),
    credits: unitsAt(words, through + 4) - unitsAt(words, before + 4),
  };
}

export const zeroSum = (): Sum => ({ opening: 0n, debits: 0n, credits: 0n });

export function addSum(to: Sum, { opening, debits, credits }: Sum): void {
  to.opening += opening;
  to.debits += debits;
  to.credits += credits;
}

export const sides = ["debit", "credit"] as const;

export const signOfSide = (side: Side): bigint => (side === "debit" ? 1n : -1n);

export const signOf = (type: AccountType): bigint => signOfSide(sideOf(type));

export function statedSide(given: unknown): Side | undefined {
  if (given === undefined || given === "debit" || given === "credit") return given;
  throw malformed("side", '"debit" or "credit"', given);
}

/** words[at] begins an `accountTotals`. */
export type Visit<T = void> = (
  name: string,
  type: AccountType,
  words: Uint32Array,
  at: number,
) => T;

/** Returns the moment of the totals. @param isEnough - Asked after each page. */
export function forEachAccount(
  channel: Pick<ReadChannel, "read">,
  query: Omit<Query, "kind">,
  visit: Visit,
  isEnough?: () => boolean,
): Promise<bigint> {
  return forEachPage(channel, query, (page) => visitPage(page, query.text ?? "", visit), isEnough);
}

/** The same for whole pages, one after another. */
export async function forEachPage(
  channel: Pick<ReadChannel, "read">,
  given: Omit<Query, "kind">,
  visit: (page: Page) => Promise<void> | void,
  isEnough?: () => boolean,
): Promise<bigint> {
  const query = { limit: pageAccounts, ...given, kind: ItemKind.listTotals };
  let page = await channel.read(query);
  const moment = momentOfFirst(page, given.knownAt);
  while (page.more) {
    if (isEnough?.()) return moment;
    const current = page;
    // The next request goes out first, so that the ledger works on it meanwhile.
    [page] = await Promise.all([
      channel.read({ ...query, ...current.next }),
      Promise.resolve().then(() => visit(current)),
    ]);
  }
  if (!isEnough?.()) await visit(page);
  return moment;
}

/**
 * The present is the time of the newest record. Databases keep microseconds, and cutting that time would drop the record.
 * So it is rounded up, if the reply shows that no later record can fall in between.
 */
export function momentOfFirst(
  { next: { knownAt }, reply }: Page,
  asked: bigint | undefined,
): bigint {
  const rounded = ((knownAt + 999n) / 1000n) * 1000n;
  return knownAt !== asked && rounded <= (reply?.time ?? 0n) ? rounded : knownAt;
}

export function visitPage(page: Page, under: string, visit: Visit): void {
  const reader = page.items();
  const visitWanted: Visit = (name, type, words, at) => {
    if (isUnder(name, under)) visit(name, type, words, at);
  };
  for (let index = 0; index < page.count; index += 1) readTotals(reader, visitWanted);
}

/** Reads one item of a list of totals. */
export function readTotals<T>(reader: WordReader, visit: Visit<T>): T {
  const { words } = reader.memory;
  const name = textAt(reader.memory, reader.text(bookLimits.nameBytes));
  const at = reader.skip(accountTotals.words);
  const flags = words[at + accountTotals.type]!;
  if ((flags & TotalsFlag.hasIncoming) !== 0) reader.skip(4);
  const type = accountTypes[(flags & 0xff) - 1];
  checkReply(reader.sound && type !== undefined);
  return visit(name, type!, words, at);
}

/** A misspelt name must not pass for an account without a balance. */
export async function checkBranch(channel: ReadChannel, name: string): Promise<void> {
  if (name === "" || channel.chart?.rules.hasBranch(name)) return;
  if (!(await channel.readChart()).rules.hasBranch(name)) throw unknownAccount(name);
}

/** For a call about one account. */
export async function checkAccount(channel: ReadChannel, name: string): Promise<void> {
  if (channel.chart?.rules.of(name) ?? (await channel.readChart()).rules.of(name)) return;
  await checkBranch(channel, name);
  throw new Refused("unknown_account", `${name} only groups accounts; ask for one of them`, {
    account: name,
  });
}
