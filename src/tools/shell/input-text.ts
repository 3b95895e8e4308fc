/**
 * Decodes a file or pipe into lines, whatever its encoding. Statements are ASCII and other characters appear only in
 * comments, so the code page of non-UTF-8 text does not matter. UTF-16 is detected by its byte order mark or its zero
 * bytes. Known non-text formats are refused by name. Each line is returned as soon as its end arrives.
 */
import { UserError } from "../../core/user-error.ts";
import { isBlank } from "./scan.ts";

/** Signatures of file formats that users mistake for plain text. */
const documents: readonly (readonly [string, string])[] = [
  ["{\\rtf", "a document in Rich Text Format; save it as plain text"],
  ["PK\u0003\u0004", "a document, a spreadsheet or an archive; save it as plain text"],
  ["%PDF", "a PDF; save its text as plain text"],
  ["\u001f\u008b", "compressed; unpack it first, with gunzip for example"],
  ["\u00ff\u00fe\u0000\u0000", "in UTF-32; save it as UTF-8"],
  ["\u0000\u0000\u00fe\u00ff", "in UTF-32; save it as UTF-8"],
];

const bytesToKnow = 4;

export class InputText {
  private decoder: Decoder | null = null;
  /** Bytes before the encoding is known. */
  private first: Buffer = Buffer.alloc(0);
  /** The unfinished line. */
  private rest: string[] = [];
  /** The last line ended with a carriage return, which a line feed may follow. */
  private returned = false;

  /** @throws {UserError} when the input is not text. */
  push(bytes: Buffer): string[] {
    if (this.decoder !== null) return this.lines(this.decoder.decode(bytes));
    this.first = Buffer.concat([this.first, bytes]);
    return isEnough(this.first) ? this.begin() : [];
  }

  /** Known after `end`: the text ended within a line. */
  cut = false;

  /** Call after the last byte. Returns a final line without a line ending, if there is one. */
  end(): string[] {
    const lines = this.decoder === null ? this.begin() : [];
    lines.push(...this.lines(this.decoder!.end()));
    const last = this.rest.join("");
    if (last !== "") lines.push(last);
    this.cut = !isBlank(last);
    this.rest = [];
    return lines;
  }

  private begin(): string[] {
    this.decoder = decoderOf(this.first);
    return this.lines(this.decoder.decode(this.first));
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

/**
 * Whether the encoding can be detected. More bytes may turn one byte order mark into another, but a short line must
 * never be held back.
 */
function isEnough(bytes: Buffer): boolean {
  if (bytes.length >= bytesToKnow) return true;
  return bytes.length >= 2 && bytes.every((byte) => byte !== 0 && byte < 0x80);
}

interface Decoder {
  decode(bytes: Buffer): string;
  end(): string;
}

function decoderOf(first: Buffer): Decoder {
  const head = first.subarray(0, 8).toString("latin1");
  const what = documents.find(([beginning]) => head.startsWith(beginning))?.[1];
  if (what !== undefined) throw new UserError(`the input is ${what}.`);
  const [one, two, three] = first;
  if (one === 0xff && two === 0xfe) return utf16("utf-16le");
  if (one === 0xfe && two === 0xff) return utf16("utf-16be");
  // A statement begins with ASCII, which UTF-16 encodes as the character and a zero byte.
  if (two === 0 && one !== 0 && three !== 0) return utf16("utf-16le");
  if (one === 0 && two !== 0 && two !== undefined) return utf16("utf-16be");
  return new Bytes();
}

function utf16(encoding: string): Decoder {
  const decoder = new TextDecoder(encoding);
  return {
    decode: (bytes) => decoder.decode(bytes, { stream: true }),
    end: () => decoder.decode(),
  };
}

/** Decodes each line as UTF-8, or else as Windows-1252: editors mix the two. */
class Bytes implements Decoder {
  private readonly utf8 = new TextDecoder("utf-8", { fatal: true });
  private readonly other = new TextDecoder("windows-1252");
  /** Bytes of the unfinished line. */
  private rest: Buffer[] = [];

  decode(bytes: Buffer): string {
    const end = Math.max(bytes.lastIndexOf(10), bytes.lastIndexOf(13)) + 1;
    if (end === 0) {
      this.rest.push(bytes);
      return "";
    }
    const whole = Buffer.concat([...this.rest, bytes.subarray(0, end)]);
    this.rest = end < bytes.length ? [bytes.subarray(end)] : [];
    return this.text(whole);
  }

  end(): string {
    const text = this.text(Buffer.concat(this.rest));
    this.rest = [];
    return text;
  }

  private text(bytes: Buffer): string {
    try {
      return this.utf8.decode(bytes);
    } catch {
      const lines = bytes.toString("latin1").split(/(?<=[\r\n])/);
      return lines.map((line) => this.line(Buffer.from(line, "latin1"))).join("");
    }
  }

  private line(bytes: Buffer): string {
    try {
      return this.utf8.decode(bytes);
    } catch {
      return this.other.decode(bytes);
    }
  }
}
