/**
 * Parses the shell's statements:
 *
 *     OPERATION FIELD=VALUE FIELD=VALUE, FIELD=VALUE …;
 *
 * A comma starts the next object and may follow the last one. Spaces and line ends only separate words (scan.ts).
 * Values are integers, times, or flag names joined with `|`. Case does not matter. The shell's own commands are
 * statements too. Errors carry their position, so the shell can point at it.
 */

import { nearest, sameName } from "../../formats/terminal/nearest.ts";
import { otherUnitText, readTime, TimeError } from "../../formats/timestamps.ts";
import type { Zone } from "../../formats/zones.ts";
import { Fields, type Form, forms, namedNumbers } from "./forms.ts";
import { punctuation, type Token, tokens } from "./scan.ts";

/** A mistake in a statement, at `offset` of the text that was parsed. */
export class StatementError extends Error {
  override readonly name = "StatementError";

  constructor(
    message: string,
    readonly offset: number,
  ) {
    super(message);
  }
}

/** The shell's own commands. */
export const shellWords = ["help", "exit"] as const;
const shellWordsAndSynonyms: readonly string[] = [...shellWords, "quit"];

/** Whether a line is a shell command, which needs no semicolon. */
export function isShellWord(line: string): boolean {
  return shellWordsAndSynonyms.includes(line.trim().toLowerCase().replace(/\s*;$/, ""));
}

/** Whether a line ends with an exit command. */
export function isExit(line: string): boolean {
  return /(^|;)\s*(exit|quit)\s*;?\s*$/i.test(line);
}

export interface Statement {
  readonly operation: string;
  /** Null for a shell command. */
  readonly form: Form | null;
  readonly objects: readonly Fields[];
  /** Offsets in the text of the statement and of its objects. */
  readonly offset: number;
  readonly offsets: readonly number[];
}

interface ParseOptions {
  readonly zone?: Zone | undefined;
  /** Called for a valid value that is probably a mistake. */
  warn?(doubt: string): void;
}

/**
 * All statements of a text, each ended by a semicolon; the last one may go without.
 *
 * @throws {StatementError} for the first mistake: then nothing of the text should be executed.
 */
export function parseStatements(text: string, options: ParseOptions = {}): Statement[] {
  return new Parser(tokens(text), options).statements();
}

/** @throws {StatementError} for valid statements that would probably not do what the user meant. */
export function refuseSlips(statements: readonly Statement[]): void {
  for (const { form, objects, offsets } of statements) {
    // One object with commas between its fields would parse as several objects.
    const names = new Set(objects.flatMap((fields) => fields.names));
    const single = objects.every((fields) => fields.names.length === 1);
    if (objects.length > 1 && single && names.size === objects.length) {
      throw new StatementError(commaText, offsets[1]!);
    }
    for (const [index, fields] of objects.entries()) {
      // In `amount=10, flags=pending`, the server would refuse the second object and run the first without its flag.
      if (objects.length > 1 && form?.subjects?.some((name) => fields.has(name)) === false) {
        throw new StatementError(
          `this object has none of ${form.subjects.join(", ")}; ${commaText}`,
          offsets[index]!,
        );
      }
      const slip = form?.slip?.(fields);
      if (slip !== undefined) throw new StatementError(slip, offsets[index]!);
    }
  }
}

/**
 * A broken pipe may have cut `amount=1250` to `amount=12`, or cut off a hold's flag.
 * @param end - Offset of the end of the text.
 * @throws {StatementError} when the last statement creates something.
 */
export function refuseCreating(statements: readonly Statement[], end: number): void {
  if (!statements.at(-1)?.operation.startsWith("create_")) return;
  throw new StatementError(
    "the input ends here, within a line, so a part of the statement may be missing; end it with a semicolon",
    end,
  );
}

class Parser {
  private at = 0;

  constructor(
    private readonly tokens: readonly Token[],
    private readonly options: ParseOptions,
  ) {}

  statements(): Statement[] {
    const statements: Statement[] = [];
    for (;;) {
      // Skip empty statements, and the empty cells that a spreadsheet adds to a line.
      while (this.take(";") || (statements.length > 0 && this.take(",")));
      if (this.next.text === "") return statements;
      statements.push(this.statement(statements.at(-1)?.form ?? null));
      if (this.next.text !== "" && !this.take(";")) this.fail("';' ends a statement");
    }
  }

