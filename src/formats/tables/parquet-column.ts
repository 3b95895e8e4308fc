/**
 * Reads one flat column of one row group, page by page. hyparquet decodes the values, but only after their number and
 * size have passed the limits of parquet-limits.ts. Run lengths are decoded here, because the library writes as many
 * values as a run claims.
 *
 * The public reader of hyparquet 1.35 cannot replace this. With 512 MiB of memory, it crashed the process on five of the
 * twelve damaged files in test/export/parquet-limits.test.ts. One of those five has 128 bytes.
 */

import { brotliDecompressSync, gunzipSync } from "node:zlib";
import type { CompressionCodec, Compressors, DecodedArray, SchemaElement } from "hyparquet";
import { parquetHeader } from "hyparquet/src/column.js";
import { convert, DEFAULT_PARSERS } from "hyparquet/src/convert.js";
import { decompressPage } from "hyparquet/src/datapage.js";
import { deltaBinaryUnpack, deltaByteArray, deltaLengthByteArray } from "hyparquet/src/delta.js";
import { byteStreamSplit } from "hyparquet/src/encoding.js";
import { readPlain } from "hyparquet/src/plain.js";
import { readVarInt } from "hyparquet/src/thrift.js";
import { decompressLz4, decompressLz4Raw, decompressZstd } from "hyparquet-compressors";
import { dayMs } from "../zones.ts";
import {
  type Budget,
  checkStruct,
  countOf,
  GroupTooLarge,
  headerValuesMax,
  type Reader,
  readerOf,
  valueSizeMax,
  withinTime,
} from "./parquet-limits.ts";

/** A cell that no column of an export could hold. It is not decoded. */
export const opaque = {};

export const parsers = {
  ...DEFAULT_PARSERS,
  // The library's defaults return a Date, which has only milliseconds.
  timestampFromMilliseconds: (ms: bigint) => ms * 1_000_000n,
  timestampFromMicroseconds: (us: bigint) => us * 1000n,
  timestampFromNanoseconds: (ns: bigint) => ns,
  dateFromDays: (days: number) => new Date(days * dayMs).toJSON()?.slice(0, 10) ?? opaque,
  jsonFromBytes: DEFAULT_PARSERS.stringFromBytes,
  geometryFromBytes: () => opaque,
  geographyFromBytes: () => opaque,
};

/** None of these grows its output beyond `size`, and neither does the library's own Snappy. */
const compressors: Compressors = {
  GZIP: (input, size) => gunzipSync(input, { maxOutputLength: size }),
  BROTLI: (input, size) => brotliDecompressSync(input, { maxOutputLength: size }),
  ZSTD: (input, size) => decompressZstd(input, new Uint8Array(size)),
  LZ4: decompressLz4,
  LZ4_RAW: decompressLz4Raw,
};

type Header = ReturnType<typeof parquetHeader>;

/** What the columns of a row group share. */
export interface Group {
  readonly rows: number;
  readonly pageValuesMax: number;
  readonly unpacked: Budget;
  /** See `withinTime`. */
  readonly decodeMs: number;
}

export class ColumnReader {
  private readonly reader: Reader;
  private dictionary: ArrayLike<unknown> = [];
  private page: ArrayLike<unknown> = [];
  private pageAt = 0;
  /** Rows that are in none of the pages so far. */
  private rowsLeft: number;

  /** @param chunk - The column's pages. */
  constructor(
    private readonly chunk: Uint8Array,
    private readonly codec: CompressionCodec,
    private readonly element: SchemaElement,
    private readonly group: Group,
  ) {
    this.reader = readerOf(chunk);
    this.rowsLeft = group.rows;
  }

  /** The next row's value. @throws {Error} of any kind for bytes that cannot be decoded. */
  next(): unknown {
    while (this.pageAt === this.page.length) this.readPage();
    return this.page[this.pageAt++];
  }

