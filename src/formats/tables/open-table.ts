/** Opens an input file. Its first bytes decide the format; its name does not matter. */
import { closeSync, createReadStream, openSync, readSync, statSync } from "node:fs";
// This import adds the East Asian encodings to `textDecoder`.
import "@exodus/bytes/encoding.js";
import { UserError } from "../../core/user-error.ts";
import { type EncodingOption, textDecoder } from "../decode-text.ts";
import type { Table } from "./table.ts";
import { type CsvLayout, csvTable, jsonlTable, type TextFile } from "./text-tables.ts";

/** Bytes. */
const headSize = 64 * 1024;

/** An archive is a zip or gzip file, or a workbook. The result is undefined for what may be text. */
export function binaryFormatOf(head: Buffer): "parquet" | "archive" | undefined {
  const magic = head.toString("latin1", 0, 4);
  if (magic === "PAR1") return "parquet";
  const archives = ["PK\x03\x04", "\x1f\x8b", "\xd0\xcf\x11\xe0"];
  return archives.some((start) => magic.startsWith(start)) ? "archive" : undefined;
}

/**
 * @param hasZone - The user has named the zone of local times.
 * @throws {UserError}
 */
export async function openTable(
  path: string,
  encoding: EncodingOption,
  hasZone = false,
  layoutOf?: (file: TextFile) => CsvLayout,
  lineSizeMax?: number,
): Promise<Table> {
  const { head, size } = readHead(path);
  const format = binaryFormatOf(head);
  if (format === "parquet")
    return (await import("./parquet-table.ts")).parquetTable(path, { hasZone });
  if (format === "archive") {
    throw new UserError(
      `'${path}' is an archive or a workbook; unpack it, or save it as CSV, JSON Lines or Parquet.`,
    );
  }
  const file = { ...openText(path, encoding, { head, size }), lineSizeMax };
  // JSON Lines without rows is an empty file.
  return /^\s*($|\{|\[\s*[{\]])/.test(file.head)
    ? jsonlTable(file)
    : csvTable(file, layoutOf?.(file));
}

/** @throws {UserError} */
export function openText(
  path: string,
  encoding: EncodingOption,
  { head, size } = readHead(path),
): TextFile {
  const decoder = () => textDecoder(`'${path}'`, head, encoding);
  return {
    path,
    head: decoder()(head, false),
    async *chunks() {
      const decode = decoder();
      const stream = createReadStream(path);
      let done = 0;
      try {
        for await (const bytes of stream as AsyncIterable<Buffer>) {
          done += bytes.length;
          yield { text: decode(bytes, false), share: done / size };
        }
      } catch (error) {
        throw readError(path, error);
      } finally {
        // A reader that stops early only starts the closing. On Windows, an open file cannot be replaced.
        if (!stream.closed) await new Promise<void>((resolve) => stream.once("close", resolve));
      }
      yield { text: decode(undefined, true), share: 1 };
    },
  };
}

/** @throws {UserError} */
export function readHead(path: string): { head: Buffer; size: number } {
  try {
    // Checked before opening, which would wait for a pipe's writer.
    const stats = statSync(path);
    if (!stats.isFile()) {
      throw new UserError(`'${path}' is a folder or a pipe; give a file, which is read twice.`);
    }
    const fd = openSync(path, "r");
    try {
      const head = Buffer.alloc(headSize);
      return { head: head.subarray(0, readSync(fd, head, 0, headSize, 0)), size: stats.size };
    } finally {
      closeSync(fd);
    }
  } catch (error) {
    throw readError(path, error);
  }
}

function readError(path: string, error: unknown): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code === undefined) return error;
  return new UserError(`'${path}' cannot be read (${code}); check its name and permissions.`);
}
