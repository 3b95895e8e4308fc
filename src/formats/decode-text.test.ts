// @module-tag quick
import "@exodus/bytes/encoding.js";
import { expect, test } from "vitest";
import { type EncodingOption, textDecoder } from "./decode-text.ts";

/** Decodes the bytes at once and one by one, which must give the same text. */
function decoded(bytes: Buffer, option?: EncodingOption): string {
  const whole = textDecoder("it", bytes, option)(bytes, true);
  const decode = textDecoder("it", bytes, option);
  const pieces = Array.from(bytes, (byte) => decode(Uint8Array.of(byte), false));
  expect(pieces.join("") + decode(undefined, true)).toBe(whole);
  return whole;
}

const hex = (digits: string): Buffer => Buffer.from(digits, "hex");

test.each<[string, string | undefined, string]>([
  ["", undefined, ""],
  ["e282acf09f92b6", undefined, "€💶"],
  ["616200", undefined, "ab\0"],
  ["809ffc", "windows-1252", "€Ÿü"],
  ["80", "latin1", "€"],
  ["a39c", "windows-1250", "Łś"],
  ["93fa9574", "shift_jis", "日付"],
  ["c8d5c6da", "gb18030", "日期"],
  ["ac206100", "utf-16le", "€a"],
])("the bytes '%s' with the option %s are the text %j", (bytes, option, text) => {
  expect(decoded(hex(bytes), option)).toBe(text);
});

test.each(["efbbbfe282ac", "fffeac20", "feff20ac"])(
  "the mark of %s outranks the option",
  (bytes) => {
    for (const option of [undefined, null, "windows-1252"])
      expect(decoded(hex(bytes), option)).toBe("€");
  },
);

test.each([
  ["61fc61", "is not valid UTF-8", "windows-1252"],
  ["61e282", "is not valid UTF-8", "windows-1252"],
  ["fffe610062", "is not valid UTF-16LE", "windows-1252"],
  ["61000a00", "has zero bytes, like UTF-16 without a byte order mark", "utf-16le"],
])(
  "the bytes %s are refused, and the advice names only an option that exists",
  (bytes, cause, example) => {
    const start = `it ${cause}; save it as UTF-8`;
    expect(() => decoded(hex(bytes))).toThrow(
      `${start}, or name its encoding, such as --encoding=${example}.`,
    );
    expect(() => decoded(hex(bytes), null)).toThrow(`${start}.`);
  },
);

test("an unknown encoding is refused", () => {
  expect(() => decoded(hex("61"), "ansi")).toThrow("--encoding: 'ansi' is no encoding");
});