  private readPage(): void {
    const { reader, chunk, group } = this;
    if (reader.offset === chunk.length) throw new Error("a column has too few values");
    checkStruct(reader, headerValuesMax);
    const header = parquetHeader(reader);
    const stored = countOf(header.compressed_page_size, chunk.length - reader.offset, "page size");
    const size = group.unpacked.take(header.uncompressed_page_size, "page size");
    const bytes = chunk.subarray(reader.offset, reader.offset + stored);
    reader.offset += stored;
    withinTime(group.decodeMs, size, () => {
      if (header.type === "DICTIONARY_PAGE") {
        const count = this.valueCount(header.dictionary_page_header?.num_values, size);
        this.dictionary = this.values(readerOf(this.unpack(bytes, size)), "PLAIN", count);
      } else {
        this.page = this.dataPage(header, bytes, size);
        this.pageAt = 0;
        this.rowsLeft -= this.page.length;
      }
    });
  }

  private valueCount(claimed: unknown, max: number): number {
    const count = countOf(claimed, max, "number of values");
    if (count > this.group.pageValuesMax) throw new GroupTooLarge();
    return count;
  }

  private unpack(bytes: Uint8Array, size: number): Uint8Array {
    return size === 0 ? new Uint8Array(0) : decompressPage(bytes, size, this.codec, compressors);
  }

  /** A page has a level for each row, which is 0 for a null, and then the other values. */
  private dataPage(header: Header, bytes: Uint8Array, size: number): ArrayLike<unknown> {
    const second = header.type === "DATA_PAGE_V2" ? header.data_page_header_v2 : undefined;
    const details = header.type === "DATA_PAGE" ? header.data_page_header : second;
    if (details === undefined) throw new Error("impossible page type");
    const count = this.valueCount(details.num_values, this.rowsLeft);
    const isOptional = this.element.repetition_type !== "REQUIRED";
    let levels: Uint8Array;
    let rest: Uint8Array;
    if (second === undefined) {
      const page = this.unpack(bytes, size);
      const length = isOptional ? 4 + readerOf(page).view.getUint32(0, true) : 0;
      const end = countOf(length, page.length, "size of levels");
      [levels, rest] = [page.subarray(4, end), page.subarray(end)];
    } else {
      // The second version does not compress its levels.
      const room = Math.min(size, bytes.length);
      const start = countOf(second.repetition_levels_byte_length, room, "size of levels");
      const end =
        start + countOf(second.definition_levels_byte_length, room - start, "size of levels");
      [levels, rest] = [bytes.subarray(start, end), bytes.subarray(end)];
      if (second.is_compressed !== false) rest = this.unpack(rest, size - end);
    }
    if (!isOptional) return this.values(readerOf(rest), details.encoding, count);
    const isPresent = readRuns(readerOf(levels), 1, count);
    const present = isPresent.reduce((sum, level) => sum + level, 0);
    const values = this.values(readerOf(rest), details.encoding, present);
    let next = 0;
    return present === count
      ? values
      : Array.from(isPresent, (level) => (level === 0 ? null : values[next++]));
  }

  private values(reader: Reader, encoding: string, count: number): ArrayLike<unknown> {
    if (count === 0) return [];
    const { element, dictionary } = this;
    if (encoding === "PLAIN_DICTIONARY" || encoding === "RLE_DICTIONARY") {
      const width = countOf(reader.view.getUint8(reader.offset++), 32, "bit width");
      const indexes = width === 0 ? new Uint32Array(count) : readRuns(reader, width, count);
      const last = dictionary.length - 1;
      return Array.from(indexes, (index) => dictionary[countOf(index, last, "dictionary index")]);
    }
    const raw = this.rawValues(reader, encoding, count);
    if (Array.isArray(raw)) {
      for (const value of raw as unknown[]) {
        if (!(value instanceof Uint8Array) || value.length <= valueSizeMax) continue;
        throw new Error("a value is longer than 64 KiB");
      }
    }
    // The library also reads the memory after a page.
    const mayBePadded = encoding === "DELTA_BINARY_PACKED";
    if (!mayBePadded) countOf(reader.offset, reader.view.byteLength, "size of values");
    const { logical_type: logical, converted_type: converted } = element;
    if (logical?.type === "DECIMAL" || converted === "DECIMAL") {
      const scale = countOf(
        (logical?.type === "DECIMAL" ? logical.scale : element.scale) ?? 0,
        scaleMax,
        "scale",
      );
      return Array.from(raw as ArrayLike<Unscaled>, (value) => decimalText(value, scale));
    }
    const { codec } = this;
    const type = element.type!;
    return convert(raw, { pathInSchema: [], schemaPath: [], type, element, codec, parsers });
  }

