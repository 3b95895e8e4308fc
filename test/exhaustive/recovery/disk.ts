/**
 * The disk images of one scope, and what power cuts and faults make of them. Only a few sectors ever change, the
 * *places*: the slots of the scope's ops and their header sectors. Equal contents are one object, and so are equal
 * images, which is how the search recognises what it has seen.
 *
 * Checksums make all wrong bytes alike, so one wrong content stands for each part that can fail its checksum alone: a
 * prepare's body, one header, or a whole sector. A superblock update is atomic here (test/wal/superblock.test.ts).
 */
import { assert } from "../../../src/core/assert.ts";
import { headerSize, headerWords, sectorSize } from "../../../src/core/limits.ts";
import { checksum, checksumSize } from "../../../src/native/kernels/checksum.ts";
import {
  DataFileLayout,
  headersPerSector,
  superblockCopies,
  superblockCopySize,
} from "../../../src/wal/data-file.ts";
import { type Memory, scratchMemory } from "../../../src/wal/headers.ts";
import type { Superblock } from "../../../src/wal/superblock.ts";
import { formatted, openJournal, openSuperblock, smallFormat } from "../../wal/harness.ts";
import type { MemoryFileIo } from "../../wal/memory-file-io.ts";
import type { Scope } from "./bounds.ts";
import { ancestor, type Prepare, Prepares } from "./prepares.ts";

export interface Sector extends Memory {
  readonly id: number;
}

/** The superblock's copies. Those that differ only in their sequence number count as equal. */
export interface Root {
  readonly id: number;
  readonly copies: readonly Uint8Array[];
  /** The first root that differs only in its view, which no claim depends on. Null in that one. */
  readonly like: Root | null;
}

export interface Image {
  readonly id: number;
  readonly root: Root;
  /** By place. */
  readonly sectors: readonly Sector[];
}

export interface Place {
  readonly index: number;
  readonly fileAt: number;
  readonly name: string;
  readonly isHeaders: boolean;
  /** The scope's slots that have a copy here. */
  readonly slots: readonly number[];
}

/** An image, and in words how it came about. */
export type Outcome = readonly [image: Image, how: string];

type Variant = readonly [sector: Sector, how: string];

/** Formatting takes longer than a small scope. By replica count and index. */
const formattedFiles = new Map<string, MemoryFileIo>();

export class Disk {
  readonly layout: DataFileLayout;
  readonly prepares: Prepares;
  readonly places: readonly Place[];
  readonly slots: readonly number[];
  /** The last op before the history. */
  readonly firstHead: Prepare;
  readonly firstImage: Image;
  readonly unreadable: Sector;

  private readonly garbage: Sector;
  /** The other sectors of both rings, by offset. */
  private readonly fixed = new Map<number, Uint8Array>();
  private readonly placesByOffset = new Map<number, Place>();
  private readonly sectors = new Map<string, Sector>();
  private readonly roots = new Map<string, Root>();
  private readonly rootsByRecord = new Map<string, Root>();
  private readonly images = new Map<string, Image>();
  private readonly variants = new Map<string, readonly Variant[]>();

  constructor(
    readonly scope: Scope,
    replica = scope.replicas === 1 ? 0 : 1,
  ) {
    const options = { ...smallFormat, replica, replicaCount: scope.replicas };
    const layout = new DataFileLayout(options);
    this.layout = Object.freeze(layout);
    const key = `${scope.replicas} ${replica}`;
    if (!formattedFiles.has(key)) formattedFiles.set(key, formatted(1, {}, options));
    const io = formattedFiles.get(key)!.clone(1);
    const superblock = openSuperblock(io);
    this.prepares = new Prepares(superblock.checkpointHeader);
    this.firstHead = this.writeStart(io, superblock);
    this.slots = Array.from({ length: scope.ops }, (_, index) =>
      layout.slotOf(scope.start.head + 1 + index),
    );
    this.places = this.listPlaces();
    for (const place of this.places) this.placesByOffset.set(place.fileAt, place);
    for (let slot = 0; slot < layout.slotCount; slot += 1) {
      for (const at of [layout.prepareAt(slot), layout.headerSectorAt(slot)]) {
        this.fixed.set(at, io.peek(at, sectorSize));
      }
    }
    this.garbage = this.sector(new Uint8Array(sectorSize).fill(0xa5));
    this.unreadable = this.sector(new Uint8Array(sectorSize).fill(0x5a));
    const copies = Array.from({ length: superblockCopies }, (_, copy) =>
      io.peek(layout.superblockCopyAt(copy), superblockCopySize),
    );
    const sectors = this.places.map(({ fileAt }) => this.sector(this.fixed.get(fileAt)!));
    this.firstImage = this.image(this.root(superblock, copies), sectors);
    Object.freeze(this);
  }

