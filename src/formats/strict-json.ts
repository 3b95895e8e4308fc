/**
 * Reads JSON, and refuses what `JSON.parse` would silently change: a number that no double stands for, and a field that
 * is given twice. The ledger would keep the changed value for ever.
 *
 * lossless-json 4.3 cannot replace this. It accepts a repeated field with an equal value, and has no limit on depth. It
 * also takes 1.8 times as long: 3.6 instead of 2.1 µs for one entry, and 1.8 instead of 1.0 ms for a list of 500.
 */
import { Refused } from "../protocol/books/refused.ts";

const malformed = (text: string): Refused => new Refused("malformed", text);

const [quote, backslash, colon, zero, nine, openList, closeList, openObject, closeObject] =
  Buffer.from('"\\:09[]{}');

/** @param what - The text's name in messages. @throws {Refused} */
export function parseStrictly(what: string, text: string, depthMax: number): unknown {
  const fields = scan(what, text, depthMax);
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw malformed(`${what} is not JSON: ${(error as Error).message}`);
  }
  if (countFields(value) === fields) return value;
  const field = JSON.stringify(repeatedField(text).slice(0, 80));
  throw malformed(`${what} has the same field twice in one object: ${field}`);
}

/** In valid JSON that has one. Counting is faster, so only an error pays for this. */
function repeatedField(text: string): string {
  const open: Set<string>[] = [];
  let string = "";
  for (let at = 0; ; at += 1) {
    const code = text.charCodeAt(at);
    if (code === quote) {
      string = text.slice(at, closingQuote(text, at) + 1);
      at += string.length - 1;
    } else if (code === openObject) open.push(new Set());
    else if (code === closeObject) open.pop();
    else if (code === colon) {
      const field: string = JSON.parse(string);
      if (open.at(-1)!.has(field)) return field;
      open.at(-1)!.add(field);
    }
  }
}

/** Checks depth and numbers, and returns the number of fields. The syntax is left to `JSON.parse`. */
function scan(what: string, text: string, depthMax: number): number {
  let fields = 0;
  let depth = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    if (code === quote) at = closingQuote(text, at);
    else if (code === colon) fields += 1;
    else if (code >= zero! && code <= nine!) at += checkNumber(text, at) - 1;
    else if (code === closeList || code === closeObject) depth -= 1;
    else if (code === openList || code === openObject) depth += 1;
    if (depth > depthMax)
      throw new Refused("too_large", `${what} may have at most ${depthMax} levels`);
  }
  return fields;
}

function closingQuote(text: string, opening: number): number {
  for (let at = text.indexOf('"', opening + 1); at !== -1; at = text.indexOf('"', at + 1)) {
    let escapes = 0;
    while (text.charCodeAt(at - escapes - 1) === backslash) escapes += 1;
    if (escapes % 2 === 0) return at;
  }
  return text.length;
}

const unsigned = /(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d+))?/y;

function numberAt(text: string, at: number): RegExpExecArray {
  unsigned.lastIndex = at;
  return unsigned.exec(text)!;
}

/** Returns its length. */
function checkNumber(text: string, at: number): number {
  const given = numberAt(text, at);
  const [literal] = given;
  const stored = String(Number(literal));
  if (stored === literal) return literal.length;
  if (stored !== "Infinity" && spelling(numberAt(stored, 0)) === spelling(given)) {
    return literal.length;
  }
  throw malformed(`the number ${literal.slice(0, 40)} would become ${stored}; send it as a string`);
}

/** The same for all ways to write one value, such as 1.50 and 15e-1. */
function spelling([, whole = "", fraction = "", exponent = "0"]: RegExpExecArray): string {
  const digits = whole + fraction;
  const first = digits.search(/[1-9]/);
  if (first === -1) return "0";
  let end = digits.length;
  while (digits[end - 1] === "0") end -= 1;
  return `${digits.slice(first, end)}e${Number(exponent) + whole.length - first}`;
}

function countFields(value: unknown): number {
  if (typeof value !== "object" || value === null) return 0;
  let count = 0;
  if (Array.isArray(value)) for (const item of value) count += countFields(item);
  else for (const field in value) count += 1 + countFields(value[field as keyof object]);
  return count;
}