  private rawValues(reader: Reader, encoding: string, count: number): DecodedArray {
    const { type_length } = this.element;
    const type = this.element.type!;
    switch (encoding) {
      case "PLAIN":
        return readPlain(reader, type, count, type_length);
      case "RLE":
        // Only booleans have this encoding. Their length comes first.
        reader.offset += 4;
        return Array.from(readRuns(reader, 1, count), Boolean);
      case "BYTE_STREAM_SPLIT":
        if (type === "FIXED_LEN_BYTE_ARRAY") {
          countOf(type_length, reader.view.byteLength / count, "size of values");
        }
        return byteStreamSplit(reader, count, type, type_length);
      case "DELTA_BINARY_PACKED": {
        const numbers = type === "INT32" ? new Int32Array(count) : new BigInt64Array(count);
        deltaBinaryUnpack(reader, count, numbers);
        return numbers;
      }
      case "DELTA_LENGTH_BYTE_ARRAY":
      case "DELTA_BYTE_ARRAY": {
        const hasPrefixes = encoding === "DELTA_BYTE_ARRAY";
        if (hasPrefixes) this.takePrefixes({ ...reader }, count);
        const strings = new Array<Uint8Array>(count);
        (hasPrefixes ? deltaByteArray : deltaLengthByteArray)(reader, count, strings);
        return strings;
      }
      default:
        throw new Error(`unknown encoding ${encoding}`);
    }
  }

  /** Each string repeats a prefix of the one before, so together they can be far larger than their page. */
  private takePrefixes(reader: Reader, count: number): void {
    const sumOfLengths = (): number => {
      const lengths = new Int32Array(count);
      deltaBinaryUnpack(reader, count, lengths);
      return lengths.reduce((sum, size) => sum + countOf(size, valueSizeMax, "size of values"), 0);
    };
    this.group.unpacked.take(sumOfLengths(), "size of values");
    countOf(sumOfLengths(), reader.view.byteLength, "size of values");
  }
}

type Unscaled = Uint8Array | bigint | number;

/** The widest decimals in use have 256 bits. */
const [decimalSizeMax, scaleMax] = [32, 77];

/** Exact, unlike the library, which converts to a double. A whole number has no point, whatever its scale. */
function decimalText(unscaled: Unscaled, scale: number): string | typeof opaque {
  if (typeof unscaled === "object" && unscaled.length > decimalSizeMax) return opaque;
  const value =
    typeof unscaled === "object"
      ? BigInt.asIntN(8 * unscaled.length, BigInt(`0x0${Buffer.from(unscaled).toString("hex")}`))
      : BigInt(unscaled);
  const unit = 10n ** BigInt(scale);
  if (value % unit === 0n) return String(value / unit);
  const [sign, size] = value < 0n ? ["-", -value] : ["", value];
  return `${sign}${size / unit}.${String(size % unit).padStart(scale, "0")}`;
}

/**
 * Decodes `count` numbers of `width` bits, 1 to 32. Each run repeats one number, or packs groups of eight. The last one
 * may be longer than needed.
 */
function readRuns(reader: Reader, width: number, count: number): Uint32Array {
  const numbers = new Uint32Array(count);
  const range = 2 ** width;
  const { view } = reader;
  for (let done = 0; done < count;) {
    const head = readVarInt(reader);
    let [bits, bitCount] = [0, 0];
    const next = (): number => {
      for (; bitCount < width; bitCount += 8)
        bits += view.getUint8(reader.offset++) * 2 ** bitCount;
      const number = bits % range;
      bits = (bits - number) / range;
      bitCount -= width;
      return number;
    };
    if ((head & 1) === 0) {
      const end = Math.min(count, done + (head >>> 1));
      numbers.fill(next(), done, end);
      done = end;
    } else {
      const end = Math.min(count, done + 8 * (head >>> 1));
      for (; done < end; done += 1) numbers[done] = next();
    }
  }
  return numbers;
}
