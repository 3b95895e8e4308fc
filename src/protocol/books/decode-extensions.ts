/** Turns the extensions of an entry (extensions.ts) into the fields that callers get. */
import type { EntryView } from "./entry.ts";
import { Action, Ask, absent, actionNames, askLayout, Past, upToFlags } from "./extensions.ts";
import { bookLimits } from "./format.ts";
import { unitsAt } from "./integers.ts";
import { type Currency, moneyText } from "./texts.ts";
import type { Force, Line, NewEntry, NewLine, Side } from "./values.ts";
import { textAt, textWords, WordReader } from "./words.ts";

/** By `SideCode`. */
export const sideNames: readonly (Side | undefined)[] = [undefined, "debit", "credit"];

export function detailsOf({ extensions, memory }: EntryView): Pick<NewEntry, "action" | "force"> {
  const { action, forceAt, forceEnd } = extensions;
  const { words } = memory;
  const force: Force[] = [];
  for (let at = forceAt; at < forceEnd; at += 1 + textWords(words, at + 1)) {
    const past = (["limits", "frozen"] as const).filter((name) => words[at]! & Past[name]);
    force.push({ account: textAt(memory, at + 1), past });
  }
  return {
    ...(action !== Action.none && { action: actionNames[action - 1]! }),
    ...(force.length > 0 && { force }),
  };
}

/** For so many lines, or none. The ledger has not checked them, so what is no memo counts as "". */
export function lineMemosOf({ extensions, memory }: EntryView, lines: number): string[] {
  if (extensions.lineMemosAt === absent) return [];
  const reader = new WordReader().open(memory, extensions.lineMemosAt, extensions.lineMemosEnd);
  return Array.from({ length: lines }, () => {
    const at = reader.text(bookLimits.memoBytes);
    return reader.sound ? textAt(memory, at) : "";
  });
}

export function withMemos(entry: EntryView, lines: Line[]): Line[] {
  if (entry.extensions.lineMemosAt === absent) return lines;
  for (const [at, memo] of lineMemosOf(entry, lines.length).entries())
    if (memo !== "") lines[at]!.memo = memo;
  return lines;
}

export function linesAsAsked(
  { extensions, memory, moves }: EntryView,
  booked: Line[],
  chart: { numbered(number: number): Currency },
): NewLine[] {
  if (extensions.asksAt === absent) return booked;
  return booked.map((plain, index) => {
    const flags = extensions.askOf(index);
    if (flags === 0) return plain;
    const currency = chart.numbered(moves.currency(moves.debit(index)));
    const unitsOf = (word: number): bigint => unitsAt(memory.words, extensions.askAt(index) + word);
    const line: NewLine = { ...plain, amount: moneyText(unitsOf(askLayout.amount), currency) };
    if ((flags & Ask.rest) !== 0) line.amount = "rest";
    if ((flags & Ask.all) !== 0) line.amount = `all ${currency.code}`;
    if ((flags & upToFlags) !== 0) {
      const account = flags & Ask.upToDebit ? plain.debit : plain.credit;
      line.upTo = account.split(":", extensions.branchOf(index) || undefined).join(":");
      const side = sideNames[extensions.sideOf(index)];
      if (side !== undefined) line.side = side;
      if (extensions.isExact(index)) line.exact = true;
    }
    const floor = unitsOf(askLayout.floor);
    if (floor !== 0n) line.floor = moneyText(floor, currency);
    return line;
  });
}
