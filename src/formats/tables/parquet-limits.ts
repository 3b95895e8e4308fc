/**
 * Limits for Parquet. A few bytes of it can claim gigabytes or billions of values, and the libraries believe them. So
 * every size and count is checked before it is allocated. Loops inside the decompressors and decoders cannot be checked
 * from outside, so they run under a time limit.
 */
import { createContext, Script } from "node:vm";
import { readVarInt } from "hyparquet/src/thrift.js";

/** pyarrow's default size of a group. */
export const groupRowsMax = 2 ** 20;
/** Bytes of a row group: in the file, and again when unpacked. */
export const groupSizeMax = 2 ** 29;
/** One page of every column is in memory at once. These pages together may have this many values. */
export const valuesMax = 2 ** 24;
/** Bytes, as for a line of text. */
export const valueSizeMax = 2 ** 16;
/** Bytes. That of an export has about 1 KiB for 32,768 rows. */
export const footerSizeMax = 2 ** 26;
/** Fields and list elements. One may take a byte in the file and 80 in memory. An export has about 220 per group. */
export const footerValuesMax = footerSizeMax / 4;
/** The same for a page header, which has about 20. */
export const headerValuesMax = 1024;

export interface Reader {
  readonly view: DataView;
  offset: number;
}

export function readerOf(bytes: Uint8Array): Reader {
  return { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 };
}

/** The file may be whole, but its row groups need too much memory. */
export class GroupTooLarge extends Error {}

/** @param value - From the file, so of any type. @param what - Names it in the error. */
export function countOf(value: unknown, max: number, what: string): number {
  const count = typeof value === "bigint" ? Number(value) : value;
  if (typeof count === "number" && Number.isInteger(count) && count >= 0 && count <= max) {
    return count;
  }
  throw new Error(`impossible ${what}`);
}

/** The bytes that a row group may still take. */
export class Budget {
  private left = groupSizeMax;

  take(size: unknown, what: string): number {
    const taken = countOf(size, Number.MAX_SAFE_INTEGER, what);
    if (taken > this.left) throw new GroupTooLarge();
    this.left -= taken;
    return taken;
  }
}

const call = new Script("work()");
let context: { work?: () => unknown } | undefined;

/**
 * Runs synchronous work, and interrupts it if it takes far longer than any valid input could.
 * @param size - Bytes that it decodes. Each MiB adds a second to `baseMs`.
 */
export function withinTime<Result>(baseMs: number, size: number, work: () => Result): Result {
  context ??= createContext({});
  context.work = work;
  try {
    return call.runInContext(context, { timeout: baseMs + Math.ceil(size / 1024) }) as Result;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
    throw new Error("decoding does not end");
  } finally {
    delete context.work;
  }
}

/** Types of Thrift's compact protocol, in which page headers and the footer are written. */
const Thrift = {
  true: 1,
  false: 2,
  byte: 3,
  i16: 4,
  i32: 5,
  i64: 6,
  double: 7,
  binary: 8,
  list: 9,
  struct: 12,
};
const depthMax = 16;

/**
 * Checks that every string and list of the struct at the reader's position is really there, and that it has at most
 * `valuesLeft` fields and elements. The reader stays.
 */
export function checkStruct({ view, offset }: Reader, valuesLeft: number): void {
  skip({ view, offset, valuesLeft }, Thrift.struct, 0);
}

function skip(reader: Reader & { valuesLeft: number }, type: number, depth: number): void {
  const { view } = reader;
  const nextByte = (): number => view.getUint8(reader.offset++);
  const length = (value: number): number =>
    countOf(value, view.byteLength - reader.offset, "length in a header");
  const take = (values: number): void => {
    reader.valuesLeft -= countOf(values, reader.valuesLeft, "number of values in a header");
  };
  countOf(depth, depthMax, "nesting in a header");
  switch (type) {
    case Thrift.true:
    case Thrift.false:
      return;
    case Thrift.byte:
      reader.offset += 1;
      return;
    case Thrift.i16:
    case Thrift.i32:
    case Thrift.i64:
      for (let size = 1; nextByte() >= 0x80; size += 1) countOf(size, 9, "number in a header");
      return;
    case Thrift.double:
      reader.offset += 8;
      return;
    case Thrift.binary: {
      const size = length(readVarInt(reader));
      reader.offset += size;
      return;
    }
    case Thrift.list: {
      const head = nextByte();
      const count = length(head >> 4 === 15 ? readVarInt(reader) : head >> 4);
      take(count);
      // In a list, a boolean takes a byte.
      const element = Math.max(head & 15, Thrift.byte);
      for (let index = 0; index < count; index += 1) skip(reader, element, depth + 1);
      return;
    }
    case Thrift.struct:
      for (let head = nextByte(); (head & 15) !== 0; head = nextByte()) {
        take(1);
        // The field's number follows if it is not in the head.
        if (head >> 4 === 0) skip(reader, Thrift.i16, depth);
        skip(reader, head & 15, depth + 1);
      }
      return;
    default:
      throw new Error("impossible type in a header");
  }
}
