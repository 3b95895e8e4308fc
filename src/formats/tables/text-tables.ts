/**
 * Reads CSV and JSON Lines as editors and spreadsheets save them. Lines have a limit, so memory is bounded
 * whatever the file holds. Being lenient is safe here: the summary's digest shows whether every value arrived.
 */
import { CsvError, parse } from "csv-parse";
import { UserError } from "../../core/user-error.ts";
import { RegularCsv } from "./regular-csv.ts";
import { columnKey, errorAt, type RawRow, type Table } from "./table.ts";

export interface TextFile {
  readonly path: string;
  /** The beginning of the text. */
  readonly head: string;
  /** Characters, for lines that may be longer than those of transfers. */
  readonly lineSizeMax?: number | undefined;
  chunks(): AsyncGenerator<{ readonly text: string; readonly share: number }>;
}

export interface CsvLayout {
  /** The header's line. With `names`, the first row's. */
  readonly line: number;
  readonly delimiter: string;
  /** For a file without a header. */
  readonly names?: readonly string[];
  /** Whether a line is a row even if it looks like a comment. */
  readonly isRow?: (cells: readonly string[]) => boolean;
}

/** Characters. An exported line has fewer than 1,000. */
const lineSizeUsual = 65_536;

export const lineEnd = /\r\n|\r|\n/;
export const delimiters = [",", ";", "\t", "|"];

/** Yields whole lines, without their ends. `first` is the number of the first. */
export async function* linesOf(
  file: TextFile,
): AsyncGenerator<{ lines: string[]; first: number; share: number }> {
  const { lineSizeMax = lineSizeUsual } = file;
  const tooLong = `the line is longer than ${lineSizeMax / 1024} KiB; give a file with one record per line.`;
  let rest = "";
  let first = 1;
  for await (const { text, share } of file.chunks()) {
    const all = rest + text;
    // A CR at the end may be half of a line end.
    const end = all.endsWith("\r") ? all.length - 1 : all.length;
    const lines = all.slice(0, end).split(all.includes("\r") ? lineEnd : "\n");
    rest = lines.pop()! + all.slice(end);
    const long = [...lines, rest].findIndex((line) => line.length > lineSizeMax);
    if (long >= 0) throw errorAt({ path: file.path, unit: "line" }, first + long, null, tooLong);
    yield { lines, first, share };
    first += lines.length;
  }
  // Old DOS programs end a file with Ctrl-Z.
  yield { lines: [rest.replaceAll("\x1a", "").trimEnd()], first, share: 1 };
}

const headerKeys = ["timestamp", "id", "ledger", "code", "amount"];

