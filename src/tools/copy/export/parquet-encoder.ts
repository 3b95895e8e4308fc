/**
 * Parquet, with the page headers and footer of hyparquet-writer. The values are laid out here, in the PLAIN encoding:
 * the library wants an object per value, which triples the time. Each page of rows becomes one data page per column at
 * once, while the server reads the next. Memory is bounded by one compressed row group, plus a few KiB per group for
 * the footer.
 *
 * 128-bit integers are decimal strings: 2^128 − 1 has 39 digits, and most readers stop at DECIMAL(38). Timestamps are
 * not marked as UTC, because DuckDB rounds those that are to microseconds. Spark reads no nanoseconds, so on
 * request they are split into microseconds, which are marked, and a column with the rest.
 */
import { ByteWriter, ParquetWriter, type SchemaElement } from "hyparquet-writer";
import { writePageHeader } from "hyparquet-writer/src/datapage.js";
// Columns of digits give millions of short literals, for each of which the writer's own compressor allocates.
import { compress } from "snappyjs";
import { assert } from "../../../core/assert.ts";
import { putAscii } from "../../../formats/digits.ts";
import { summaryColumn } from "../../../formats/tables/summary.ts";
import { type Column, cellSizeMax, extraNsColumn, type PutCell } from "../columns.ts";
import { type Page, recordWords, timestampOf } from "../history/page.ts";
import type { Encoder } from "./formats.ts";

/** A group ends with the page that reaches this many rows. */
const groupRowsMin = 32_768;

const types = {
  wide: { type: "BYTE_ARRAY", converted_type: "UTF8" },
  text: { type: "BYTE_ARRAY", converted_type: "UTF8" },
  u64: { type: "INT64", converted_type: "UINT_64" },
  u32: { type: "INT32", converted_type: "UINT_32" },
  time: {
    type: "INT64",
    logical_type: { type: "TIMESTAMP", isAdjustedToUTC: false, unit: "NANOS" },
  },
} as const;

const microseconds = {
  type: "INT64",
  converted_type: "TIMESTAMP_MICROS",
  logical_type: { type: "TIMESTAMP", isAdjustedToUTC: true, unit: "MICROS" },
} as const;

/** For a column of times, the column of their last three digits. */
function extraNsOf(column: Column): Column[] {
  if (column.kind !== "time") return [];
  const get = (words: Uint32Array, at: number): number =>
    (words[at + column.word + 1]! * (2 ** 32 % 1000) + words[at + column.word]!) % 1000;
  return [{ name: extraNsColumn, kind: "u32", get }];
}

/** The data pages of one column in the current row group. */
class Chunk {
  private readonly pages = new ByteWriter();
  private uncompressedSize = 0;

  constructor(readonly column: Column) {}

  addPage(plain: Uint8Array, rows: number): void {
    const { pages } = this;
    const start = pages.index;
    const compressed = compress(plain);
    writePageHeader(pages, {
      type: "DATA_PAGE",
      uncompressed_page_size: plain.length,
      compressed_page_size: compressed.length,
      // Required columns have no levels.
      data_page_header: {
        num_values: rows,
        encoding: "PLAIN",
        definition_level_encoding: "RLE",
        repetition_level_encoding: "RLE",
      },
    });
    this.uncompressedSize += pages.index - start + plain.length;
    pages.appendBytes(compressed);
  }

  /** Empties the chunk, and returns its entry for the footer. */
  moveTo(file: ByteWriter, rows: bigint, times: { min_value: bigint; max_value: bigint }) {
    const { column, pages } = this;
    const start = BigInt(file.offset);
    const meta_data = {
      type: types[column.kind].type,
      encodings: ["PLAIN" as const],
      path_in_schema: [column.name],
      codec: "SNAPPY" as const,
      num_values: rows,
      total_uncompressed_size: BigInt(this.uncompressedSize),
      total_compressed_size: BigInt(pages.index),
      data_page_offset: start,
      // Readers skip groups by time.
      ...(column.kind === "time" ? { statistics: times } : {}),
    };
    file.appendBytes(pages.getBytes());
    pages.index = 0;
    this.uncompressedSize = 0;
    return { file_offset: start, meta_data };
  }
}