  /** @param before - Form of the statement before it, if there is one. */
  private statement(before: Form | null): Statement {
    const { text: written, offset } = this.word("an operation");
    const shellWord = sameName(written, shellWordsAndSynonyms);
    if (shellWord !== undefined) {
      return { operation: shellWord, form: null, objects: [], offset, offsets: [] };
    }
    const operation = sameName(written, Object.keys(forms));
    if (operation === undefined) {
      if (before !== null && this.next.text === "=") throw new StatementError(parted, offset);
      throw new StatementError(unknown("operation", written, Object.keys(forms)), offset);
    }
    const form = forms[operation]!;
    const objects: Fields[] = [];
    const offsets: number[] = [];
    do {
      const begin = this.next.offset;
      if (objects.length === 1 && !form.many) {
        throw new StatementError(`${operation} takes one filter`, this.tokens[this.at - 1]!.offset);
      }
      const fields = this.object(form, objects.length === 0);
      const missing = form.required.filter((name) => !fields.has(name));
      if (missing.length > 0) {
        const slip = objects.length > 0 && !fields.isEmpty;
        const advice = slip ? `; ${commaText}` : "";
        throw new StatementError(`${operation} needs ${missing.join(" and ")}${advice}`, begin);
      }
      // A filter without fields finds everything; an event without fields is a mistake.
      if (form.many && fields.isEmpty) {
        throw new StatementError(`${operation} needs fields`, begin);
      }
      objects.push(fields);
      offsets.push(begin);
    } while (this.take(",") && this.next.text !== ";" && this.next.text !== "");
    return { operation, form, objects, offset, offsets };
  }

  private object(form: Form, isFirst: boolean): Fields {
    const fields = new Fields();
    /** After a comma, a number may be the rest of 1,500, unless the statement lists only ids. */
    const startsAnew = isFirst || Object.keys(form.fields).length === 1;
    while (this.next.text !== "" && this.next.text !== "," && this.next.text !== ";") {
      const { text: written, offset } = this.word("a field");
      if (written.startsWith("--")) {
        throw new StatementError(
          `'${clipped(written)}' may be a field or a comment; leave the dashes out, or put a space after them`,
          offset,
        );
      }
      const name = sameName(written, Object.keys(form.fields));
      if (name === undefined) {
        throw new StatementError(noField(written, form, startsAnew && fields.isEmpty), offset);
      }
      const rule = form.fields[name]!;
      if (fields.has(name))
        throw new StatementError(
          `${name} appears twice in one object; a comma begins the next one`,
          offset,
        );
      if (!this.take("=")) this.fail(`expected '=' and a value after ${name}`);
      const isNegative = minus.test(this.next.text);
      const value = typeof rule === "bigint" ? this.number(name, rule) : this.flags(name, rule);
      fields.set(name, value, isNegative && value !== rule);
    }
    return fields;
  }

  private number(name: string, max: bigint): bigint {
    const { text, offset } = this.word(`a number for ${name}`);
    const value = name.startsWith("timestamp") ? this.time(name, max) : readNumber(text, max);
    if (value === undefined) {
      throw new StatementError(
        `${name} must be a whole number, not '${clipped(text)}'${numberAdvice(text)}`,
        offset,
      );
    }
    if (value > max || value < 0n) {
      throw new StatementError(`${name} must be at most ${max}`, offset);
    }
    return value;
  }

