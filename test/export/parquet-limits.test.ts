// @module-tag nightly
/** Parquet files of a few bytes that claim gigabytes are refused, and every ordinary encoding is still read. */
import { writeFileSync } from "node:fs";
import { brotliCompressSync, gzipSync } from "node:zlib";
import type { CompressionCodec } from "hyparquet";
import { ByteWriter, ParquetWriter, parquetWriteBuffer } from "hyparquet-writer";
import { writePageHeader } from "hyparquet-writer/src/datapage.js";
import { Compression, readParquet, WriterPropertiesBuilder, writeParquet } from "parquet-wasm";
import { afterAll, expect, test } from "vitest";
import { parquetTable } from "../../src/formats/tables/parquet-table.ts";
import { mainScript, shell } from "../support/processes/server.ts";
import { closeAll, newPath } from "./ledgers.ts";

afterAll(closeAll);

function saved(bytes: Uint8Array): string {
  const path = newPath("parquet");
  writeFileSync(path, bytes);
  return path;
}

async function cellsOf(bytes: Uint8Array, decodeMs?: number): Promise<unknown[]> {
  const cells: unknown[] = [];
  for await (const { rows } of (await parquetTable(saved(bytes), { decodeMs })).pages()) {
    cells.push(...rows.map((row) => row.cells));
  }
  return cells;
}

type PageHeader = Parameters<typeof writePageHeader>[1];
type Encoding = NonNullable<PageHeader["data_page_header"]>["encoding"];
type Bytes = readonly number[] | Uint8Array;

function page(body: Bytes, header: Partial<PageHeader>): number[] {
  const writer = new ByteWriter();
  const sizes = { compressed_page_size: body.length, uncompressed_page_size: body.length };
  writePageHeader(writer, { type: "DATA_PAGE", ...sizes, ...header });
  return [...writer.getBytes(), ...body];
}

function data(body: Bytes, num_values = 1, encoding: Encoding = "PLAIN", more = {}): number[] {
  const levels = { definition_level_encoding: "RLE", repetition_level_encoding: "RLE" } as const;
  return page(body, { data_page_header: { num_values, encoding, ...levels }, ...more });
}

function dictionary(body: Bytes, num_values = 1): number[] {
  const dictionary_page_header = { num_values, encoding: "PLAIN" } as const;
  return page(body, { type: "DICTIONARY_PAGE", dictionary_page_header });
}

/** One row group. Each of its columns holds strings, and consists of these pages. */
function fileOf(pages: Bytes, codec: CompressionCodec = "UNCOMPRESSED", rows = 1, columns = 1) {
  const file = new ByteWriter();
  const names = Array.from({ length: columns }, (_, at) => `c${at}`);
  const type = "BYTE_ARRAY" as const;
  const leaves = names.map((name) => ({ name, type, repetition_type: "REQUIRED" as const }));
  const schema = [{ name: "root", num_children: columns }, ...leaves];
  const writer = new ParquetWriter({ writer: file, schema });
  const [start, size, num_rows] = [BigInt(file.offset), BigInt(pages.length), BigInt(rows)];
  file.appendBytes(Uint8Array.from(pages));
  const chunks = names.map((name) => ({
    file_offset: start,
    meta_data: {
      ...{ type, codec, encodings: [], path_in_schema: [name], num_values: num_rows },
      ...{ total_uncompressed_size: size, total_compressed_size: size, data_page_offset: start },
    },
  }));
  writer.row_groups.push({ columns: chunks, num_rows, total_byte_size: size });
  writer.num_rows = num_rows;
  writer.finish();
  return file.getBytes();
}

function varint(value: number): number[] {
  return value < 128 ? [value] : [128 + (value % 128), ...varint(Math.floor(value / 128))];
}

const seven = [1, 0, 0, 0, 0x37];
const huge = 2 ** 30 - 1;
const sized = (size: number, body: Bytes = seven): number[] =>
  data(body, 1, "PLAIN", { uncompressed_page_size: size });
/** Delta encoding of up to 2^20 equal numbers. */
const equalNumbers = (value: number): number[] => [
  ...varint(2 ** 20),
  1,
  0,
  ...varint(2 * value),
  0,
  0,
];
/** 2 GiB of zeros: blocks that each repeat one byte. */
const zstdZeros = [
  ...[0x28, 0xb5, 0x2f, 0xfd, 0, 0x38],
  ...Array.from({ length: 2 ** 14 }, () => [2, 0, 0x10, 0]).flat(),
];
/** 1 GiB of zeros. */
const gzipZeros = () => Buffer.concat(Array(1024).fill(gzipSync(Buffer.alloc(2 ** 20))));
function footerOf(bytes: Bytes): Buffer {
  const trailer = Buffer.from("sizePAR1");
  trailer.writeUInt32LE(bytes.length);
  return Buffer.concat([Buffer.from("PAR1"), Uint8Array.from(bytes), trailer]);
}
/** A list of empty structs that are really there, at one byte each. */
const emptyStructs = (count: number): Buffer =>
  Buffer.concat([Buffer.from([0x19, 0xfc, ...varint(count)]), Buffer.alloc(count + 1)]);
/** A list of 30 million strings. */
const longList = [0x19, 0xf8, ...varint(30_000_000), 0];
const tooLarge = "rewrite it with smaller groups";

