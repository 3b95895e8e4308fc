/**
 * Every prepare that any history makes. Each names its parent, so they form a tree, and a log is a path from its root.
 * Equal prepares are one object, so histories that differ only in their order write the same bytes.
 */
import { sectorSize } from "../../../src/core/limits.ts";
import type { IoBuffer } from "../../../src/io/io.ts";
import { u128Text } from "../../../src/wal/data-file.ts";
import { makePrepare } from "../../wal/harness.ts";
import { memoryBuffer } from "../../wal/memory-file-io.ts";

export interface Prepare {
  readonly id: number;
  readonly op: number;
  readonly view: number;
  readonly parent: Prepare | null;
  readonly buffer: IoBuffer;
}

/** It reaches past the first 512 bytes, so a torn sector can have a good header and a bad body. Bytes. */
const bodySize = 1000;

export class Prepares {
  readonly root: Prepare;
  private readonly byContent = new Map<string, Prepare>();
  private readonly byFirstWord = new Map<number, Prepare>();

  constructor(rootHeader: Uint32Array) {
    const buffer = memoryBuffer(sectorSize);
    buffer.words.set(rootHeader);
    this.root = this.add(null, 0, buffer);
    Object.freeze(this);
  }

  after(parent: Prepare, view: number, commit: number): Prepare {
    const key = `${parent.id} ${view} ${commit}`;
    let prepare = this.byContent.get(key);
    if (prepare === undefined) {
      const buffer = memoryBuffer(sectorSize);
      makePrepare(buffer, parent.op + 1, view, commit, parent.buffer.words, bodySize, parent.id);
      prepare = this.add(parent, view, buffer);
      this.byContent.set(key, prepare);
    }
    return prepare;
  }

  /** The prepare whose header is at words[at]. */
  at(words: Uint32Array, at: number): Prepare | undefined {
    return this.byFirstWord.get(words[at]!);
  }

  /** @param checksum - As `u128Text` prints it. */
  named(checksum: string): Prepare | undefined {
    return this.byFirstWord.get(Number.parseInt(checksum.slice(-8), 16));
  }

  private add(parent: Prepare | null, view: number, buffer: IoBuffer): Prepare {
    const { byFirstWord } = this;
    if (byFirstWord.has(buffer.words[0]!)) {
      throw new Error(`two checksums end like ${u128Text(buffer.words, 0)}`);
    }
    const op = parent === null ? 0 : parent.op + 1;
    const prepare = Object.freeze({ id: byFirstWord.size, op, view, parent, buffer });
    byFirstWord.set(buffer.words[0]!, prepare);
    return prepare;
  }
}

/** The prepare of this op in the log that ends with `head`; the head itself if the log is shorter. */
export function ancestor(head: Prepare, op: number): Prepare {
  let prepare = head;
  while (prepare.op > op) prepare = prepare.parent!;
  return prepare;
}

export function isInLog(prepare: Prepare, head: Prepare): boolean {
  return ancestor(head, prepare.op) === prepare;
}

export function nameOf({ op, view }: Prepare): string {
  return `op ${op} of view ${view}`;
}
