/**
 * Parses the access file (docs/operating/security.md). It is strict: an unknown or repeated field is an error, because
 * a right that is silently misread is either a hole or an outage.
 *
 * Invariant: a certificate name, a token and the plain listener each lead to at most one identity. An identity to
 * which nothing leads is valid: that is how a client is revoked.
 */
import { clientsMaxLimit } from "../../core/limits.ts";
import { bookNamePattern } from "../../protocol/books/chart.ts";
import {
  type BookRight,
  bookRights,
  type Caller,
  callerOf,
  everyBook,
  Ledgers,
  quoted,
} from "./identity.ts";

/** Bytes. */
export const accessFileSizeMax = 4 * 1024 * 1024;
export const identitiesMax = 10_000;

export interface AccessFile {
  readonly identities: readonly Caller[];
  readonly byCertificate: ReadonlyMap<string, Caller>;
  /** By the SHA-256 of the token, in lowercase hexadecimal. */
  readonly byToken: ReadonlyMap<string, Caller>;
  /** The identity of all connections to the plain listener. */
  readonly plain: Caller | null;
}

/** Its message continues a sentence whose subject is the file. */
export class AccessFileError extends Error {}

const fields = [
  "name",
  "certificates",
  "tokens",
  "plain",
  "read",
  "write",
  "admin",
  "books",
  "sessions",
];
const namePattern = /^[A-Za-z0-9][A-Za-z0-9._@:/-]{0,99}$/;
const digestPattern = /^sha256:([0-9a-f]{64})$/i;
const example = '{"identities": [{"name": "app", "certificates": ["client"], "write": "all"}]}';

/** @throws {AccessFileError} */
export function parseAccessFile(text: string): AccessFile {
  const root = parseJson(text);
  const entries = isObject(root) ? root["identities"] : undefined;
  if (!isObject(root) || !Array.isArray(entries)) {
    throw new AccessFileError(`has no list of identities; write it like ${example}`);
  }
  checkFields(root, ["identities"], "at the top");
  if (entries.length > identitiesMax) {
    throw new AccessFileError(`has more than ${identitiesMax} identities; merge or remove some`);
  }
  const byName = new Map<string, Caller>();
  const byCertificate = new Map<string, Caller>();
  const byToken = new Map<string, Caller>();
  const byListener = new Map<string, Caller>();
  for (const [index, value] of entries.entries()) {
    const entry = new Entry(value, index);
    const caller = entry.caller();
    claim(byName, caller.name, caller, "the same name");
    const certificates = entry.texts("certificates");
    const digests = entry.digests();
    const plain = entry.isPlain();
    for (const name of certificates) {
      if (/^\s|\s$|^\/?(CN=|DNS:|URI:)|\.(pem|crt)$/.test(name)) {
        entry.fail(`write the bare name in a certificate, such as "payments", not ${quoted(name)}`);
      }
      claim(byCertificate, name, caller, `the certificate name ${quoted(name)}`);
    }
    for (const digest of digests) claim(byToken, digest, caller, "the same token");
    if (plain) claim(byListener, "plain", caller, "the plain listener");
  }
  const plain = byListener.get("plain") ?? null;
  return { identities: [...byName.values()], byCertificate, byToken, plain };
}

function claim(map: Map<string, Caller>, key: string, caller: Caller, what: string): void {
  const other = map.get(key);
  if (other !== undefined && other !== caller) {
    throw new AccessFileError(
      `gives ${what} to ${quoted(other.name)} and to ${quoted(caller.name)}; keep one of them`,
    );
  }
  map.set(key, caller);
}

class Entry {
  private readonly fields: Record<string, unknown>;
  private readonly name: string;

  constructor(value: unknown, index: number) {
    const name = isObject(value) ? value["name"] : undefined;
    if (!isObject(value) || typeof name !== "string" || !namePattern.test(name)) {
      throw new AccessFileError(
        `has no valid "name" in identity ${index + 1}; use up to 100 ASCII letters, digits and . _ @ : / -`,
      );
    }
    this.fields = value;
    this.name = name;
    checkFields(value, fields, `in identity ${quoted(name)}`);
  }

  fail(clause: string): never {
    throw new AccessFileError(`has a mistake in identity ${quoted(this.name)}: ${clause}`);
  }

  caller(): Caller {
    const { sessions } = this.fields;
    if (sessions !== undefined && !isWhole(sessions, clientsMaxLimit)) {
      this.fail(`"sessions" must be a whole number from 1 to ${clientsMaxLimit}`);
    }
    const read = this.ledgers("read");
    const write = this.ledgers("write");
    const admin = this.ledgers("admin");
    return callerOf(this.name, { read, write, admin, books: this.books() }, sessions);
  }

