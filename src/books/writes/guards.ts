/**
 * What the library checks before it sends an entry, because the ledger cannot: new names (names.ts), a capture with
 * empty lines, and below format level 6 expectations on a name with accounts below it.
 *
 * There, the ledger judges an expectation on one account, but `balance` sums a whole branch. Unless an expectation is
 * `exact`, it must hold for what `balance` shows. So a branch's version is *spread*: it becomes one expectation for each
 * of its accounts. A bound on a branch is refused, and so is a branch in `upTo`.
 *
 * Invariant: a booked entry is never refused here, whatever has been opened since. Its retry reaches the ledger.
 */
import { levelOfMarks } from "../../core/format-level.ts";
import type { Content } from "../../protocol/books/content.ts";
import { bookLimits } from "../../protocol/books/format.ts";
import { wideAt } from "../../protocol/books/integers.ts";
import { accountTotals } from "../../protocol/books/items.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { momentText } from "../../protocol/books/texts.ts";
import type { Expectation, NewEntry } from "../../protocol/books/values.ts";
import type { ReadChannel } from "../channel.ts";
import { findEntry } from "../entries.ts";
import { isUnder } from "../input.ts";
import { forEachAccount } from "../totals.ts";
import { type EncodedEntry, encodeEntry } from "./encode-entry.ts";
import type { Guard } from "./encode-moves.ts";
import type { EntryItem } from "./entry-item.ts";
import { isUsable, unseenRefusal } from "./names.ts";
import {
  branchLineNeeds,
  branchVersionChanged,
  guardAlone,
  howToRaise,
  levelTooLow,
} from "./refusals.ts";

/** One more than an entry can guard. */
const branchAccountsMax = bookLimits.expectations + 1;

const emptyCapture =
  'the lines of a "capture" must not be empty; use "release" to take nothing, or omit lines to take the whole hold';

/** Returns the entry to send. @param ambiguous - The refusal of a strict book (../warnings.ts). */
export async function checkEntry(
  channel: ReadChannel,
  entry: NewEntry,
  encoded: EncodedEntry,
  ambiguous: Error | null,
): Promise<EncodedEntry> {
  const guards = encoded.isMarked ? [] : encoded.guards;
  const [faults, branches] = await Promise.all([
    Promise.all(
      encoded.oddNames.map(async ({ name, line }) =>
        (await isUsable(channel, name)) ? null : unseenRefusal(name, line),
      ),
    ),
    Promise.all(guards.map((guard) => guardBranch(channel, guard))),
  ]);
  let fault: Error | undefined = [...faults, ...branches].find((each) => each instanceof Refused);
  if (encoded.branchLines > 0 && !encoded.isMarked)
    fault = levelTooLow(branchLineNeeds, levelOfMarks);
  if (encoded.isEmptyCapture) fault = new Refused("malformed", emptyCapture);
  if (ambiguous !== null) fault = ambiguous;
  const spreads = guards.some(({ isBound }, at) => !isBound && branches[at] !== null);
  if (fault === undefined && !spreads) return encoded;

  // This read comes second, so it finds an earlier attempt that has changed the branch.
  const booked = await findEntry(channel, encoded.key);
  const withExpect = (expect: Expectation[] | undefined): EncodedEntry =>
    encodeEntry(encoded.key, { ...entry, expect }, channel.chart!);
  if (booked !== undefined)
    return spreads ? withExpect(asBooked(entry.expect!, encoded.guards, booked.expect)) : encoded;
  if (fault !== undefined) throw fault;
  const expect = entry.expect!.flatMap((given, index) => {
    const spread = branches[encoded.guards.findIndex((guard) => guard.index === index)];
    return Array.isArray(spread) ? spread : given;
  });
  if (expect.length <= bookLimits.expectations) return withExpect(expect);
  throw accountsBelow(encoded.guards[branches.findIndex(Array.isArray)]!, tooMany);
}

/** For a marked entry whose key has other content: its content with the versions spread, if a lower level has booked that. */
export async function spreadAsBooked(
  channel: ReadChannel,
  { key, marked }: EntryItem,
): Promise<Content | null> {
  if (!marked?.guards.some(({ isBound }) => !isBound)) return null;
  const { entry, booked: lines } = marked.source!;
  const booked = await findEntry(channel, key);
  const expect = asBooked(entry.expect!, marked.guards, booked?.expect);
  return encodeEntry(key, { ...entry, expect }, channel.chart!, lines).content;
}

/** Replaces each version of a branch with the expectations that it became, if the booked entry has them in its place. */
function asBooked(
  given: readonly Expectation[],
  guards: readonly Guard[],
  booked: readonly Expectation[] = [],
): Expectation[] {
  let next = 0;
  return given.flatMap((expectation, index) => {
    const guard = guards.find((each) => each.index === index && !each.isBound);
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

const tooMany = `an entry guards at most ${bookLimits.expectations} accounts`;

function accountsBelow({ name }: Guard, reason: string, advice = ""): Refused {
  return new Refused(
    "accounts_below",
    `${name} has accounts below it, and ${reason}; ${guardAlone(name)}${advice}`,
    { account: name },
  );
}

/** Null if the name has no account below it. Otherwise the expectations that take the guard's place. */
async function guardBranch(
  channel: ReadChannel,
  guard: Guard,
): Promise<Expectation[] | Refused | null> {
  const { name, currency, version, named } = guard;
  // A name that only groups accounts cannot be in an entry.
  const versions = new Map(channel.chart!.rules.of(name) === null ? [] : [[name, 0n]]);
  await forEachAccount(
    channel,
    { text: name, currency: currency.number, limit: branchAccountsMax },
    (account, _type, words, at) => {
      versions.set(account, wideAt(words, at + accountTotals.version));
    },
    () => versions.size >= branchAccountsMax,
  );
  const touched = named.filter((account) => isUnder(account, name));
  const opened = touched.filter((account) => !versions.has(account));
  if (opened.length === 0 && [...versions.keys()].every((account) => account === name)) return null;
  const raise = `; to guard the branch, the ledger needs format level ${levelOfMarks.number}; ${howToRaise(levelOfMarks)}`;
  if (guard.isBound) return accountsBelow(guard, "min and max cannot bound their sum", raise);
  if (versions.size >= branchAccountsMax) return accountsBelow(guard, tooMany);
  let newest = 0n;
  for (const own of versions.values()) if (own > newest) newest = own;
  if (newest !== version) {
    const message = branchVersionChanged(name, newest, version);
    return new Refused("version_changed", message, { account: name });
  }
  // Two callers could each open another account, and neither would change a version that the other expects.
  if (opened.length > 0 && opened.length === touched.length)
    return accountsBelow(
      guard,
      `its version cannot guard an entry that only opens ${opened[0]}`,
      raise,
    );
  for (const account of opened) versions.set(account, 0n);
  return [...versions].map(([account, own]) => ({
    account,
    version: momentText(own),
    currency: currency.code,
  }));
}
