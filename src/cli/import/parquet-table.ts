/** Reads Parquet through hyparquet, one row group at a time. Files that other programs rewrote are accepted too. */
import {
  type AsyncBuffer,
  asyncBufferFromFile,
  parquetMetadataAsync,
  parquetRead,
  parquetSchema,
  type SchemaElement,
} from "hyparquet";
import { compressors } from "hyparquet-compressors";
import { CommandError } from "../command-error.ts";
import { columnKey, shown, type Table } from "./table.ts";

/** A group is decoded as a whole. The row limit is pyarrow's default size. */
const groupRowsMax = 1n << 20n;
const groupSizeMax = 1n << 29n;
/** A column takes memory for every row of a group, however few bytes it has in the file. An export has 15. */
const columnsMax = 64;
const pageRows = 8192;

/** The library's defaults return a Date, which has only milliseconds. */
const parsers = {
  timestampFromMilliseconds: (ms: bigint) => ms * 1_000_000n,
  timestampFromMicroseconds: (us: bigint) => us * 1000n,
  timestampFromNanoseconds: (ns: bigint) => ns,
};

/**
 * The library starts reads that it does not always await, so a rejected one would end the process. A range that cannot
 * be read is empty instead, and fails when it is decoded.
 */
async function openFile(path: string): Promise<AsyncBuffer> {
  const file = await asyncBufferFromFile(path);
  return {
    byteLength: file.byteLength,
    async slice(start, end = file.byteLength) {
      try {
        return end - start <= groupSizeMax ? await file.slice(start, end) : new ArrayBuffer(0);
      } catch {
        return new ArrayBuffer(0);
      }
    },
  };
}

function isTimeWithoutUnit({ name, type, converted_type, logical_type }: SchemaElement): boolean {
  const hasUnit = logical_type?.type === "TIMESTAMP" || converted_type?.startsWith("TIMESTAMP");
  return columnKey(name) === "timestamp" && type === "INT64" && !hasUnit;
}

export async function parquetTable(path: string): Promise<Table> {
  /** The library throws errors of any kind for bytes that it cannot decode. */
  async function decode<Result>(read: () => Promise<Result>): Promise<Result> {
    try {
      return await read();
    } catch (error) {
      throw new CommandError(
        `'${path}' is not a whole Parquet file (${shown((error as Error).message)}); copy or export it again.`,
      );
    }
  }
  const { file, metadata, elements } = await decode(async () => {
    const file = await openFile(path);
    const metadata = await parquetMetadataAsync(file, { parsers });
    const elements = parquetSchema(metadata).children.map(({ element }) => element);
    return { file, metadata, elements };
  });
  // The schema lists its root, and nested columns too.
  if (metadata.schema.length - 1 > columnsMax) {
    throw new CommandError(`'${path}' has more than 64 columns; remove those that you added.`);
  }
  const names = elements.map(({ name }) => name);
  const groups = metadata.row_groups;
  if (
    groups.some((group) => group.num_rows > groupRowsMax || group.total_byte_size > groupSizeMax)
  ) {
    throw new CommandError(
      `'${path}' has a row group of more than 1,048,576 rows or 512 MiB; rewrite it with smaller groups.`,
    );
  }

  async function readColumns(rowStart: number, count: number): Promise<unknown[][]> {
    const columns = names.map(() => new Array<unknown>(count));
    await parquetRead({
      ...{ file, metadata, compressors, parsers, rowStart, rowEnd: rowStart + count },
      onChunk({ columnName, columnData, rowStart: chunkStart }) {
        const column = columns[names.indexOf(columnName)] ?? [];
        const length = Math.min(columnData.length, rowStart + count - chunkStart);
        for (let at = 0; at < length; at += 1) column[chunkStart - rowStart + at] = columnData[at];
      },
    });
    // As text, it must have the length of nanoseconds. Seconds or milliseconds would become a day in 1970.
    return columns.map((column, at) =>
      isTimeWithoutUnit(elements[at]!) ? column.map(String) : column,
    );
  }

  return {
    path,
    unit: "row",
    async *pages() {
      let done = 0;
      for (const group of groups) {
        const count = Number(group.num_rows);
        const columns = await decode(() => readColumns(done, count));
        for (let first = 0; first < count; first += pageRows) {
          const rows = Array.from({ length: Math.min(pageRows, count - first) }, (_, index) => ({
            line: done + first + index + 1,
            names,
            cells: columns.map((column) => column[first + index]),
          }));
          yield { rows, share: (done + first + rows.length) / Number(metadata.num_rows) };
        }
        done += count;
      }
    },
  };
}
