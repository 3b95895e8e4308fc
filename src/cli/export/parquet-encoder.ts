/**
 * Parquet, with the compression, page headers and footer of hyparquet-writer. The values are laid out here, in the PLAIN
 * encoding with one page per column and row group: the library wants an object per value, which triples the time.
 * Memory is bounded by one row group, plus a few KiB per group for the footer.
 *
 * 128-bit integers are decimal strings: 2^128 − 1 has 39 digits, and most readers stop at DECIMAL(38). Timestamps are
 * not marked as UTC, because DuckDB rounds those that are to microseconds.
 */
import { ByteWriter, ParquetWriter, type SchemaElement } from "hyparquet-writer";
import { writePageHeader } from "hyparquet-writer/src/datapage.js";
import { snappyCompress } from "hyparquet-writer/src/snappy.js";
import { assert } from "../../core/assert.ts";
import { type Column, cellSizeMax, type PutCell } from "./columns.ts";
import { putAscii } from "./digits.ts";
import type { Encoder } from "./formats.ts";
import { newPage, type Page, partOf, recordSize, recordWords, timestampOf } from "./page.ts";
import { summaryColumn } from "./summary.ts";

const groupRowsMax = 32_768;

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

type Chunk = ParquetWriter["row_groups"][number]["columns"][number];

export function parquetEncoder(columns: readonly Column[]): Encoder {
  const all = [...columns, { name: summaryColumn, kind: "text" } as const];
  const schema: SchemaElement[] = [
    { name: "root", num_children: all.length },
    ...all.map(({ name, kind }) => ({
      name,
      repetition_type: "REQUIRED" as const,
      ...types[kind],
    })),
  ];
  const bytes = new ByteWriter();
  const writer = new ParquetWriter({ writer: bytes, schema });
  const group = newPage(groupRowsMax);
  const plain = new Uint8Array(groupRowsMax * (4 + cellSizeMax));
  let rows = 0;

  function writeGroup(summary: string): void {
    const page = partOf(group, 0, rows);
    const lastAt = (rows - 1) * recordWords;
    const summaries: Column = {
      name: summaryColumn,
      kind: "text",
      get: (_, at) => (at === lastAt ? summary : ""),
    };
    const chunks = [...columns, summaries].map((column) =>
      writeChunk(bytes, column, page, plain.subarray(0, putPlain(plain, column, page))),
    );
    writer.row_groups.push({
      columns: chunks,
      num_rows: BigInt(rows),
      total_byte_size: chunks.reduce(
        (sum, chunk) => sum + chunk.meta_data!.total_uncompressed_size,
        0n,
      ),
    });
    writer.num_rows += BigInt(rows);
    rows = 0;
  }
  function take(): Uint8Array {
    const written = bytes.getBytes();
    bytes.index = 0;
    return written;
  }
  return {
    encode(page, summary) {
      for (let first = 0; first < page.length; ) {
        if (rows === groupRowsMax) writeGroup("");
        const end = Math.min(page.length, first + groupRowsMax - rows);
        group.bytes.set(partOf(page, first, end).bytes, rows * recordSize);
        rows += end - first;
        first = end;
      }
      if (summary !== "" && rows > 0) writeGroup(summary);
      return take();
    },
    finish() {
      assert(rows === 0, "the last rows came with the summary");
      writer.finish();
      return take();
    },
  };
}

/** Writes a column's values and returns their size. Integers are little-endian, and strings follow their length. */
function putPlain(out: Uint8Array, column: Column, { words }: Page): number {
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
  } else {
    for (let at = column.word; at < words.length; at += recordWords, to += 8) {
      view.setUint32(to, words[at]!, true);
      view.setUint32(to + 4, words[at + 1]!, true);
    }
  }
  assert(to <= out.length, "the column fits");
  return to;
}

function writeChunk(bytes: ByteWriter, column: Column, page: Page, plain: Uint8Array): Chunk {
  const start = bytes.offset;
  const compressed = snappyCompress(plain);
  writePageHeader(bytes, {
    type: "DATA_PAGE",
    uncompressed_page_size: plain.length,
    compressed_page_size: compressed.length,
    // Required columns have no levels.
    data_page_header: {
      num_values: page.length,
      encoding: "PLAIN",
      definition_level_encoding: "RLE",
      repetition_level_encoding: "RLE",
    },
  });
  const headerSize = bytes.offset - start;
  bytes.appendBytes(compressed);
  // Readers skip groups by time. Timestamps ascend.
  const statistics = {
    min_value: timestampOf(page, 0),
    max_value: timestampOf(page, page.length - 1),
  };
  return {
    file_offset: BigInt(start),
    meta_data: {
      type: types[column.kind].type,
      encodings: ["PLAIN"],
      path_in_schema: [column.name],
      codec: "SNAPPY",
      num_values: BigInt(page.length),
      total_uncompressed_size: BigInt(headerSize + plain.length),
      total_compressed_size: BigInt(headerSize + compressed.length),
      data_page_offset: BigInt(start),
      ...(column.kind === "time" ? { statistics } : {}),
    },
  };
}
