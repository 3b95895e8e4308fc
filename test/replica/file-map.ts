/**
 * Every byte of a stopped replica's data file, as regions that cover it without a gap: what each is
 * for, and what a replica makes of it when one of its bits has flipped. Bytes that nobody reads are
 * regions too, and say why.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { Field } from "../../src/core/layout.ts";
import {
  blockSize,
  headerSize,
  pageSize,
  replySlotSize,
  sectorSize,
} from "../../src/core/limits.ts";
import type { CheckpointState } from "../../src/storage/checkpoint/checkpoint-state.ts";
import { RefCursor, visitAll } from "../../src/storage/checkpoint/ref-cursor.ts";
import {
  BlockType,
  blockLayout,
  blockName,
  directoryAt,
  directoryEntryWords,
  headerBytes,
  pagesPerBlock,
  refWords,
} from "../../src/storage/format.ts";
import { BlockRequest } from "../../src/storage/grid/block-reader.ts";
import {
  DataFileLayout,
  prepareSlotSize,
  sectorCeil,
  superblockCopies,
  superblockCopySize,
  superblockCopySpacing,
} from "../../src/wal/data-file.ts";
import { headerMessageSize, headerOp, isReserved } from "../../src/wal/headers.ts";
import type { FileReader } from "../../src/wal/inspect.ts";
import { checkpointLayout, superblockLayout } from "../../src/wal/superblock-layout.ts";
import { frame, prepareHeader, replyHeader } from "../../src/wire/header.ts";
import type { MemoryFileIo } from "../wal/memory-file-io.ts";

/** What a start makes of a flipped bit. */
export type Fate =
  /** It refuses, and names the place. */
  | "refuses"
  /** It serves what is right until a request needs the place; then it stops, and names it. */
  | "stops"
  /** It writes the place anew from another copy, or as empty, and serves what is right. */
  | "heals"
  /** It serves what is right without reading it; `inspect` names the place. */
  | "serves"
  /** Nobody reads it: it serves what is right, and there is nothing to name. */
  | "dead";

/** Kinds of bytes that nobody reads, and why. */
export const deadKinds: Readonly<Record<string, string>> = {
  "behind a superblock copy": "room between the copies",
  "behind a prepare":
    "a slot has room for the longest prepare; one is read as far as its sectors go",
  "behind a reply": "as in a prepare's slot",
  "before the grid": "room that aligns the grid",
  "block that the checkpoint does not refer to":
    "free, or written since the checkpoint: the replay of the log writes it again first",
  "beyond the grid's last block": "never handed out",
};

export interface Region {
  /** For the table. */
  readonly kind: string;
  /** How messages call it. */
  readonly place: string;
  readonly from: number;
  readonly to: number;
  readonly fate: Fate;
  /** Offsets inside the file where something begins. */
  readonly edges: readonly number[];
}

/** Which parts of blocks a replica has read. */
export class PartsRead {
  private readonly parts = new Set<number>();

  add(address: number, partAt: number, length: number): void {
    for (let at = partAt; at < partAt + length; at += pageSize) this.parts.add(keyOf(address, at));
  }

  has(address: number, at: number): boolean {
    return this.parts.has(keyOf(address, at));
  }
}

function keyOf(address: number, at: number): number {
  return address * blockSize + Math.floor(at / pageSize);
}

/**
 * @param parts - Of a replica that has opened the file.
 * @param blocks - All that the checkpoint refers to.
 * @param atStart - What the replica read until it served.
 * @param whenAsked - What it read, then or before, when it was asked for everything.
 */
export function mapFile(
  image: MemoryFileIo,
  parts: ReplicaParts,
  blocks: readonly BlockRequest[],
  atStart: PartsRead,
  whenAsked: PartsRead,
): readonly Region[] {
  return new FileMap(image, parts, blocks, atStart, whenAsked).regions;
}

/** A disk at rest, as `inspect` reads a file. */
export function readerOf(disk: MemoryFileIo): FileReader {
  return {
    read: (target, length, fileAt) => {
      for (let done = 0; done < length; done += sectorSize) {
        target.set(disk["sector"]((fileAt + done) / sectorSize), done);
      }
      return true;
    },
  };
}

/** Every block that a checkpoint refers to. */
export function blocksOf(state: CheckpointState): BlockRequest[] {
  const blocks: BlockRequest[] = [];
  const cursor = new RefCursor(state, visitAll);
  for (let request = new BlockRequest(); cursor.next(request); request = new BlockRequest()) {
    blocks.push(request);
  }
  return blocks;
}