  private writeStart(io: MemoryFileIo, superblock: Superblock): Prepare {
    const { start, replicas } = this.scope;
    const { journal } = openJournal(io, superblock, replicas === 1);
    let head = this.prepares.root;
    const checkpoint = (op: number): void => {
      superblock.updateCheckpoint(op, ancestor(head, op).buffer.words, () => {});
      io.run();
      journal.checkpointDurable(op);
    };
    while (head.op < start.head) {
      if (head.op === journal.opMax) checkpoint(Math.min(head.op, start.checkpoint));
      head = this.prepares.after(head, 0, head.op);
      journal.writePrepare(head.buffer, () => {});
      io.run();
    }
    if (journal.checkpointed < start.checkpoint) checkpoint(start.checkpoint);
    return head;
  }

  private listPlaces(): Place[] {
    const { layout } = this;
    const headerSectors = new Set(this.slots.map((slot) => layout.headerSectorAt(slot)));
    return [
      ...this.slots.map((slot) => ({
        fileAt: layout.prepareAt(slot),
        name: `prepare slot ${slot}`,
        isHeaders: false,
        slots: [slot],
      })),
      ...[...headerSectors].map((fileAt) => ({
        fileAt,
        name: `header sector ${(fileAt - layout.headerRingAt) / sectorSize}`,
        isHeaders: true,
        slots: this.slots.filter((slot) => layout.headerSectorAt(slot) === fileAt),
      })),
    ].map((place, index) => Object.freeze({ ...place, index }));
  }

  placeAt(fileAt: number): Place {
    const place = this.placesByOffset.get(fileAt);
    assert(place !== undefined, "only the scope's slots are written");
    return place;
  }

  /** A sector of either ring, or null if it is unreadable. */
  read(image: Image, fileAt: number): Uint8Array | null {
    const place = this.placesByOffset.get(fileAt);
    if (place === undefined) return this.fixed.get(fileAt)!;
    const sector = image.sectors[place.index]!;
    return sector === this.unreadable ? null : sector.bytes;
  }

  /** Whether the slot holds exactly this prepare. */
  holdsPrepare(image: Image, { op, buffer }: Prepare): boolean {
    const bytes = this.read(image, this.layout.prepareAt(this.layout.slotOf(op)));
    return bytes !== null && Buffer.compare(bytes, buffer.bytes) === 0;
  }

  holdsHeader(image: Image, { op, buffer }: Prepare): boolean {
    const slot = this.layout.slotOf(op);
    const header = headerOf(this.read(image, this.layout.headerSectorAt(slot)), slot);
    return header !== null && Buffer.compare(header, buffer.bytes.subarray(0, headerSize)) === 0;
  }

  /** @param bytes - Copied. */
  sector(bytes: Uint8Array): Sector {
    const sum = Buffer.alloc(checksumSize);
    checksum(sum, 0, bytes, 0, sectorSize);
    return intern(this.sectors, sum.toString("latin1"), (id) => {
      const memory = scratchMemory(sectorSize);
      memory.bytes.set(bytes);
      return { id, ...memory };
    });
  }

  root(superblock: Superblock, copies: readonly Uint8Array[]): Root {
    const { view, logView, commitMax, checkpointHeader, viewHeaders } = superblock;
    const recorded = viewHeaders.filter((_, word) => word % headerWords === 0);
    const key = `${logView} ${commitMax} ${checkpointHeader[0]} ${recorded.join()}`;
    const like = this.rootsByRecord.get(key) ?? null;
    const root = intern(this.roots, `${view} ${key}`, (id) => ({ id, copies, like }));
    this.rootsByRecord.set(key, like ?? root);
    return root;
  }

  image(root: Root, sectors: readonly Sector[]): Image {
    const key = String.fromCharCode(root.id, ...sectors.map(({ id }) => id));
    assert(Math.max(this.roots.size, this.sectors.size) <= 0x10000, "an id fits a character");
    return intern(this.images, key, (id) => ({ id, root, sectors }));
  }

