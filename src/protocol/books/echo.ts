/**
 * The answer to an everyday entry, made with the strings that it was encoded from. Checking and decoding its content
 * again would cost as much as encoding it.
 *
 * Invariant: it equals what `decodeBooked` gives, also in the order of its fields.
 */
import { type Content, checkReply } from "./content.ts";
import { balanceAt } from "./decode.ts";
import { entrySecondsWord, lineWords } from "./entry.ts";
import { EntryFlag } from "./format.ts";
import { bookedHead, movedAccount, placeShift } from "./items.ts";
import { type Currency, dayText, momentAt, moneyAt, tagsOfPairs } from "./texts.ts";
import type { Line, Posted, Recorded } from "./values.ts";

/** Of an entry with lines in one currency, and without data, a link, expectations or extensions. */
export class Echo {
  /**
   * @param names - Of its accounts, in their order.
   * @param tags - Names and values in turn, sorted.
   */
  constructor(
    readonly currency: Currency,
    readonly names: readonly string[],
    readonly memo: string,
    readonly tags: readonly string[],
  ) {}
}

interface Sent {
  readonly content: Content;
  readonly key: string;
  readonly flags: number;
  readonly lines: number;
}

function linesOf({ content, lines }: Sent, { names, currency }: Echo): Line[] {
  const { words } = content.memory;
  const list: Line[] = new Array(lines);
  // Only the count of its expectations follows the lines.
  for (let line = 0, at = content.end - 1 - lines * lineWords; line < lines; line += 1) {
    const debit = names[words[at]! & 0xffff]!;
    const credit = names[words[at]! >>> 16]!;
    list[line] = { debit, credit, amount: moneyAt(words, at + 1, currency) };
    at += lineWords;
  }
  return list;
}

export function decodeEchoed(
  sent: Sent,
  echo: Echo,
  { memory: { words }, at, end }: Content,
  { by, verified }: Omit<Recorded, "recorded">,
): Posted {
  const moved = (end - at - bookedHead.words) / movedAccount.words;
  checkReply(Number.isInteger(moved) && moved >= 0);
  const recorded = momentAt(words, at + bookedHead.time);
  const holds = (sent.flags & EntryFlag.hold) !== 0;
  const posted = {
    key: sent.key,
    date: dayText(words[at + bookedHead.day]!),
    lines: linesOf(sent, echo),
    state: holds ? "held" : "posted",
    followers: [] as string[],
    recorded,
    by,
    verified,
  } as Posted;
  if (holds) posted.remaining = linesOf(sent, echo);
  if (echo.memo !== "") posted.memo = echo.memo;
  if (echo.tags.length > 0) posted.tags = tagsOfPairs(echo.tags);
  if (holds) {
    const seconds = sent.content.memory.words[sent.content.at + entrySecondsWord];
    posted.hold = seconds === 0 ? {} : { seconds };
  } else {
    posted.reversible = posted.lines.map(({ debit, credit, amount }) => ({
      debit,
      credit,
      amount,
    }));
  }
  posted.replayed = false;
  posted.balances = new Array(moved);
  for (let index = 0; index < moved; index += 1) {
    const from = at + bookedHead.words + index * movedAccount.words;
    const name = echo.names[words[from + movedAccount.kind]! >>> placeShift];
    checkReply(name !== undefined);
    posted.balances[index] = balanceAt(words, from, name!, echo.currency, recorded);
  }
  return posted;
}