/** The header is the first line with the most known names. Titles and comments may precede it. */
function findHeader({ path, head }: TextFile): CsvLayout {
  let best = { line: 0, delimiter: "", known: 0 };
  for (const [index, line] of head.split(lineEnd).entries()) {
    for (const delimiter of delimiters) {
      const keys = line.split(delimiter).map((name) => columnKey(name.replace(/["']/g, "")));
      const known = headerKeys.filter((key) => keys.includes(key)).length;
      if (known > best.known && (known > 1 || keys.includes("id")))
        best = { line: index + 1, delimiter, known };
    }
    // A later line must not win, or the rows before it would be lost.
    if (best.known >= 3) break;
  }
  if (best.known > 0) return best;
  throw new UserError(
    `'${path}' has no header line that names columns such as id and ledger; add one, or for JSON Lines remove the text before the first object.`,
  );
}

export function csvTable(file: TextFile, header = findHeader(file)): Table {
  const table = { path: file.path, unit: "line" } as const;
  return {
    ...table,
    headerLine: header.names === undefined ? header.line : undefined,
    async *pages() {
      const parser = parse({
        delimiter: header.delimiter,
        record_delimiter: "\n",
        relax_column_count: true,
        relax_quotes: true,
        ltrim: header.delimiter !== "\t",
        max_record_size: 2 * (file.lineSizeMax ?? lineSizeUsual),
      });
      let cellsMin = 0;
      let { names } = header;
      let rows: RawRow[] = [];
      let next = header.line;
      let failure: Error | undefined;
      const onRecord = (cells: string[], lines: number): void => {
        const line = next;
        next += lines;
        if (names === undefined) {
          names = cells;
          cellsMin = names.findLastIndex((name) => headerKeys.includes(columnKey(name))) + 1;
        } else if (!isFiller(cells, names)) {
          if (!isComment(cells, names, cellsMin) || header.isRow?.(cells))
            rows.push({ line, names, cells });
        }
      };
      const regular = new RegularCsv(header.delimiter, onRecord);
      parser.on("data", (cells: string[]) => onRecord(cells, cells.join("").split("\n").length));
      const closed = new Promise((resolve) => parser.on("close", resolve));
      parser.on("error", (error) => {
        failure = error;
      });
      const take = (): RawRow[] => {
        if (failure instanceof CsvError) {
          throw errorAt(
            table,
            next,
            null,
            "a quote is not closed; repair the line, or export again.",
          );
        }
        if (failure !== undefined) throw failure;
        const taken = rows;
        rows = [];
        return taken;
      };
      for await (const { lines, first, share } of linesOf(file)) {
        const wanted = lines.slice(Math.max(0, header.line - first));
        if (wanted.length === 0) continue;
        const left = regular.take(wanted);
        if (left.length > 0) parser.write(`${left.join("\n")}\n`);
        // The stream delivers rows and errors before the event loop turns.
        await new Promise(setImmediate);
        yield { rows: take(), share };
      }
      parser.end(regular.open.join("\n"));
      await closed;
      yield { rows: take(), share: 1 };
    },
  };
}

/** `#12` may be a row's voucher. A comment has at most the numbers of a date, and ends before a required column. */
function isComment(cells: readonly string[], names: readonly string[], cellsMin: number): boolean {
  if (!cells[0]!.startsWith("#") || cells.length >= names.length) return false;
  const numbers = cells.filter((cell) => /^\d+\s*$/.test(cell)).length;
  return numbers === 0 || (numbers < 3 && cells.length < cellsMin);
}

/** An empty row, or the header again. */
function isFiller(cells: readonly string[], names: readonly string[]): boolean {
  return cells.every((cell) => cell.trim() === "") || cells.every((cell, at) => cell === names[at]);
}

/** A string, or a number that JSON.parse might round or that has an exponent. */
const stringOrLongNumber = /"(?:[^"\\]|\\.)*"|-?\d(?:[\d.eE+-]{14,}|[\d.]*[eE][\d+-]+)/g;

function parseExactly(line: string): unknown {
  // Exported lines have no long numbers outside strings.
  if (!/:\s*-?\d(?:[\d.eE+-]{14}|[\d.]*[eE])/.test(line)) return JSON.parse(line);
  // Invalid text must not reach the pattern, which is slow on unclosed strings.
  JSON.parse(line);
  return JSON.parse(
    line.replace(stringOrLongNumber, (token) => (token[0] === '"' ? token : `"${token}"`)),
  );
}

export function jsonlTable(file: TextFile): Table {
  const table = { path: file.path, unit: "line" } as const;
  function objectOf(text: string, line: number): object {
    try {
      const value = parseExactly(text);
      if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
    } catch {
      // Reported below.
    }
    throw errorAt(
      table,
      line,
      null,
      'this is not one whole JSON object; export again if the file was cut short, or put each object on one line with "jq -c".',
    );
  }
  return {
    ...table,
    async *pages() {
      let names: readonly string[] = [];
      for await (const { lines, first, share } of linesOf(file)) {
        const rows: RawRow[] = [];
        for (const [index, line] of lines.entries()) {
          // Also accepts an array with one object per line.
          const text = line.trim().replace(/^\[|[,\]]$/g, "");
          if (text === "") continue;
          const object = objectOf(text, first + index);
          const keys = Object.keys(object);
          if (keys.length !== names.length || keys.some((key, at) => key !== names[at]))
            names = keys;
          rows.push({ line: first + index, names, cells: Object.values(object) });
        }
        yield { rows, share };
      }
    },
  };
}
