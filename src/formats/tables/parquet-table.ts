/**
 * Reads Parquet: the footer, then one row group at a time. Files that other programs rewrote are accepted too. Nothing
 * in a file is trusted (parquet-limits.ts).
 */

import { open } from "node:fs/promises";
import {
  type FileMetaData,
  parquetMetadata,
  parquetSchema,
  type RowGroup,
  type SchemaElement,
} from "hyparquet";
import { UserError } from "../../core/user-error.ts";
import { formatTimestamp } from "../timestamps.ts";
import { ColumnReader, opaque, parsers } from "./parquet-column.ts";
import {
  Budget,
  checkStruct,
  countOf,
  footerSizeMax,
  footerValuesMax,
  GroupTooLarge,
  groupRowsMax,
  readerOf,
  valuesMax,
  withinTime,
} from "./parquet-limits.ts";
import { summaryColumn } from "./summary.ts";
import { columnKey, shown, type Table } from "./table.ts";

/** An export has 15. */
const columnsMax = 64;
const pageRows = 8192;
/** The footer's length and `PAR1`. Bytes. */
const trailerSize = 8;

/** @param start - Negative: from the end of the file. */
async function readRange(path: string, start: number, length: number): Promise<Buffer> {
  const file = await open(path);
  try {
    const { size } = await file.stat();
    const position = countOf(start < 0 ? size + start : start, size - length, "position");
    const bytes = Buffer.alloc(length);
    const { bytesRead } = await file.read(bytes, 0, length, position);
    if (bytesRead < length) throw new Error("it became shorter");
    return bytes;
  } finally {
    await file.close();
  }
}

async function readFooter(path: string, decodeMs: number): Promise<FileMetaData> {
  const trailer = await readRange(path, -trailerSize, trailerSize);
  if (trailer.toString("latin1", 4) !== "PAR1") throw new Error("its end is missing");
  const size = countOf(trailer.readUInt32LE(0), footerSizeMax, "footer size") + trailerSize;
  const footer = await readRange(path, -size, size);
  checkStruct(readerOf(footer), footerValuesMax);
  return withinTime(decodeMs, size, () => parquetMetadata(footer, { parsers, geoparquet: false }));
}

/** Turns a time that is no definite moment into text, for the reader of times to judge. */
function timeCell(
  { type, converted_type, logical_type }: SchemaElement,
  value: unknown,
  keepLocal: boolean,
): unknown {
  if (typeof value !== "bigint") return value;
  if (logical_type?.type === "TIMESTAMP") {
    return keepLocal && !logical_type.isAdjustedToUTC && value >= 0n
      ? formatTimestamp(value).slice(0, -1)
      : value;
  }
  // A plain integer may be seconds or milliseconds.
  return type === "INT96" || converted_type?.startsWith("TIMESTAMP") ? value : String(value);
}

function isFloat({ type, logical_type }: SchemaElement): boolean {
  return type === "FLOAT" || type === "DOUBLE" || logical_type?.type === "FLOAT16";
}

function rowCount({ num_rows }: RowGroup): number {
  const rows = countOf(num_rows, Number.MAX_SAFE_INTEGER, "number of rows");
  if (rows > groupRowsMax) throw new GroupTooLarge();
  return rows;
}

/** Resolves with a function for each column, which returns the value of the next row. */
async function openGroup(
  path: string,
  elements: readonly SchemaElement[],
  rowGroup: RowGroup,
  decodeMs: number,
  keepLocal: boolean,
): Promise<(() => unknown)[]> {
  const pageValuesMax = Math.min(groupRowsMax, valuesMax / elements.length);
  const group = { rows: rowCount(rowGroup), pageValuesMax, unpacked: new Budget(), decodeMs };
  const stored = new Budget();
  const columns: (() => unknown)[] = [];
  for (const element of elements) {
    if (element.num_children || element.repetition_type === "REPEATED") {
      columns.push(() => opaque);
      continue;
    }
    const chunk = rowGroup.columns.find(
      ({ meta_data }) => meta_data?.path_in_schema[0] === element.name,
    )?.meta_data;
    if (chunk === undefined) throw new Error("a row group lacks a column");
    const start = chunk.dictionary_page_offset || chunk.data_page_offset;
    const bytes = await readRange(
      path,
      countOf(start, Number.MAX_SAFE_INTEGER, "position"),
      stored.take(chunk.total_compressed_size, "column size"),
    );
    const reader = new ColumnReader(bytes, chunk.codec, element, group);
    const isTime = columnKey(element.name) === "timestamp";
    columns.push(isTime ? () => timeCell(element, reader.next(), keepLocal) : () => reader.next());
  }
  return columns;
}

/**
 * @param options.decodeMs - The time limit for a small page. A valid one takes milliseconds.
 * @param options.hasZone - Times that are not marked as UTC are local ones. Otherwise they count as UTC.
 */
export async function parquetTable(
  path: string,
  { decodeMs = 10_000, hasZone = false } = {},
): Promise<Table> {
  /** The libraries throw errors of any kind for bytes that they cannot decode. */
  async function decode<Result>(read: () => Result | Promise<Result>): Promise<Result> {
    try {
      return await read();
    } catch (error) {
      throw new UserError(
        error instanceof GroupTooLarge
          ? `'${path}' has a row group of more than 1,048,576 rows, 16 million values or 512 MiB; rewrite it with smaller groups.`
          : `'${path}' is not a whole Parquet file (${shown((error as Error).message)}); copy or export it again.`,
      );
    }
  }
  const metadata = await decode(() => readFooter(path, decodeMs));
  // The schema lists its root, and nested columns too.
  if (metadata.schema.length - 1 > columnsMax) {
    throw new UserError(`'${path}' has more than 64 columns; remove those that you added.`);
  }
  const { elements, total } = await decode(() => {
    const elements = parquetSchema(metadata).children.map(({ element }) => element);
    if (elements.some(({ name }) => typeof name !== "string")) {
      throw new Error("a column has no name");
    }
    return { elements, total: metadata.row_groups.reduce((sum, one) => sum + rowCount(one), 0) };
  });
  const names = elements.map(({ name }) => name);
  // An export has UTC without the mark.
  const keepLocal = hasZone && !names.includes(summaryColumn);

  return {
    path,
    unit: "row",
    inexact: elements.filter(isFloat).map(({ name }) => name),
    async *pages() {
      let done = 0;
      for (const group of metadata.row_groups) {
        const end = done + rowCount(group);
        if (done === end) continue;
        const columns = await decode(() => openGroup(path, elements, group, decodeMs, keepLocal));
        while (done < end) {
          const rows = await decode(() =>
            Array.from({ length: Math.min(pageRows, end - done) }, (_, index) => ({
              line: done + index + 1,
              names,
              cells: columns.map((next) => next()),
            })),
          );
          done += rows.length;
          yield { rows, share: done / total };
        }
      }
    },
  };
}
