/**
 * Describes the first difference between two disks' checkpoints of the same op. A block is compared before its
 * referrer, which differs as a consequence.
 */
import type { Field } from "../../src/core/layout.ts";
import { blockSize, pageSize } from "../../src/core/limits.ts";
import {
  accountRecord,
  balancesRecord,
  expiryRecord,
  transferRecord,
} from "../../src/protocol/records.ts";
import { CheckpointReader } from "../../src/storage/checkpoint/checkpoint-reader.ts";
import { CheckpointState } from "../../src/storage/checkpoint/checkpoint-state.ts";
import { RefCursor, Visit, visitAll } from "../../src/storage/checkpoint/ref-cursor.ts";
import { rootIsEmpty } from "../../src/storage/checkpoint/root.ts";
import {
  appendTableFormats,
  BlockType,
  blockLayout,
  blockName,
  directoryAt,
  gridBlocksLimit,
  headerBytes,
  pagedTableFormats,
} from "../../src/storage/format.ts";
import { BlockReader, BlockRequest } from "../../src/storage/grid/block-reader.ts";
import { Grid } from "../../src/storage/grid/grid.ts";
import { IndexesState } from "../../src/storage/runs/index-state.ts";
import type { RunConstants } from "../../src/storage/runs/options.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { inspectSuperblock } from "../../src/wal/inspect.ts";
import { readInteger } from "../reference/codec.ts";
import { DiskImage, type Sectors } from "./disk-image.ts";
import { snakeCase } from "./words.ts";

/** Tables whose rows have fields. */
const layouts = new Map<number, { readonly fields: readonly Field[] }>([
  [0, accountRecord],
  [2, transferRecord],
  [3, balancesRecord],
  [4, expiryRecord],
]);
/** Of an account, in this order wherever all four stand. */
const balanceNames = ["debits_pending", "debits_posted", "credits_pending", "credits_posted"];
const rowSizes = new Map<number, number>(
  [...pagedTableFormats, ...appendTableFormats].map(({ id, rowSize }) => [id, rowSize]),
);

const contents = Visit.rows + Visit.tails + Visit.pages + Visit.runs + Visit.filters;
const visits = [contents, visitAll - contents];

/** A checkpoint that was read from a disk. */
class Checkpoint {
  private constructor(
    readonly op: number,
    private readonly state: CheckpointState,
    private readonly image: DiskImage,
    private readonly layout: DataFileLayout,
  ) {}

  /** Or a sentence that says why there is none. */
  static read(sectors: Sectors, constants: RunConstants): Checkpoint | string {
    const image = new DiskImage(sectors);
    const { current, error } = inspectSuperblock(image);
    if (current === null) return `its superblock cannot be read: ${error}`;
    const layout = new DataFileLayout(current.format);
    const state = new CheckpointState(new IndexesState(constants));
    const checkpoint = new Checkpoint(current.checkpointOp, state, image, layout);
    if (rootIsEmpty(current.storageRoot)) return checkpoint;
    const grid = new Grid({
      io: image.io,
      file: 0,
      gridAt: layout.gridAt,
      gridBytes: 0,
      gridBlocksMax: gridBlocksLimit - 1,
      cluster: layout.options.cluster,
      extend: null,
      onFatal: () => {},
    });
    const reader = new BlockReader(grid, grid.staging, null);
    let problem: string | null = "its blocks cannot be read";
    new CheckpointReader(reader, state, grid.freeSet, () => {}).read(
      current.storageRoot,
      (wrong) => {
        problem = wrong;
      },
    );
    image.finish();
    return problem ?? checkpoint;
  }

  references(visit: number): RefCursor {
    return new RefCursor(this.state, visit);
  }

  block(request: BlockRequest): Uint8Array {
    const bytes = new Uint8Array(blockSize);
    this.image.read(bytes, blockSize, this.layout.blockAt(request.ref[0]!));
    return bytes;
  }
}

