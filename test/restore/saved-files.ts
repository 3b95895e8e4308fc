/** Moves data files between the cluster in memory and the disk, where commands can read them. */
import { closeSync, ftruncateSync, openSync, readSync, writeSync } from "node:fs";
import { join } from "node:path";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import type { Node } from "../consensus/cluster.ts";
import { temporaryFolder } from "../support/processes/server.ts";
import { MemoryFileIo } from "../wal/memory-file-io.ts";

const zeros = Buffer.alloc(2 ** 16);

/** @returns The path of a copy of the node's file. */
export function save({ io, index, format }: Node): string {
  const path = join(temporaryFolder(), `replica-${index}`);
  const fd = openSync(path, "w");
  const size = new DataFileLayout(format).blockAt(64);
  for (let at = 0; at < size; at += zeros.length) {
    const bytes = io.peek(at, zeros.length);
    if (!zeros.equals(bytes)) writeSync(fd, bytes, 0, zeros.length, at);
  }
  ftruncateSync(fd, size);
  closeSync(fd);
  return path;
}

/** Makes this file the stopped node's. */
export function load(node: Node, path: string): void {
  node.io = new MemoryFileIo(node.io.sizeBytes, node.index, undefined, { ordered: true });
  const fd = openSync(path, "r");
  const bytes = Buffer.alloc(zeros.length);
  for (let at = 0; readSync(fd, bytes.fill(0), 0, bytes.length, at) > 0; at += bytes.length) {
    if (!zeros.equals(bytes)) node.io.poke(at, bytes);
  }
  closeSync(fd);
}
