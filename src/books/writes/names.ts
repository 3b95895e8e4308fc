/**
 * The rules for new names. They have no character that a reader cannot see, or tell from a plain space. Otherwise a
 * pasted name would open a second account that looks like the first. And like new keys, they have no word that a template
 * writes for a missing value. Otherwise all users without an id would share a wallet, and their sales would be retries.
 *
 * The rules need Unicode tables, so the ledger cannot judge them. Names and keys that it has stored already stay usable.
 */
import type { Chart } from "../../protocol/books/chart.ts";
import { ItemKind } from "../../protocol/books/format.ts";
import { Refused } from "../../protocol/books/refused.ts";
import { type ReadChannel, readSettings } from "../transport/channel.ts";

const unseen =
  /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\u2800\u303f\ufffc\u{13441}\u{13442}\u{16fe4}\u{1d159}]/u;

/** Joiners that change the shape of letters: after an Indic virama, and between Arabic letters that would connect. */
const shapingJoiners =
  /(?<=[\u094d\u09cd\u0a4d\u0acd\u0b4d\u0bcd\u0c4d\u0ccd\u0d4d\u0dca])[\u200c\u200d](?=\p{L})|(?<=[\u0626\u0628\u062a-\u062e\u0633-\u063a\u0641-\u0647\u064a\u067e\u0686\u06a9\u06af\u06cc])\u200c(?=[\u0622-\u064a\u0671-\u06d3])/gu;

/** A digit continues a word, because "7null3" occurs in random ids. So does "NaN", even alone. */
const missingWord = /(?<![\p{L}\p{N}])(?:undefined|null)(?![\p{L}\p{N}])|\[object \w+\]/u;
/** Every post runs this, which is much faster. */
const mayBeMissing = /null|undefined|\[obj/;

export const hasMissingWord = (text: string): boolean =>
  mayBeMissing.test(text) && missingWord.test(text);

/** A journal's import derives these from a hash. One in 200 million has the word by chance, and cannot be changed. */
const importedKey = /^csv-[\w-]{20}-\d+$/;

/** A key may contain that of the entry that it settles or reverses, which the ledger must have. */
export const isOddKey = ({ key, link }: { key: string; link: string }): boolean =>
  hasMissingWord(key) &&
  hasMissingWord(hasMissingWord(link) ? key.replace(link, "") : key) &&
  !importedKey.test(key);

export function missingRefusal(
  what: "name" | "key" | "book",
  text: string,
  line?: number,
): Refused {
  return new Refused(
    "malformed",
    `the new ${what} ${JSON.stringify(text)} contains "${missingWord.exec(text)![0]}", as if a value were missing; build it from an id that is set`,
    what === "name" ? { account: text, line } : {},
  );
}

/** The first character that cannot be seen. */
export function unseenIn(name: string): string | undefined {
  return unseen.test(name) ? unseen.exec(name.replace(shapingJoiners, ""))?.[0] : undefined;
}

function unseenRefusal(name: string, line?: number): Refused {
  const character = unseenIn(name)!;
  const point = `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}`;
  return new Refused(
    "malformed",
    `the name ${JSON.stringify(name.replaceAll(character, `<${point}>`))} has an invisible character or an unusual space; remove it`,
    { account: name, line },
  );
}

/** Null if the name keeps the rules, or need not. */
export async function refusalOfName(
  channel: ReadChannel,
  name: string,
  line?: number,
): Promise<Refused | null> {
  if (!(await isVisible(channel, name))) return unseenRefusal(name, line);
  if (!addsMissingWord(name, channel.chart!.rules.chart)) return null;
  // This also finds a group, which is in use through the names below it.
  const { count } = await channel.read({ kind: ItemKind.listNames, text: name, limit: 1 });
  return count > 0 ? null : missingRefusal("name", name, line);
}

type Patterns = Pick<Chart, "accounts" | "shared">;

/** @param stored - The book's chart. @throws {Refused} */
export function checkPattern(pattern: string, stored: Patterns = { accounts: {} }): void {
  if (!hasOnlyKnownParts(pattern, stored.accounts)) throw unseenRefusal(pattern);
  if (addsMissingWord(pattern, stored)) throw missingRefusal("name", pattern);
}

/** Whether it has such a word in a place where no pattern spells it out. */
function addsMissingWord(name: string, { accounts, shared }: Patterns): boolean {
  if (!hasMissingWord(name)) return false;
  const parts = name.split(":");
  const spelt = parts.slice(0, parts.findLastIndex(hasMissingWord) + 1);
  const spellsOut = (pattern: string[]): boolean =>
    spelt.every(
      (part, at) => pattern[at] === part || (pattern[at] === "*" && !hasMissingWord(part)),
    );
  return !Object.keys({ ...accounts, ...shared }).some((pattern) => spellsOut(pattern.split(":")));
}

/** Whether the name has unseen characters at most within a stored name, or in parts that the chart has. */
async function isVisible(channel: ReadChannel, name: string): Promise<boolean> {
  const parts = name.split(":");
  for (let depth = parts.length; depth > 0; depth -= 1) {
    const ancestor = parts.slice(0, depth).join(":");
    if (unseenIn(ancestor) === undefined || (await readSettings(channel, ancestor)).version > 0)
      return true;
    if (!hasOnlyKnownParts(parts[depth - 1]!, channel.chart!.rules.chart.accounts)) return false;
  }
  return true;
}

function hasOnlyKnownParts(name: string, accounts: object): boolean {
  const isKnown = (part: string): boolean =>
    Object.keys(accounts).some((pattern) => pattern.split(":").includes(part));
  return name.split(":").every((part) => unseenIn(part) === undefined || isKnown(part));
}