/** The limit is 512 MiB, of which Node.js counts as 48. The room that it reserves for code is not counted. */
function dataLimitKiB(): number {
  const status = shell(`'${process.execPath}' -p 'fs.readFileSync("/proc/self/status", "utf8")'`);
  return (512 - 48) * 1024 + Number(/VmData:\s*(\d+)/.exec(status.stdout)![1]);
}

const dataKiB = dataLimitKiB();

test.each<[string, () => Uint8Array, string]>([
  ["a page size", () => fileOf(sized(huge), "SNAPPY"), tooLarge],
  ["a number of values", () => fileOf(data([0], huge, "RLE_DICTIONARY")), "impossible number of"],
  ["a dictionary", () => fileOf(dictionary(seven, 30_000_000)), "impossible number of values"],
  [
    "a run",
    () => fileOf([...dictionary(seven), ...data([1, ...varint(2 * huge), 1], 1, "RLE_DICTIONARY")]),
    "impossible dictionary index",
  ],
  [
    "many large pages",
    () =>
      fileOf(
        [...dictionary(seven), ...data([0], 2 ** 20, "RLE_DICTIONARY")],
        undefined,
        2 ** 20,
        64,
      ),
    tooLarge,
  ],
  [
    "prefixes",
    () => {
      const body = [...equalNumbers(60_000), ...equalNumbers(0)];
      return fileOf(data(body, 2 ** 15, "DELTA_BYTE_ARRAY"), undefined, 2 ** 15);
    },
    tooLarge,
  ],
  ["zstd", () => fileOf(sized(5, zstdZeros), "ZSTD"), "invalid zstd data|unexpected EOF"],
  ["gzip", () => fileOf(sized(5, gzipZeros()), "GZIP"), "larger than 5 bytes"],
  ["a list in a page header", () => fileOf(longList), "impossible length"],
  ["a list in the footer", () => footerOf(longList), "impossible length"],
  ["structs in a page header", () => fileOf(emptyStructs(2 ** 23)), "values in a header"],
  ["structs in the footer", () => footerOf(emptyStructs(2 ** 24)), "values in a header"],
])("refuses %s within 512 MiB and 10 s of processor time", (_, bytes, message) => {
  const path = saved(bytes());
  const command = `'${process.execPath}' '${mainScript}' import --dry-run '${path}' '${path}'`;
  const { status, stderr } = shell(`ulimit -d ${dataKiB} && ulimit -t 10 && exec ${command}`);
  expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringMatching(message) });
});

test("a page must have the values and bytes that it claims", async () => {
  expect(await cellsOf(fileOf(data(seven)))).toEqual([["7"]]);
  const long = [1, 0, 1, 0, ...new Uint8Array(65_537)];
  for (const [bytes, message] of [
    [fileOf(data(seven), undefined, 2), "too few values"],
    [fileOf(data(seven), undefined, -1), "impossible number of rows"],
    [fileOf(data(seven, 1, "PLAIN", { compressed_page_size: -9 })), "impossible page size"],
    [fileOf([...data([2, 0, 0, 0, 0x37]), 0x37]), "impossible size of values"],
    [fileOf(data(long)), "longer than 64 KiB"],
    [fileOf(sized(5, brotliCompressSync("7".repeat(99))), "BROTLI"), "larger than 5 bytes"],
  ] as const) {
    await expect(cellsOf(bytes)).rejects.toThrow(message);
  }
});

test("a decoder that never ends is interrupted", async () => {
  // A Snappy literal whose length leads back to itself.
  const endless = [5, 0xfc, 0xfa, 0xff, 0xff, 0xff, 0];
  await expect(cellsOf(fileOf(sized(5, endless), "SNAPPY"), 300)).rejects.toThrow("does not end");
});

test("every encoding and codec gives the same cells, with and without nulls", async () => {
  const column = <Value>(of: (at: number) => Value, nullable: boolean): (Value | null)[] =>
    Array.from({ length: 700 }, (_, at) => (nullable && at % 7 === 3 ? null : of(at)));
  const columnData = [false, true].flatMap((nullable) =>
    (
      [
        ["STRING", "PLAIN", String],
        ["STRING", "RLE_DICTIONARY", (at: number) => String(at < 300 ? at : 5)],
        ["STRING", "DELTA_LENGTH_BYTE_ARRAY", String],
        ["STRING", "DELTA_BYTE_ARRAY", String],
        ["INT64", "DELTA_BINARY_PACKED", (at: number) => BigInt(at) ** 6n],
        ["INT32", "BYTE_STREAM_SPLIT", Number],
        ["BOOLEAN", "RLE", (at: number) => at % 3 === 0],
      ] as const
    ).map(([type, encoding, of]) => {
      const data = column<unknown>(of, nullable);
      return { name: `${encoding} ${nullable}`, type, encoding, nullable, data };
    }),
  );
  const expected = columnData[0]!.data.map((_, at) => columnData.map(({ data }) => data[at]));
  // This writer makes pages of the second version, and Arrow those of the first.
  const bytes = new Uint8Array(parquetWriteBuffer({ columnData, pageSize: 1000 }));
  expect(await cellsOf(bytes)).toEqual(expected);
  for (const codec of ["UNCOMPRESSED", "SNAPPY", "GZIP", "BROTLI", "ZSTD", "LZ4_RAW"] as const) {
    const settings = new WriterPropertiesBuilder().setCompression(Compression[codec]).build();
    expect(await cellsOf(writeParquet(readParquet(bytes), settings)), codec).toEqual(expected);
  }
});
