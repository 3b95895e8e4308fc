/**
 * Turns the bytes of a user's file into text, as the WHATWG Encoding Standard does: a byte order mark decides, or else
 * `--encoding`, or else UTF-8. Nothing is guessed, because a memo in a wrong encoding would be stored for ever.
 *
 * The decoder is a library's, because that of Node.js misreads parts of EUC-KR and Big5 without an error. Every
 * command loads this file, and the library's tables for East Asia would add 5 ms to each start. So the readers that take
 * `--encoding` import those tables themselves.
 */
import { getBOMEncoding, TextDecoder } from "@exodus/bytes/encoding-lite.js";
import { UserError } from "../core/user-error.ts";

/** The value of `--encoding`. It is undefined if the user gave none, and null if no such option applies to the file. */
export type EncodingOption = string | undefined | null;

/** The bytes are no text in their encoding. */
export class EncodingError extends UserError {}

/** Decodes the next bytes of a text. A character may continue in the next call, unless these bytes are the last. */
export type Decode = (bytes: Uint8Array | undefined, isLast: boolean) => string;

/**
 * @param subject - Names the text in errors.
 * @param start - The first three bytes or more, unless the text is shorter. They are not consumed.
 * @throws {UserError} for an unknown encoding. The returned function throws an `EncodingError`.
 */
export function textDecoder(subject: string, start: Uint8Array, option: EncodingOption): Decode {
  let decoder: InstanceType<typeof TextDecoder>;
  try {
    decoder = new TextDecoder(getBOMEncoding(start) ?? option ?? "utf-8", { fatal: true });
  } catch {
    throw new UserError(`--encoding: '${option}' is no encoding; give one such as windows-1252.`);
  }
  const misfit = (cause: string, example: string): EncodingError => {
    const other = option === null ? "" : `, or name its encoding, such as --encoding=${example}`;
    return new EncodingError(`${subject} ${cause}; save it as UTF-8${other}.`);
  };
  let beginning = "";
  return (bytes, isLast) => {
    let text: string;
    try {
      text = decoder.decode(bytes, { stream: !isLast });
    } catch {
      throw misfit(`is not valid ${decoder.encoding.toUpperCase()}`, "windows-1252");
    }
    // Zero bytes are valid UTF-8, but at the beginning they would make every later message puzzling.
    if (beginning.length < 2) beginning = (beginning + text).slice(0, 2);
    if (beginning.includes("\0"))
      throw misfit("has zero bytes, like UTF-16 without a byte order mark", "utf-16le");
    return text;
  };
}