  with(image: Image, place: Place, sector: Sector): Image {
    return this.image(image.root, image.sectors.with(place.index, sector));
  }

  /** Every way in which this place can rot or fail. */
  damaged(image: Image, place: Place): Outcome[] {
    const sector = image.sectors[place.index]!;
    const key = `${place.index} ${sector.id}`;
    return this.outcomes(image, place, key, () => this.damagesOf(sector, place));
  }

  private damagesOf(sector: Sector, { name, isHeaders, slots }: Place): Variant[] {
    if (!this.scope.allKinds) return [[this.garbage, `${name} rots`]];
    const parts = slots.map((slot): Variant => {
      return isHeaders
        ? [this.spoiled(sector, headerAt(slot)), `the header of slot ${slot} rots`]
        : [this.spoiled(sector, headerSize), `the body in ${name} rots`];
    });
    return [...parts, [this.garbage, `${name} rots`], [this.unreadable, `${name} is unreadable`]];
  }

  /** Everything that a power cut can leave of a write in flight. */
  torn(image: Image, place: Place, written: Sector): Outcome[] {
    const old = image.sectors[place.index]!;
    const key = `${place.index} ${old.id} ${written.id}`;
    return this.outcomes(image, place, key, () => this.tearsOf(old, written, place));
  }

  private outcomes(image: Image, place: Place, key: string, make: () => Variant[]): Outcome[] {
    const variants = intern(this.variants, key, make);
    return variants.map(([sector, how]) => [this.with(image, place, sector), how]);
  }

  private tearsOf(old: Sector, written: Sector, place: Place): Variant[] {
    const variants: Variant[] = [
      [old, "has not begun"],
      [written, "has landed"],
      [this.garbage, "leaves garbage"],
      ...(this.scope.allKinds ? this.tornParts(old, written, place) : []),
    ];
    return variants
      .filter(([sector], index) => variants.findIndex(([other]) => other === sector) === index)
      .map(([sector, how]) => [sector, `the write of ${place.name} ${how}`]);
  }

  private tornParts(old: Sector, written: Sector, place: Place): Variant[] {
    if (!place.isHeaders) {
      return [
        [this.spoiled(written, headerSize), "lands without its body"],
        [this.spoiled(old, headerSize), "lands without its header"],
      ];
    }
    const garbled = place.slots.map(
      (slot): Variant => [this.spoiled(written, headerAt(slot)), `leaves garbage for slot ${slot}`],
    );
    return [...garbled, ...this.mixedHeaders(old, written, place)];
  }

  private mixedHeaders(old: Sector, written: Sector, place: Place): Variant[] {
    if (old === this.unreadable) return [];
    let variants: Variant[] = [[old, "lands only for slots"]];
    for (const slot of changedSlots(old, written, place)) {
      const landed = variants.map(([sector, how]): Variant => {
        const bytes = sector.bytes.slice();
        bytes.set(headerOf(written.bytes, slot)!, headerAt(slot));
        return [this.sector(bytes), `${how} ${slot}`];
      });
      variants = [...variants, ...landed];
    }
    return variants;
  }

  /** With garbage in the 256 bytes from `at` on. */
  private spoiled(sector: Sector, at: number): Sector {
    if (sector === this.unreadable) return sector;
    return this.sector(sector.bytes.slice().fill(0xa5, at, at + headerSize));
  }
}

/** The slots whose copy this write changes. */
export function changedSlots(old: Sector, written: Sector, place: Place): readonly number[] {
  if (!place.isHeaders) return old === written ? [] : place.slots;
  return place.slots.filter(
    (slot) => Buffer.compare(headerOf(old.bytes, slot)!, headerOf(written.bytes, slot)!) !== 0,
  );
}

/** The offset of a slot's header in its sector. */
export function headerAt(slot: number): number {
  return (slot % headersPerSector) * headerSize;
}

function headerOf(sector: Uint8Array | null, slot: number): Uint8Array | null {
  return sector?.subarray(headerAt(slot), headerAt(slot) + headerSize) ?? null;
}

function intern<T>(known: Map<string, T>, key: string, make: (id: number) => T): T {
  let value = known.get(key);
  if (value === undefined) {
    value = Object.freeze(make(known.size));
    known.set(key, value);
  }
  return value;
}