export function parquetEncoder(columns: readonly Column[], inMicroseconds = false): Encoder {
  const unitNs = inMicroseconds ? 1000n : 1n;
  const extra = inMicroseconds ? columns.flatMap(extraNsOf) : [];
  let summary = "";
  const summaries: Column = {
    name: summaryColumn,
    kind: "text",
    get: (words, at) => (at + recordWords === words.length ? summary : ""),
  };
  const chunks = [...columns, ...extra, summaries].map((column) => new Chunk(column));
  const schema: SchemaElement[] = [
    { name: "root", num_children: chunks.length },
    ...chunks.map(({ column: { name, kind } }) => ({
      name,
      repetition_type: "REQUIRED" as const,
      ...(kind === "time" && inMicroseconds ? microseconds : types[kind]),
    })),
  ];
  const file = new ByteWriter();
  const writer = new ParquetWriter({ writer: file, schema });
  let plain = new Uint8Array(0);
  let rows = 0;
  const times = { min_value: 0n, max_value: 0n };

  function endGroup(): void {
    const num_rows = BigInt(rows);
    const entries = chunks.map((chunk) => chunk.moveTo(file, num_rows, { ...times }));
    const total_byte_size = entries.reduce(
      (sum, { meta_data }) => sum + meta_data.total_uncompressed_size,
      0n,
    );
    writer.row_groups.push({ columns: entries, num_rows, total_byte_size });
    writer.num_rows += num_rows;
    rows = 0;
  }
  function take(): Uint8Array {
    const written = file.getBytes();
    file.index = 0;
    return written;
  }
  return {
    encode(page, lastSummary) {
      if (page.length === 0) return take();
      summary = lastSummary;
      const sizeMax = page.length * (4 + cellSizeMax);
      if (plain.length < sizeMax) plain = new Uint8Array(sizeMax);
      for (const chunk of chunks) {
        chunk.addPage(plain.subarray(0, putPlain(plain, chunk.column, page, unitNs)), page.length);
      }
      if (rows === 0) times.min_value = timestampOf(page, 0) / unitNs;
      times.max_value = timestampOf(page, page.length - 1) / unitNs;
      rows += page.length;
      if (rows >= groupRowsMin) endGroup();
      return take();
    },
    finish() {
      if (rows > 0) endGroup();
      writer.finish();
      return take();
    },
  };
}

/** Writes a column's values and returns their size. Integers are little-endian, and strings follow their length. */
function putPlain(out: Uint8Array, column: Column, { words, wide }: Page, unitNs: bigint): number {
  const view = new DataView(out.buffer);
  let to = 0;
  if (column.kind === "wide" || column.kind === "text") {
    const put: PutCell =
      column.kind === "wide"
        ? column.put
        : (_, start, __, at) => putAscii(out, start, column.get(words, at));
    for (let at = 0; at < words.length; at += recordWords) {
      const end = put(out, to + 4, words, at);
      view.setUint32(to, end - to - 4, true);
      to = end;
    }
  } else if (column.kind === "u32") {
    for (let at = 0; at < words.length; at += recordWords, to += 4) {
      view.setUint32(to, column.get(words, at), true);
    }
  } else if (column.kind === "time" && unitNs > 1n) {
    for (let at = column.word; at < words.length; at += recordWords, to += 8) {
      view.setBigUint64(to, wide[at / 2]! / unitNs, true);
    }
  } else {
    for (let at = column.word; at < words.length; at += recordWords, to += 8) {
      view.setUint32(to, words[at]!, true);
      view.setUint32(to + 4, words[at + 1]!, true);
    }
  }
  assert(to <= out.length, "the column fits");
  return to;
}