  private books(): Map<string, BookRight> {
    const { books = {} } = this.fields;
    const form =
      '"books" must give "read", "post", "force" or "admin" for each book, such as {"main": "post"}';
    if (!isObject(books)) this.fail(form);
    const rights = new Map<string, BookRight>();
    for (const [book, value] of Object.entries(books)) {
      if (book !== everyBook && !bookNamePattern.test(book)) {
        this.fail(
          `no book can be named ${quoted(book)}; write its whole name, or "*" for all books`,
        );
      }
      rights.set(book, bookRights.find((right) => right === value) ?? this.fail(form));
    }
    // It would look like an exception, but rights only add up.
    const every = bookRights.indexOf(rights.get(everyBook) ?? "read");
    for (const [book, right] of rights) {
      if (bookRights.indexOf(right) >= every) continue;
      this.fail(
        `the book ${quoted(book)} cannot have a weaker right than "*"; list each book instead`,
      );
    }
    return rights;
  }

  private ledgers(right: string): Ledgers {
    const value = this.fields[right];
    if (value === undefined) return Ledgers.none;
    if (value === "all") return Ledgers.all;
    if (Array.isArray(value) && value.every((ledger) => isWhole(ledger, 0xffff_ffff))) {
      return Ledgers.of(value);
    }
    this.fail(`"${right}" must be "all" or a list of ledgers from 1 to 4294967295, such as [700]`);
  }

  texts(field: string): readonly string[] {
    const value = this.fields[field];
    if (value === undefined) return [];
    if (Array.isArray(value) && value.every((text) => typeof text === "string" && text !== "")) {
      return value;
    }
    this.fail(`"${field}" must be a list of texts in double quotes`);
  }

  /** The message never repeats the value, which may be a token written by mistake. */
  digests(): readonly string[] {
    return this.texts("tokens").map(
      (text) =>
        digestPattern.exec(text)?.[1]?.toLowerCase() ??
        this.fail(`"tokens" takes digests, not tokens; 'pacioli token' prints one as sha256:HEX`),
    );
  }

  isPlain(): boolean {
    const { plain = false } = this.fields;
    return typeof plain === "boolean" ? plain : this.fail('"plain" must be true or false');
  }
}

function checkFields(object: object, known: readonly string[], where: string): void {
  const unknown = Object.keys(object).find((field) => !known.includes(field));
  if (unknown === undefined) return;
  throw new AccessFileError(
    `has the unknown field ${quoted(unknown)} ${where}; the fields are ${known.join(", ")}`,
  );
}

/** The deepest valid value is a ledger: in a list, in an identity, in a list, in the root. */
const depthMax = 4;

function parseJson(text: string): unknown {
  if (text.trim() === "") throw new AccessFileError(`is empty; write it like ${example}`);
  checkNesting(text);
  try {
    return JSON.parse(text);
  } catch (error) {
    // The parser's own message quotes the file, which may be a key given by mistake.
    const position = /at position (\d+)/.exec(String(error))?.[1];
    throw notJson(text, position === undefined ? null : Number(position));
  }
}

function notJson(text: string, at: number | null): AccessFileError {
  const where = at === null ? "" : ` in line ${lineOf(text, at)}`;
  return new AccessFileError(
    `is not valid JSON${where}; look for comments, curly quotes, and missing or extra commas`,
  );
}

/**
 * `JSON.parse` silently keeps the last of two equal fields, and nests without limit. For a stray character or comma it
 * gives no position.
 */
function checkNesting(text: string): void {
  const open: Set<string>[] = [];
  let last = "";
  let commaAt = -1;
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at]!;
    if (" \t\r\n".includes(character)) continue;
    if (!/["{}[\]:,\d.+\-Etruefalsn]/.test(character)) throw notJson(text, at);
    if (commaAt !== -1 && "}]".includes(character)) throw notJson(text, commaAt);
    commaAt = character === "," ? at : -1;
    if (character === '"') {
      const start = at + 1;
      for (at = start; at < text.length && text[at] !== '"';) at += text[at] === "\\" ? 2 : 1;
      last = text.slice(start, at);
    } else if (character === "{" || character === "[") {
      if (open.push(new Set()) <= depthMax) continue;
      throw new AccessFileError(`nests too deeply in line ${lineOf(text, at)}; remove a bracket`);
    } else if (character === "}" || character === "]") {
      open.pop();
    } else if (character === ":" && open.length > 0) {
      // An escape could spell a field a second way.
      if (open.at(-1)!.has(last) || last.includes("\\")) {
        const line = lineOf(text, at);
        throw new AccessFileError(`repeats or escapes a field in line ${line}; write it once`);
      }
      open.at(-1)!.add(last);
    }
  }
}

function lineOf(text: string, at: number): number {
  return text.slice(0, at).split("\n").length;
}

function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isWhole(value: unknown, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max;
}
