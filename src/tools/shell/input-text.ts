/**
 * Splits the bytes of a file or pipe into lines of text. Each line is returned as soon as its end arrives. Known formats
 * that are no text are refused by name.
 */
// This import adds the East Asian encodings to `textDecoder`.
import "@exodus/bytes/encoding.js";
import { UserError } from "../../core/user-error.ts";
import { type Decode, textDecoder } from "../../formats/decode-text.ts";
import { isBlank } from "./scan.ts";

/** Signatures of file formats that users mistake for plain text. */
const documents: readonly (readonly [string, string])[] = [
  ["{\\rtf", "a document in Rich Text Format; save it as plain text"],
  ["PK\u0003\u0004", "a document, a spreadsheet or an archive; save it as plain text"],
  ["%PDF", "a PDF; save its text as plain text"],
  ["\u001f\u008b", "compressed; unpack it first, with gunzip for example"],
];

/** The decoder and the signatures need this many bytes. A shorter line does not wait for them. */
const bytesToKnow = 5;

export class InputText {
  private decode: Decode | null = null;
  /** The bytes wait here until there are enough to begin. */
  private first: Buffer = Buffer.alloc(0);
  /** The unfinished line. */
  private rest: string[] = [];
  /** The last line ended with a carriage return, which a line feed may follow. */
  private returned = false;

  constructor(private readonly encoding?: string) {}

  /** @throws {UserError} when the input is not text. */
  push(bytes: Buffer): string[] {
    if (this.decode !== null) return this.lines(this.decode(bytes, false));
    this.first = Buffer.concat([this.first, bytes]);
    const isEnough =
      this.first.length >= bytesToKnow || bytes.includes("\n") || bytes.includes("\r");
    return isEnough ? this.begin() : [];
  }

  /** Known after `end`: the text ended within a line. */
  cut = false;

  /** Call after the last byte. Returns a final line without a line ending, if there is one. */
  end(): string[] {
    const lines = this.decode === null ? this.begin() : [];
    lines.push(...this.lines(this.decode!(undefined, true)));
    const last = this.rest.join("");
    if (last !== "") lines.push(last);
    this.cut = !isBlank(last);
    this.rest = [];
    return lines;
  }

  private begin(): string[] {
    const head = this.first.toString("latin1", 0, bytesToKnow);
    const what = documents.find(([beginning]) => head.startsWith(beginning))?.[1];
    if (what !== undefined) throw new UserError(`the input is ${what}.`);
    this.decode = textDecoder("the input", this.first, this.encoding);
    return this.lines(this.decode(this.first, false));
  }

  private lines(decoded: string): string[] {
    if (decoded === "") return [];
    const text = this.returned && decoded.startsWith("\n") ? decoded.slice(1) : decoded;
    this.returned = decoded.endsWith("\r");
    const lines = text.split(/\r\n|\r|\n/);
    const last = lines.pop()!;
    if (lines.length > 0) {
      lines[0] = this.rest.join("") + lines[0]!;
      this.rest = [];
    }
    if (last !== "") this.rest.push(last);
    return lines;
  }
}