  /** Reads a time whose first word was just taken. It may have spaces and commas, so it ends at the next field. */
  private time(name: string, max: bigint): bigint {
    let { text, offset, end } = this.tokens[this.at - 1]!;
    const isPart = (at: number): boolean =>
      /^[\w+(-]/.test(this.tokens[at]!.text) && this.tokens[at + 1]!.text !== "=";
    for (; isPart(this.next.text === "," ? this.at + 1 : this.at); this.at += 1) {
      text += (this.next.offset > end ? " " : "") + this.next.text;
      end = this.next.end;
    }
    const number = readNumber(text, max);
    if (number !== undefined) {
      const doubt = /^20\d{6}$/.test(text)
        ? "looks like a date; write it as YYYY-MM-DD"
        : otherUnitText(number);
      if (doubt !== undefined)
        this.options.warn?.(`${name}=${text} is read as nanoseconds, but ${doubt}`);
      return number;
    }
    try {
      return readTime(text, { zone: this.options.zone, isEnd: name === "timestamp_max" });
    } catch (error) {
      if (!(error instanceof TimeError)) throw error;
      throw new StatementError(`${name} '${clipped(text)}' ${error.message}`, offset);
    }
  }

  private flags(name: string, flags: Readonly<Record<string, number>>): bigint {
    let bits = 0;
    do {
      const { text, offset } = this.word(`a flag for ${name}`);
      const flag = sameName(text, Object.keys(flags));
      if (flag === undefined) {
        throw new StatementError(unknown("flag", text, Object.keys(flags)), offset);
      }
      bits |= flags[flag]!;
    } while (this.take("|"));
    return BigInt(bits);
  }

  private get next(): Token {
    return this.tokens[this.at]!;
  }

  private take(text: string): boolean {
    if (this.next.text !== text) return false;
    this.at += 1;
    return true;
  }

  private word(what: string): Token {
    const token = this.next;
    if (token.text === "" || punctuation.includes(token.text)) this.fail(`${what} is missing`);
    this.at += 1;
    return token;
  }

  private fail(message: string): never {
    throw new StatementError(message, this.next.offset);
  }
}

const commaText = "a comma begins the next object, and spaces separate fields";

/** The message for a statement that a spreadsheet has split at its commas. */
const parted =
  "there is no operation before the fields; a comma separates the objects of a statement, and a semicolon ends it";

/** Word processors turn a minus into a dash. */
const minus = /^[-–—−]/;

/**
 * Decimal, or in another base after `0x`, `0o` or `0b`, with `_` between digits where it helps to read. A minus counts
 * down from the field's largest value, as in the reference system's shell: -0 is that value itself.
 */
function readNumber(written: string, max: bigint): bigint | undefined {
  const named = sameName(written, Object.keys(namedNumbers));
  if (named !== undefined) return namedNumbers[named];
  const digits = written
    .toLowerCase()
    .replace(minus, "")
    .replace(/(?<=[0-9a-f])_(?=[0-9a-f])/g, "");
  // Longer numbers are out of every range; the limit keeps the conversion cheap.
  if (!/^([0-9]{1,60}|0x[0-9a-f]{1,60}|0o[0-7]{1,60}|0b[01]{1,128})$/.test(digits)) return;
  return minus.test(written) ? max - BigInt(digits) : BigInt(digits);
}

/** @param nameless - At this position, a value without its field name is more likely than the rest of a number. */
function noField(written: string, form: Form, nameless: boolean): string {
  if (/^\d/.test(written)) {
    const name = form.required[0] ?? (form.many ? "id" : undefined);
    if (nameless && name !== undefined) return `write ${name}=${clipped(written)}`;
    return `a number is written without spaces, points or commas, so '${clipped(written)}' is read as a separate word`;
  }
  if (sameName(written, [...Object.keys(forms), ...shellWordsAndSynonyms]) !== undefined) {
    return `a semicolon is missing before ${written}`;
  }
  return unknown("field", written, Object.keys(form.fields));
}

/** Truncates long words for messages. */
const clipped = (word: string): string => (word.length > 60 ? `${word.slice(0, 60)}…` : word);

function numberAdvice(written: string): string {
  if (/^[0-9.,]+e\+?[0-9]+$/i.test(written)) {
    return "; a spreadsheet has rounded it: format the column as text, and enter the number again";
  }
  if (/^[0-9]+([.][0-9]+)+$/.test(written)) {
    return "; amounts count the smallest unit of a ledger, so 12.50 is 1250 if the unit is a cent";
  }
  return foreign(written);
}

function unknown(kind: string, written: string, names: readonly string[]): string {
  const guess = nearest(written, names);
  const hint =
    guess === undefined ? `expected one of ${names.join(", ")}` : `did you mean ${guess}?`;
  return `there is no ${kind} '${clipped(written)}'${foreign(written)}; ${hint}`;
}

/** Points out a non-ASCII character: it may look like a Latin letter, or come from a wrong encoding. */
function foreign(written: string): string {
  const character = /[^ -~]/u.exec(written)?.[0];
  if (character === undefined) return "";
  const code = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, "0");
  return ` (with '${character}', U+${code}, which does not belong there)`;
}