class FileMap {
  readonly regions: Region[] = [];
  private readonly layout: DataFileLayout;
  private readonly checkpointOp: number;

  constructor(
    private readonly image: MemoryFileIo,
    private readonly parts: ReplicaParts,
    private readonly blocks: readonly BlockRequest[],
    private readonly atStart: PartsRead,
    private readonly whenAsked: PartsRead,
  ) {
    this.layout = new DataFileLayout(parts.superblock.formatOptions);
    this.checkpointOp = parts.superblock.checkpointOp;
    this.mapSuperblock();
    this.mapHeaderRing();
    for (let slot = 0; slot < this.layout.slotCount; slot += 1) this.mapSlot(slot);
    for (let slot = 0; slot < this.layout.clientsMax; slot += 1) this.mapReply(slot);
    this.add("before the grid", "dead", this.layout.gridAt - this.end);
    this.mapGrid();
  }

  /** Where the regions so far end. */
  private get end(): number {
    return this.regions.at(-1)?.to ?? 0;
  }

  /** The next `length` bytes. @param edges - Inside the region. */
  private add(
    kind: string,
    fate: Fate,
    length: number,
    edges: readonly number[] = [],
    place?: string,
  ): void {
    if (length === 0) return;
    const from = this.end;
    const at = edges.filter((edge) => edge >= 0 && edge < length).map((edge) => from + edge);
    const name = place ?? this.layout.describeOffset(from);
    this.regions.push({ kind, place: name, from, to: from + length, fate, edges: at });
  }

  private mapSuperblock(): void {
    const inside = offsets(checkpointLayout.fields, superblockLayout.at.checkpoint);
    const edges = [...offsets(superblockLayout.fields), ...inside];
    for (let copy = 0; copy < superblockCopies; copy += 1) {
      this.add("superblock copy", "heals", superblockCopySize, edges);
      this.add("behind a superblock copy", "dead", superblockCopySpacing - superblockCopySize);
    }
  }

  private mapHeaderRing(): void {
    for (let slot = 0; slot < this.layout.slotCount; slot += 1) {
      this.add("redundant header", "heals", headerSize, prepareEdges);
    }
  }

  private mapSlot(slot: number): void {
    const { bytes, words } = this.message(this.layout.prepareAt(slot));
    const size = headerMessageSize(words, 0);
    const live = headerOp(words, 0) > this.checkpointOp && !isReserved(bytes, 0);
    if (isReserved(bytes, 0)) {
      this.add("empty prepare slot", "heals", size, prepareEdges);
    } else if (live) {
      this.add("prepare in the log", "refuses", size, [...prepareEdges, ...bodyEdges(size)]);
    } else {
      // Of a prepare that nobody needs a start looks at the header alone.
      this.add("header of an older prepare", "heals", headerSize, prepareEdges);
      const edges = bodyEdges(size).map((at) => at - headerSize);
      this.add("body of an older prepare", "serves", size - headerSize, edges);
    }
    this.add("padding of a prepare", "serves", sectorCeil(size) - size, [0]);
    const rest = prepareSlotSize - sectorCeil(size);
    this.add("behind a prepare", "dead", rest, [0, sectorSize]);
  }

  private mapReply(slot: number): void {
    const { sessions } = this.parts;
    const { words } = this.message(this.layout.replyAt(slot));
    const size = headerMessageSize(words, 0);
    if (size === 0) {
      this.add("empty reply slot", "serves", sectorSize, [0, headerSize]);
      this.add("behind a reply", "dead", replySlotSize - sectorSize, [0]);
      return;
    }
    const needed = sessions.replyStored(slot) && sessions.replyOp(slot) <= this.checkpointOp;
    const edges = [...replyEdges, ...bodyEdges(size)];
    if (needed) this.add("reply that a client may ask for", "refuses", size, edges);
    else this.add("reply that the log makes again", "serves", size, edges);
    this.add("padding of a reply", "serves", sectorCeil(size) - size, [0]);
    this.add("behind a reply", "dead", replySlotSize - sectorCeil(size), [0]);
  }

