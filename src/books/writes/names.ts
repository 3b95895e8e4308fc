/**
 * The one rule for new names: they have no character that a reader cannot see, or tell from a plain space. Otherwise a
 * pasted name would open a second account that looks like the first.
 *
 * The rule needs Unicode tables, so the ledger cannot judge it. Names that it has stored already stay usable.
 */
import { Refused } from "../../protocol/books/refused.ts";
import { type ReadChannel, readSettings } from "../transport/channel.ts";

const unseen =
  /(?! )[\p{Cc}\p{Cf}\p{Z}\p{Default_Ignorable_Code_Point}\u2800\u303f\ufffc\u{13441}\u{13442}\u{16fe4}\u{1d159}]/u;

/** Joiners that change the shape of letters: after an Indic virama, and between Arabic letters that would connect. */
const shapingJoiners =
  /(?<=[\u094d\u09cd\u0a4d\u0acd\u0b4d\u0bcd\u0c4d\u0ccd\u0d4d\u0dca])[\u200c\u200d](?=\p{L})|(?<=[\u0626\u0628\u062a-\u062e\u0633-\u063a\u0641-\u0647\u064a\u067e\u0686\u06a9\u06af\u06cc])\u200c(?=[\u0622-\u064a\u0671-\u06d3])/gu;

/** The first character that breaks the rule. */
export function unseenIn(name: string): string | undefined {
  return unseen.test(name) ? unseen.exec(name.replace(shapingJoiners, ""))?.[0] : undefined;
}

export function unseenRefusal(name: string, line?: number): Refused {
  const character = unseenIn(name)!;
  const point = `U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0")}`;
  return new Refused(
    "malformed",
    `the name ${JSON.stringify(name.replaceAll(character, `<${point}>`))} has an invisible character or an unusual space; remove it`,
    { account: name, line },
  );
}

/** Whether the name keeps the rule, or breaks it only within a stored name or with parts that the chart has. */
export async function isUsable(channel: ReadChannel, name: string): Promise<boolean> {
  const parts = name.split(":");
  for (let depth = parts.length; depth > 0; depth -= 1) {
    const ancestor = parts.slice(0, depth).join(":");
    if (unseenIn(ancestor) === undefined || (await readSettings(channel, ancestor)).version > 0)
      return true;
    if (!hasOnlyKnownParts(parts[depth - 1]!, channel.chart!.rules.chart.accounts)) return false;
  }
  return true;
}

export function hasOnlyKnownParts(name: string, accounts: object): boolean {
  const isKnown = (part: string): boolean =>
    Object.keys(accounts).some((pattern) => pattern.split(":").includes(part));
  return name.split(":").every((part) => unseenIn(part) === undefined || isKnown(part));
}
