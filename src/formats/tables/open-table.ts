/** Opens an input file. Its first bytes decide the format and the text encoding; its name does not matter. */
import { closeSync, createReadStream, openSync, readSync, statSync } from "node:fs";
import { UserError } from "../../core/user-error.ts";
import type { Table } from "./table.ts";
import { type CsvLayout, csvTable, jsonlTable, type TextFile } from "./text-tables.ts";

/** Bytes. */
const headSize = 64 * 1024;

/**
 * @param hasZone - The user has named the zone of local times.
 * @param otherEncoding - For text whose first bytes show none.
 * @throws {UserError}
 */
export async function openTable(
  path: string,
  hasZone = false,
  layoutOf?: (file: TextFile) => CsvLayout,
  otherEncoding = "utf-8",
  lineSizeMax?: number,
): Promise<Table> {
  const { head, size } = readHead(path);
  const magic = head.toString("latin1", 0, 4);
  if (magic === "PAR1") return (await import("./parquet-table.ts")).parquetTable(path, { hasZone });
  if (["PK\x03\x04", "\x1f\x8b", "\xd0\xcf\x11\xe0"].some((start) => magic.startsWith(start))) {
    throw new UserError(
      `'${path}' is an archive or a workbook; unpack it, or save it as CSV, JSON Lines or Parquet.`,
    );
  }
  const file = { ...openText(path, { head, size }, otherEncoding), lineSizeMax };
  // JSON Lines without rows is an empty file.
  return /^\s*($|\{|\[\s*[{\]])/.test(file.head)
    ? jsonlTable(file)
    : csvTable(file, layoutOf?.(file));
}

/** @throws {UserError} */
export function openText(
  path: string,
  { head, size } = readHead(path),
  otherEncoding = "utf-8",
): TextFile {
  const encoding = encodingOf(head, otherEncoding);
  return {
    path,
    head: new TextDecoder(encoding).decode(head),
    async *chunks() {
      const decoder = new TextDecoder(encoding);
      const stream = createReadStream(path);
      let done = 0;
      try {
        for await (const bytes of stream as AsyncIterable<Buffer>) {
          done += bytes.length;
          yield { text: decoder.decode(bytes, { stream: true }), share: done / size };
        }
      } catch (error) {
        throw readError(path, error);
      } finally {
        // A reader that stops early only starts the closing. On Windows, an open file cannot be replaced.
        if (!stream.closed) await new Promise<void>((resolve) => stream.once("close", resolve));
      }
      yield { text: decoder.decode(), share: 1 };
    },
  };
}

function readHead(path: string): { head: Buffer; size: number } {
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

/** Windows tools write UTF-16. Where all values are ASCII, every 8-bit encoding reads as UTF-8. */
function encodingOf([first, second]: Buffer, other: string): string {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  if (first === 0xef && second === 0xbb) return "utf-8";
  try {
    return new TextDecoder(other).encoding;
  } catch {
    throw new UserError(`there is no encoding '${other}'; give a name such as windows-1252.`);
  }
}
