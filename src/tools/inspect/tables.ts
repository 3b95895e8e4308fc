/**
 * The space that each table and index takes in the data file as of the checkpoint, and the space of everything else.
 */
import { blockSize, pageSize } from "../../core/limits.ts";
import {
  formatBytes,
  formatCount,
  formatFacts,
  formatTable,
} from "../../formats/terminal/output.ts";
import type { GridContent } from "../../server/at-rest/grid.ts";
import { appendTableFormats, pagedTableFormats, payloadSize } from "../../storage/format.ts";
import type { StorageSummary } from "../../storage/options.ts";
import type { FileRoom } from "./file-room.ts";
import type { View } from "./views.ts";

interface TableSize {
  readonly name: string;
  readonly rows: number;
  /** Pages of blocks that tables share, or blocks of its own. */
  readonly pages: number | null;
  readonly blocks: number | null;
  readonly bytes: number;
}

interface IndexSize {
  readonly name: string;
  readonly entries: number;
  readonly runs: number;
  readonly merges: number;
  readonly blocks: number;
  readonly bytes: number;
}

function tableSizes(summary: StorageSummary): TableSize[] {
  return summary.tables.map(({ name, rows, blocks }): TableSize => {
    const paged = pagedTableFormats.find((format) => format.name === name);
    if (paged !== undefined) {
      const pages = Math.ceil((rows * paged.rowSize) / pageSize);
      return { name, rows, pages, blocks: null, bytes: pages * pageSize };
    }
    const { rowSize } = appendTableFormats.find((format) => format.name === name)!;
    // A checkpoint stores the rows that do not fill a block in one extra block.
    const last = rows * rowSize > blocks * payloadSize ? 1 : 0;
    return { name, rows, pages: null, blocks: blocks + last, bytes: (blocks + last) * blockSize };
  });
}

function indexSizes(summary: StorageSummary): IndexSize[] {
  return summary.indexes.map((index) => ({ ...index, bytes: index.blocks * blockSize }));
}

/** A short trial ends before the first checkpoint. */
export const noCheckpoint =
  "There is no checkpoint yet: all data is still in the journal ('pacioli inspect wal').\n";

export function tablesView({ summary }: GridContent, file: FileRoom): View {
  const tables = tableSizes(summary);
  const indexes = indexSizes(summary);
  const bytesInUse = file.inUse;
  const sum = (sizes: readonly { bytes: number }[]): number =>
    sizes.reduce((total, { bytes }) => total + bytes, 0);
  const bytesOther = bytesInUse - sum(tables) - sum(indexes);
  const transfers = tables.find(({ name }) => name === "transfers")!.rows;
  const bytesPerTransfer = transfers === 0 ? null : bytesInUse / transfers;
  const text = [
    ...(summary.checkpointOp === 0 ? [noCheckpoint] : []),
    formatTable(
      ["table", "rows", "pages", "blocks", "size"],
      tables.map(({ name, rows, pages, blocks, bytes }) => [
        name,
        formatCount(rows),
        pages === null ? "" : formatCount(pages),
        blocks === null ? "" : formatCount(blocks),
        formatBytes(bytes),
      ]),
    ),
    formatTable(
      ["index", "entries", "runs", "merges", "blocks", "size"],
      indexes.map(({ name, entries, runs, merges, blocks, bytes }) => [
        name,
        ...[entries, runs, merges, blocks].map(formatCount),
        formatBytes(bytes),
      ]),
    ),
    "Entries and runs count complete runs only; blocks include runs still being written.\n",
    formatFacts([
      ["the rest", `${formatBytes(bytesOther)}: references, sessions, pages that were replaced`],
      [
        "in use",
        formatBytes(bytesInUse) +
          (bytesPerTransfer === null ? "" : `, ${bytesPerTransfer.toFixed(0)} bytes per transfer`),
      ],
    ]),
    roomTable(file),
  ].join("\n");
  const { checkpointOp } = summary;
  return {
    json: { checkpointOp, tables, indexes, bytesOther, bytesInUse, bytesPerTransfer, file },
    text,
  };
}

function roomTable(file: FileRoom): string {
  const rows: [string, number][] = [
    ["journal", file.journal],
    ["replies", file.replies],
    ["superblock", file.superblock],
    ["in use at the checkpoint, as above", file.inUse],
    ["free between used blocks", file.free],
    ["written since the checkpoint", file.sinceCheckpoint],
    ["reserved for growth", file.reserved],
    ["total file size", file.total],
    ["allocated on disk", file.onDisk],
  ];
  return formatTable(
    ["in the file", "size"],
    rows.map(([name, bytes]) => [name, formatBytes(bytes)]),
  );
}