  private mapGrid(): void {
    const { layout } = this;
    const blocks = new Map(this.blocks.map((request) => [request.ref[0]!, request]));
    const last = this.parts.storage.grid.freeSet.high;
    for (let address = 1; address <= last; address += 1) {
      const request = blocks.get(address);
      if (request === undefined) {
        this.add("block that the checkpoint does not refer to", "dead", blockSize, [0, headerSize]);
        continue;
      }
      const { type, table, first, count } = request;
      const name = blockName(address, type, table, first, count);
      if (type === BlockType.rows || type === BlockType.run || type === BlockType.filter)
        this.mapParts(request, name);
      else this.add(blockKinds[type], "refuses", blockSize, blockEdges(type), name);
    }
    this.add("beyond the grid's last block", "dead", this.image.sizeBytes - layout.fileSize(last));
  }

  /** Blocks that are read when they are needed, and as far as they are: each part has a fate of its own. */
  private mapParts({ ref, type }: BlockRequest, name: string): void {
    const address = ref[0]!;
    const edges = blockEdges(type);
    let from = 0;
    for (let at = pageSize; at <= blockSize; at += pageSize) {
      const fate = this.partFate(address, from);
      if (at < blockSize && this.partFate(address, at) === fate) continue;
      const kind = `${blockKinds[type]}${partKinds[fate]}`;
      this.add(
        kind,
        fate,
        at - from,
        edges.map((edge) => edge - from),
        name,
      );
      from = at;
    }
  }

  private partFate(address: number, at: number): keyof typeof partKinds {
    if (this.atStart.has(address, at)) return "refuses";
    return this.whenAsked.has(address, at) ? "stops" : "serves";
  }

  private message(at: number): { readonly bytes: Uint8Array; readonly words: Uint32Array } {
    const bytes = this.image.peek(at, headerSize);
    return { bytes, words: new Uint32Array(bytes.buffer) };
  }
}

const blockKinds: Readonly<Record<BlockType, string>> = {
  [BlockType.rows]: "block of rows",
  [BlockType.tail]: "block of last rows",
  [BlockType.pages]: "block of pages",
  [BlockType.pageIndex]: "index block of pages",
  [BlockType.tableIndex]: "index block of rows",
  [BlockType.trailer]: "trailer",
  [BlockType.freeSet]: "free set",
  [BlockType.manifest]: "manifest",
  [BlockType.run]: "block of a sorted run",
  [BlockType.filter]: "block of filters",
  [BlockType.runIndex]: "references of a sorted run",
};

/**
 * Of rows and runs. A start reads what is younger than the last cut, what a merge under way takes next, and what the
 * ops in the log look up; a question reads the parts that it needs; the rest of a block is read by the scrubber and by
 * `inspect integrity` alone.
 */
const partKinds = {
  refuses: ", read by the start",
  stops: ", read when it is needed",
  serves: ", read by nobody who asks",
} as const;

/** Kinds that a file with checkpoints has. */
export const blockKindNames: readonly string[] = Object.entries(blockKinds).flatMap(
  ([type, kind]) => {
    // The replay looks up new transfer ids, and so reads all their filters. Nothing needs those of accounts.
    if (Number(type) === BlockType.filter)
      return [kind + partKinds.refuses, kind + partKinds.serves];
    const inParts = Number(type) === BlockType.rows || Number(type) === BlockType.run;
    return inParts ? Object.values(partKinds).map((part) => kind + part) : [kind];
  },
);

/** First and last byte of each field. */
function offsets(fields: readonly Field[], base = 0): number[] {
  return fields.flatMap(({ at, size }) => [base + at, base + at + size - 1]);
}

const frameEdges = offsets(frame.fields);
const prepareEdges: readonly number[] = [...frameEdges, ...offsets(prepareHeader.fields)];
const replyEdges: readonly number[] = [...frameEdges, ...offsets(replyHeader.fields)];

/** First and last byte of a message's body, and of its sectors. */
function bodyEdges(size: number): number[] {
  const edges = [headerSize, size - 1];
  for (let at = sectorSize; at < size; at += sectorSize) edges.push(at - 1, at);
  return edges;
}

function blockEdges(type: BlockType): readonly number[] {
  const edges = [...offsets(blockLayout.fields), headerBytes, blockSize - 1];
  if (type !== BlockType.pages) return [...edges, headerBytes + refWords * 4, blockSize / 2];
  for (let unit = 1; unit <= pagesPerBlock; unit += 1) {
    const entry = directoryAt(unit) * 4;
    edges.push(entry, entry + 4, entry + 8, entry + directoryEntryWords * 4 - 1);
    edges.push(unit * pageSize - 1, unit * pageSize);
  }
  return edges;
}
