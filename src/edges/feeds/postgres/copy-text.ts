/** Writes cells in the text format of COPY. Numbers go straight into bytes, without a string for each. */
import { allocateMemory, put128 } from "../../../client/fields.ts";
import { putDecimal, putTime } from "../../../formats/digits.ts";

/** Small enough that the server parses one chunk while the next is written. Bytes. */
const chunkSize = 128 * 1024;
/** The longest number or time, with its separator. */
const numberSizeMax = 40;
const [tab, newline, zero, letterZ] = [0x09, 0x0a, 0x30, 0x5a];
const escapes: Record<string, string> = {
  "\\": "\\\\",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\0": "\ufffd",
};

const { words, wide } = allocateMemory(16);

export class CopyText {
  size = 0;
  private bytes = Buffer.allocUnsafe(1024);

  get isFull(): boolean {
    return this.size >= chunkSize;
  }

  integer(value: number): this {
    words[0] = value;
    words[1] = value / 2 ** 32;
    return this.endCell(putDecimal(this.room(numberSizeMax), this.size, words, 0, 2));
  }

  bigint(value: bigint): this {
    const bytes = this.room(numberSizeMax);
    if (value === 0n) {
      bytes[this.size] = zero;
      return this.endCell(this.size + 1);
    }
    put128(wide, 0, value);
    return this.endCell(putDecimal(bytes, this.size, words, 0, 4));
  }

  /** Cut to microseconds, because the server's rounding could move it into the next day. */
  time(timestamp: bigint): this {
    wide[0] = timestamp;
    const end = putTime(this.room(numberSizeMax), this.size, words, 0) - 3;
    this.bytes[end - 1] = letterZ;
    return this.endCell(end);
  }

  text(value: string | undefined): this {
    const text = value?.replace(/[\\\n\r\t\0]/g, (found) => escapes[found]!) ?? "\\N";
    return this.endCell(this.size + this.room(3 * text.length + 1).write(text, this.size));
  }

  endRow(): void {
    this.bytes[this.size - 1] = newline;
  }

  /** A copy, because a socket may keep it. */
  take(): Buffer {
    const chunk = Buffer.from(this.bytes.subarray(0, this.size));
    this.size = 0;
    return chunk;
  }

  private endCell(end: number): this {
    this.bytes[end] = tab;
    this.size = end + 1;
    return this;
  }

  private room(more: number): Buffer {
    if (this.size + more > this.bytes.length)
      this.bytes = Buffer.concat([this.bytes], 2 * (this.size + more));
    return this.bytes;
  }
}
