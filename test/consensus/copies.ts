/** Copies of data files, and replicas that are made of them. */
import { expect } from "vitest";
import { Completion } from "../../src/io/io.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import { type AdoptedLog, adoptCopy } from "../../src/server/adopt-copy.ts";
import { TestClient } from "../replica/test-client.ts";
import { MemoryFileIo, memoryBuffer } from "../wal/memory-file-io.ts";
import type { Cluster, Node } from "./cluster.ts";

const zeros = new Uint8Array(64 * 1024);

/** What a program that copies files leaves: nothing of it is durable yet. */
export function copyOf(source: MemoryFileIo): MemoryFileIo {
  const copy = new MemoryFileIo(source.sizeBytes, 3);
  const buffer = memoryBuffer(zeros.length);
  const done = new Completion(() => {});
  for (let at = 0; at < source.sizeBytes; at += zeros.length) {
    source.read(done, 0, buffer, 0, zeros.length, at);
    source.run();
    if (Buffer.compare(buffer.bytes, zeros) === 0) continue;
    copy.write(done, 0, buffer, 0, zeros.length, at, false);
    copy.run();
  }
  return copy;
}

let files = 100;

/** A client that knows nothing of the cluster's past. */
export function newClient(cluster: Cluster): void {
  files += 1;
  Object.assign(cluster, { client: new TestClient(files) });
}

/** Makes the node's file of this one; then the power fails. */
export function restore(
  node: Node,
  source: MemoryFileIo,
  fromBackup = false,
  madeAt = 0,
  nonce?: Uint32Array,
  keepsHistory = false,
): AdoptedLog {
  const io = copyOf(source);
  let adopted: AdoptedLog | null = null;
  files += 1;
  const fileId = Uint32Array.of(files, madeAt);
  adoptCopy(
    {
      io,
      file: 0,
      replica: node.index,
      fileId,
      release: ownRelease,
      endsSessions: fromBackup,
      nonce,
      keepsHistory,
    },
    (error, log) => {
      expect(error).toBe(null);
      adopted = log;
    },
  );
  io.run();
  node.io = io.afterCrash(4);
  return adopted!;
}