/** @param names - Of the replicas whose disks they are. */
export function checkpointDifference(
  disks: readonly [Sectors, Sectors],
  names: readonly [string, string],
  constants: RunConstants,
): string {
  const [one, other] = disks.map((disk) => Checkpoint.read(disk, constants));
  if (typeof one === "string") return `${names[0]}: ${one}`;
  if (typeof other === "string") return `${names[1]}: ${other}`;
  if (one!.op !== other!.op) {
    return `${names[0]} is at checkpoint ${one!.op} and ${names[1]} at ${other!.op}`;
  }
  const [a, b] = [new BlockRequest(), new BlockRequest()];
  for (const visit of visits) {
    const [ours, theirs] = [one!.references(visit), other!.references(visit)];
    for (;;) {
      const [more, otherMore] = [ours.next(a), theirs.next(b)];
      if (!more && !otherMore) break;
      if (!more) return `${names[1]} has ${nameOf(b)}, ${names[0]} does not`;
      if (!otherMore) return `${names[0]} has ${nameOf(a)}, ${names[1]} does not`;
      if (nameOf(a) !== nameOf(b))
        return `${nameOf(a)} on ${names[0]}, ${nameOf(b)} on ${names[1]}`;
      if (a.ref.every((word, index) => word === b.ref[index])) continue;
      return `${nameOf(a)}: ${contentDifference(a, one!.block(a), other!.block(b), names)}`;
    }
  }
  return "they have the same blocks";
}

function nameOf({ ref, type, table, first, count }: BlockRequest): string {
  return blockName(ref[0]!, type, table, first, count);
}

function contentDifference(
  request: BlockRequest,
  one: Uint8Array,
  other: Uint8Array,
  names: readonly [string, string],
): string {
  let at = request.type === BlockType.pages ? pageSize : headerBytes;
  while (at < blockSize && one[at] === other[at]) at += 1;
  if (at === blockSize) return "the content is the same, the header is not";
  const { place, from, size } = placeOf(request, one, at);
  const value = (bytes: Uint8Array): string => String(readInteger(bytes, from, size));
  return `${place} is ${value(one)} on ${names[0]}, ${value(other)} on ${names[1]}`;
}

interface FieldPlace {
  readonly place: string;
  readonly from: number;
  readonly size: number;
}

/** Names the location of the byte at `at`: a field of a row, or a word in a block without whole rows. */
function placeOf({ type, table, first }: BlockRequest, block: Uint8Array, at: number): FieldPlace {
  const word = { place: `byte ${at & ~7}`, from: at & ~7, size: 8 };
  if (type === BlockType.rows || type === BlockType.tail) {
    const packed = readInteger(block, blockLayout.at.omitted, 4) !== 0n;
    return packed ? word : fieldOf(table, first, at, headerBytes);
  }
  if (type !== BlockType.pages) return word;
  // Pages of both tables share blocks.
  const unit = Math.floor(at / pageSize);
  const entry = directoryAt(unit) * 4;
  const owner = Number(readInteger(block, entry, 4));
  const page = Number(readInteger(block, entry + 4, 4));
  return fieldOf(owner, (page * pageSize) / (rowSizes.get(owner) ?? 1), at, unit * pageSize);
}

function fieldOf(table: number, firstRow: number, at: number, rowsAt: number): FieldPlace {
  const rowSize = rowSizes.get(table) ?? 8;
  const index = Math.floor((at - rowsAt) / rowSize);
  const rowAt = rowsAt + index * rowSize;
  const row = `row ${firstRow + index}`;
  const field = layouts
    .get(table)
    ?.fields.find((candidate) => rowAt + candidate.at + candidate.size > at);
  if (field === undefined) return { place: row, from: rowAt, size: rowSize };
  const from = rowAt + field.at;
  const name = snakeCase(field.name);
  if (field.size <= 16) return { place: `${row}, ${name},`, from, size: field.size };
  const balance = Math.floor((at - from) / 16);
  const place = `${row}, ${name} ${balanceNames[balance]},`;
  return { place, from: from + 16 * balance, size: 16 };
}
