/**
 * The ledger knows a retry by its bytes. This finds the retries whose bytes differ from those that were booked, and which
 * the ledger has therefore answered with `key_reused`.
 *
 * Invariant: it only reads, and compares here. So no other form of an entry is ever sent.
 */
import { type Content, checkReply } from "../../protocol/books/content.ts";
import { readEntry, skipRecord } from "../../protocol/books/decode.ts";
import { EntryView, entryDateWord, entrySecondsWord } from "../../protocol/books/entry.ts";
import { bookLimits, EntryFlag, ItemKind, linkFlags } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { momentText } from "../../protocol/books/texts.ts";
import { isBare, isUndone } from "../../protocol/books/undone.ts";
import type { Expectation } from "../../protocol/books/values.ts";
import { textAt, textWords } from "../../protocol/books/words.ts";
import type { KnownChart } from "../charts/known-chart.ts";
import { canonicalJson, isUnder } from "../input.ts";
import type { Page, ReadChannel } from "../transport/channel.ts";
import { contentOf } from "../transport/item.ts";
import { encodeEntry } from "./encode-entry.ts";
import type { Guard } from "./encode-moves.ts";
import type { EntryItem } from "./entry-item.ts";

/**
 * Below format level 6, the ledger could not judge the version of a branch. The library therefore *spread* it: it sent one
 * expectation for each account of the branch, and the record has those.
 */
export const mayBeSpread = ({ isBound }: Guard): boolean => !isBound;

function viewOf({ memory, at, end }: Content): EntryView {
  const view = new EntryView();
  view.open(memory, at, end);
  return view;
}

/**
 * The ledger takes the retries of two kinds of copies for other entries. An import gives an open hold only the seconds that
 * are left of it. The copy of a release states the day to which a lock had moved its original.
 */
const shiftedWordOf = (retry: EntryView): number =>
  retry.releases ? entryDateWord : entrySecondsWord;

const wordOf = ({ memory, at }: Content, word: number): number => memory.words[at + word]!;

/** @param page - It has the entry. */
function storedIn(page: Page): EntryView {
  const reader = page.items();
  const stored = new EntryView();
  checkReply(stored.openRecord(reader.memory, skipRecord(reader)));
  return stored;
}

/** @param data - The caller's object. */
export async function isReplay(channel: ReadChannel, item: EntryItem, data: unknown) {
  const retry = viewOf(item.content);
  const isEmpty = retry.moves.lines === 0 && !retry.has(linkFlags);
  const mayHaveOtherBytes =
    isEmpty ||
    wordOf(retry, shiftedWordOf(retry)) !== 0 ||
    item.guards.some(mayBeSpread) ||
    olderData(retry, data) !== null;
  if (!mayHaveOtherBytes) return false;

  const page = await channel.read({ kind: ItemKind.readEntry, text: item.key });
  if (page.count === 0) return false;
  const stored = storedIn(page);
  // A caller posts an empty entry to learn whether its key has booked something, and takes `key_reused` for a yes. So it
  // repeats an undone entry, and also the one with only a date that an undo of release 0.3.0 has left.
  if (isEmpty && (isUndone(stored) || (isBare(stored) && isBare(retry) && retry.date === 0)))
    return true;
  const forms = comparableForms(channel.chart!, item, data, page);
  const { memory, at, end } = forms.stored;
  return forms.retry.repeats(memory.words, at, end - at);
}

/**
 * The retry as the library of the stored entry would have sent it, and the stored entry without what an import has changed.
 * @param page - It has the stored entry.
 */
export function comparableForms(
  chart: KnownChart,
  { key, content, guards, source }: EntryItem,
  data: unknown,
  page: Page,
): { retry: EntryView; stored: Content } {
  const record = storedIn(page);
  let retry = viewOf(content);
  const older = olderData(retry, data);
  if (guards.some(mayBeSpread)) {
    const { entry, booked } = source!;
    const expect = asBooked(entry.expect!, guards, readEntry(page.items(), chart).expect);
    retry = viewOf(encodeEntry(key, { ...entry, expect }, chart, booked).content);
  }
  if (older === textAt(record.memory, record.dataAt)) retry = withData(retry, older) ?? retry;
  const stored = contentOf(bookLimits.entryBytes, (writer) =>
    writer.copy(record.memory.words, record.at, record.end - record.at),
  )!;
  const isCopy = record.has(EntryFlag.copied);
  for (const word of isCopy || retry.has(EntryFlag.copied)
    ? [entryDateWord, entrySecondsWord]
    : []) {
    const [asked, booked] = [wordOf(retry, word), wordOf(stored, word)];
    const isShifted =
      isCopy && word === shiftedWordOf(retry) && (retry.releases ? booked > asked : booked < asked);
    if (isShifted || asked === 0 || booked === 0) stored.memory.words[stored.at + word] = asked;
  }
  return { retry, stored };
}

/** Release 0.2.0 ignored `toJSON` in an entry's `data`, and stored the object's own fields. Null unless that differs. */
function olderData({ memory, dataAt }: EntryView, data: unknown): string | null {
  if (data === undefined) return null;
  try {
    const sent = textAt(memory, dataAt);
    const older = canonicalJson("data", data, bookLimits.dataBytes, false);
    // The caller may have changed the object since the call.
    return older !== sent && canonicalJson("data", data, bookLimits.dataBytes) === sent
      ? older
      : null;
  } catch (error) {
    if (error instanceof Refused) return null;
    throw error;
  }
}

function withData({ memory, at, dataAt, end }: EntryView, json: string): EntryView | null {
  const restAt = dataAt + textWords(memory.words, dataAt);
  const content = contentOf(bookLimits.entryBytes, (writer) => {
    writer.copy(memory.words, at, dataAt - at);
    writer.text(json);
    writer.copy(memory.words, restAt, end - restAt);
  });
  return content && viewOf(content);
}

/** Replaces each version of a branch with the expectations that it became, if the booked entry has them in its place. */
function asBooked(
  given: readonly Expectation[],
  guards: readonly Guard[],
  booked: readonly Expectation[] = [],
): Expectation[] {
  let next = 0;
  return given.flatMap((expectation, index) => {
    const guard = guards.find((each) => each.index === index && mayBeSpread(each));
    const spread: Expectation[] = [];
    for (const each of booked.slice(next, booked.length - (given.length - 1 - index))) {
      const { account, currency } = each;
      if (guard === undefined || !isUnder(account, guard.name) || currency !== guard.currency.code)
        break;
      if (spread.some((other) => other.account === account)) break;
      spread.push(each);
    }
    next += Math.max(1, spread.length);
    const newest = spread.map(({ version }) => version).sort();
    return guard && newest.at(-1) === momentText(guard.version) ? spread : expectation;
  });
}
