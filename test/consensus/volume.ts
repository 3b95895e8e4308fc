/** A disk on which the file of a node (cluster.ts) must grow, through a real `GridGrowth`. Each step takes a tick. */
import { assert } from "../../src/core/assert.ts";
import { blockSize } from "../../src/core/limits.ts";
import { Errno } from "../../src/io/io.ts";
import { GridGrowth, startReserve } from "../../src/server/grid-growth.ts";
import { DataFileLayout } from "../../src/wal/data-file.ts";
import { encodeRequest, Operation } from "../reference/operations.ts";
import { tinyFormat } from "../replica/harness.ts";
import { Cluster, type Node } from "./cluster.ts";
import { wait } from "./schedules.ts";

export const mebibyte = 1024 * 1024;
export const { gridAt } = new DataFileLayout(tinyFormat);

/** Room for the reserve, the headroom and a few batches. Bytes. */
export const small = gridAt + startReserve + 8 * mebibyte;

export class Volume {
  fileBytes = gridAt;
  limitBytes = Number.POSITIVE_INFINITY;
  /** Of attempts to grow beyond the limit. */
  error: number = Errno.fileTooBig;
  private deferred: (() => void)[] = [];

  /** Before the node's first start. */
  constructor(private readonly node: Node) {
    node.disk = this;
  }

  /** At each start. */
  open(): GridGrowth {
    const deferred: (() => void)[] = [];
    this.deferred = deferred;
    return new GridGrowth({
      io: this.node.io,
      // No real file has this descriptor.
      file: { path: "file", fd: -1, sizeBytes: this.fileBytes, isDevice: false },
      gridAt,
      defer: (run) => deferred.push(run),
      onGrown: () => {},
      // As with a quota, the file system reports more than the file may have.
      freeBytes: () => 64 * mebibyte,
      preallocate: (sizeBytes) => {
        if (sizeBytes > this.limitBytes) return this.error;
        this.fileBytes = sizeBytes;
        return 0;
      },
    });
  }

  /** Before each tick: ends the growth that is under way. */
  step(): void {
    const { sizeBytes } = this.node.parts!.storage.grid;
    assert(gridAt + sizeBytes <= this.fileBytes, "the grid lies within the file");
    for (const run of this.deferred.splice(0)) run();
  }

  /** What is left of the file beyond the highest block. Bytes. */
  get leftBytes(): number {
    return this.fileBytes - gridAt - this.node.parts!.storage.grid.freeSet.high * blockSize;
  }
}

/** Three working replicas, of which replica 1 leads. By default, replica `index` has 6 MiB for the ledger. */
export function withSmallDisk(index: number, limitBytes = small - 2 * mebibyte): Cluster {
  const setUp = (node: Node): void => {
    const volume = new Volume(node);
    if (node.index === index) volume.limitBytes = limitBytes;
  };
  const cluster = new Cluster(3, { setUp });
  cluster.askTimes(2);
  wait(cluster, 1.5);
  return cluster;
}

/** The cluster's client sends so many requests of 4,000 accounts each, half a mebibyte, and is answered. */
export function grow(cluster: Cluster, requests: number): void {
  const { client } = cluster;
  for (let left = requests; left > 0; left -= 1) {
    const words = new Uint32Array(4000 * 32);
    for (let at = 0; at < words.length; at += 32) {
      // Id, ledger and code.
      [words[at], words[at + 1], words[at + 28], words[at + 29]] = [at, client.number + 1, 1, 1];
    }
    const body = encodeRequest(Operation.createAccounts, [new Uint8Array(words.buffer)]);
    cluster.answer(client.request(Operation.createAccounts, body));
  }
}
