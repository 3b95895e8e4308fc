/**
 * Parquet, through hyparquet-writer. Rows collect in columns until a row group is full, so memory is bounded by one
 * group, plus a few KiB per group for the footer.
 *
 * 128-bit integers are decimal strings: 2^128 − 1 has 39 digits, and most readers stop at DECIMAL(38). Timestamps are
 * not marked as UTC, because DuckDB rounds those that are to microseconds.
 */
import { ByteWriter, type ColumnSource, ParquetWriter, type SchemaElement } from "hyparquet-writer";
import { type Column, decimal } from "./columns.ts";
import type { Encoder } from "./formats.ts";
import { summaryColumn } from "./summary.ts";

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

type Value = bigint | number | string;

export function parquetEncoder<Row>(columns: readonly Column<Row>[]): Encoder<Row> {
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
  let values: Value[][] = all.map(() => []);

  function writeGroup(): void {
    const rowGroupSize = values[0]!.length;
    if (rowGroupSize === 0) return;
    const columnData = all.map(({ name, kind }, at) => sourceOf(name, kind, values[at]!));
    writer.write({ columnData, rowGroupSize });
    values = all.map(() => []);
  }
  function take(): Uint8Array {
    const written = bytes.getBytes();
    bytes.index = 0;
    return written;
  }
  return {
    encode(rows, summary) {
      for (const [at, column] of columns.entries()) {
        const target = values[at]!;
        if (column.kind === "wide") for (const row of rows) target.push(decimal(column.get(row)));
        else for (const row of rows) target.push(column.get(row));
      }
      const summaries = values.at(-1)!;
      for (let left = rows.length; left > 0; left -= 1) summaries.push(left === 1 ? summary : "");
      if (summaries.length >= groupRowsMin) writeGroup();
      return take();
    },
    finish() {
      writeGroup();
      writer.finish();
      return take();
    },
  };
}

function sourceOf(name: string, kind: keyof typeof types, data: Value[]): ColumnSource {
  // Readers skip groups by time. Bounds of decimal strings would be of no use.
  if (kind === "time") return { name, data, encoding: "PLAIN" };
  if (kind === "wide" && isMostlyDistinct(data)) {
    return { name, data: asciiBytes(data as string[]), encoding: "PLAIN", statistics: false };
  }
  return { name, data, statistics: false };
}

function isMostlyDistinct(data: readonly Value[]): boolean {
  const sample = data.filter((_, at) => at % 64 === 0);
  return new Set(sample).size > sample.length / 4;
}

/** The library would call a TextEncoder for each string, which takes longer than all other work on a row. */
function asciiBytes(texts: readonly string[]): Uint8Array[] {
  const { buffer, byteOffset } = Buffer.from(texts.join(""), "latin1");
  let end = byteOffset;
  return texts.map(({ length }) => {
    end += length;
    return new Uint8Array(buffer, end - length, length);
  });
}
