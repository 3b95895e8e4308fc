/**
 * Splits statements into words and punctuation, as people type them and as editors, word processors and spreadsheets
 * save them. It accepts only unambiguous input. Quotes and spaces of every kind just separate words, because there are
 * no strings to quote. Punctuation may be full-width (CJK). A comment runs from `#`, `//` or `--` to the end of its
 * line.
 */

export interface Token {
  /** Punctuation stands for itself; "" is the end of the text. */
  readonly text: string;
  readonly offset: number;
  /** The offset after its last character. `text` omits invisible characters, so it may be shorter. */
  readonly end: number;
}

export const punctuation = "=,;|";

const lineEnd = "\\n\\r\\v\\f\\u0085\\u2028\\u2029";
/** Quotation marks, backticks and inch marks, including their typographic forms. */
const quotes = "\"'`´“”„‟‘’‚‛«»‹›″′";
const marks = "=,;|＝，、；｜";

/** `--` and the dashes that word processors make of it, when they stand alone; the fences around code in Markdown. */
const comment = new RegExp(
  `(?:#|//|--|[–—](?=\\s|$)|\`\`\`\\w*[ \\t]*(?=[${lineEnd}]|$))[^${lineEnd}]*`,
  "y",
);
/**
 * After other words, `--` may start a comment or a command-line style option, as in `amount=10 --flags=pending`. The
 * difference can move money, so it is scanned as a word, which the parser refuses.
 */
const doubtful = /--(?<=[^\s;；][^\S\r\n]*--)\w+\s*=/y;
const parting = new RegExp(`[\\s\\u0085${quotes}]+`, "y");
const word = new RegExp(`(?:(?!//)[^\\s\\u0085#${quotes}${marks}])+`, "y");

/** Invisible characters: soft hyphens, direction marks, joiners. */
const unseen = /[\u00ad\u200b-\u200f\u202a-\u202e\u2060-\u2064\u2066-\u2069\ufeff]/g;

/** Text that gets copied along with statements: the shell's prompt, and the line continuation mark. */
const copied: ReadonlySet<string> = new Set(["pacioli>", "\\"]);

function* scan(text: string): Generator<Token> {
  const match = (pattern: RegExp, offset: number): number => {
    pattern.lastIndex = offset;
    return pattern.test(text) ? pattern.lastIndex : offset;
  };
  let offset = 0;
  let before = "";
  while (offset < text.length) {
    const start = offset;
    // A value may begin with a minus, or by mistake with two.
    if (before !== "=" && match(doubtful, offset) === offset) offset = match(comment, offset);
    if (offset === start) offset = match(parting, offset);
    if (offset > start) continue;
    offset = match(word, offset);
    const found = asAscii(text.slice(start, offset === start ? start + 1 : offset));
    offset = Math.max(offset, start + 1);
    if (found === "" || copied.has(found)) continue;
    before = found;
    yield { text: found, offset: start, end: offset };
  }
}

/** Maps full-width (CJK) letters, digits and punctuation to ASCII: to the user they are the same characters. */
function asAscii(text: string): string {
  if (/^[!-~]*$/.test(text)) return text;
  return text
    .replace(unseen, "")
    .replace("、", ",")
    .replace(/[\uff01-\uff5e]/g, (wide) => String.fromCharCode(wide.charCodeAt(0) - 0xfee0));
}

export function tokens(text: string): Token[] {
  const end = text.trimEnd().length;
  return [...scan(text), { text: "", offset: end, end }];
}

/** The offset after the semicolon of the last complete statement in `text`, or 0. */
export function endOfStatements(text: string): number {
  if (!/[;；]/.test(text)) return 0;
  let end = 0;
  for (const token of scan(text)) if (token.text === ";") end = token.offset + 1;
  return end;
}

/** Whether the text has nothing to execute. */
export function isBlank(text: string): boolean {
  return scan(text).next().done === true;
}

/** Joins lines into one, without comments, which would hide the rest of the line. */
export function inOneLine(lines: readonly string[]): string {
  const parts = lines.map((line) => {
    let end = 0;
    for (const token of scan(line)) end = token.end;
    return line.slice(0, end).trim();
  });
  return parts.filter((part) => part !== "").join(" ");
}
