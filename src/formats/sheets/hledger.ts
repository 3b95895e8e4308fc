/**
 * A book's posted entries as an hledger journal, from one snapshot. Holds and their adjustments post nothing, and are
 * left out.
 *
 * The format has no escapes, so characters that it would interpret are written as in a URL. Different names stay
 * different, and keep their places in the tree.
 */
import type { Books, Period } from "../../books/types.ts";
import { Rules } from "../../protocol/books/rules.ts";
import type { Entry } from "../../protocol/books/values.ts";
import { currencyOf, figureOf, forceText } from "./sheets.ts";
import { oneLine } from "./text-forms.ts";

const typeCodes = { asset: "A", liability: "L", equity: "E", income: "R", expense: "X" } as const;

const encoded = (text: string): string =>
  Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&");

/** Brackets make a posting virtual, `!` is a status, and two spaces of any kind end a name. */
const inName = /^[([!#]|(?! )[%;\s\p{Cc}\p{Bidi_Control}]/gu;
const inKey = /(?! )[%;)\s\p{Cc}\p{Bidi_Control}]/gu;
/** A comma ends a tag, a colon begins one, and brackets hold a date. */
const inTag = /(?! )[%,:[\s\p{Cc}\p{Bidi_Control}]/gu;
/** In a comment, a colon would begin a tag, and brackets a date. */
const inComment = /(?! )[%:[\s\p{Cc}\p{Bidi_Control}]/gu;

const commentText = (text: string): string => `; ${text.replace(inComment, encoded)}`;
const accountText = (name: string): string => name.replace(inName, encoded);

function commodityText(code: string): string {
  // hledger takes an amount in this commodity for one that was left out.
  if (code === "AUTO") return '"%41UTO"';
  return /^[A-Za-z]+$/.test(code) ? code : `"${code}"`;
}

function entryText({ date, key, memo = "", tags = {}, force = [], lines }: Entry): string {
  // After the key, the memo cannot begin a status or a code.
  const head = `${date} (${key.replace(inKey, encoded)}) ${oneLine(memo).replace(/;/g, encoded)}`;
  let text = `${head.trimEnd()}\n`;
  for (const [name, value] of Object.entries(tags)) {
    text += `    ; ${name.replace(inTag, encoded).replace(/ /g, encoded)}:${value.replace(inTag, encoded)}\n`;
  }
  if (force.length > 0) text += `    ${commentText(`forced ${forceText(force)}`)}\n`;
  for (const { debit, credit, amount, memo } of lines) {
    const end = memo === undefined ? "\n" : `  ${commentText(memo)}\n`;
    const money = `${figureOf(amount)} ${commodityText(currencyOf(amount))}`;
    text += `    ${accountText(debit)}  ${money}${end}    ${accountText(credit)}  -${money}${end}`;
  }
  return `${text}\n`;
}

export async function* hledgerText(
  books: Books,
  at: Omit<Period, "from"> = {},
): AsyncGenerator<string> {
  const names = new Set<string>();
  yield "decimal-mark .\n\n";
  for await (const entry of books.entries(at)) {
    if (entry.hold !== undefined || entry.state === "adjusted" || entry.lines.length === 0)
      continue;
    for (const { debit, credit } of entry.lines) names.add(debit).add(credit);
    yield entryText(entry);
  }
  // Charts only grow, so this one covers the snapshot.
  const rules = new Rules((await books.chart())!);
  for (const [code, decimals] of Object.entries(rules.chart.currencies)) {
    yield `commodity 1000.${"0".repeat(decimals)} ${commodityText(code)}\n`;
  }
  for (const name of [...names].sort()) {
    yield `account ${accountText(name)}  ; type: ${typeCodes[rules.of(name)!.type]}\n`;
  }
}
