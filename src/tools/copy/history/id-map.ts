/**
 * A map with 128-bit keys that holds as many entries as the heap allows, and fails with a sentence before the heap is
 * full. A plain Map stops at 2^24 entries, and hashes only the low 64 bits of a bigint.
 */
import { getHeapStatistics } from "node:v8";
import { formatCount } from "../../../core/count-text.ts";
import { UserError } from "../../../core/user-error.ts";

const shardCount = 61;
const entriesPerCheck = 16_384;
const heapShareMax = 0.75;
/** The heap's limit includes up to this much for young objects, where entries do not stay. Bytes. */
const youngSizeMax = 192 * 2 ** 20;
const safeMax = BigInt(Number.MAX_SAFE_INTEGER);

type Key = number | string;

const keyOf = (id: bigint): Key => (id <= safeMax ? Number(id) : id.toString(16));

export class IdMap<Value> {
  size = 0;
  private readonly shards = Array.from({ length: shardCount }, () => new Map<Key, Value>());

  get(id: bigint): Value | undefined {
    const key = keyOf(id);
    return this.shardOf(key).get(key);
  }

  /** @throws {UserError} if memory is short. */
  set(id: bigint, value: Value): void {
    const key = keyOf(id);
    const shard = this.shardOf(key);
    const sizeBefore = shard.size;
    if (shard.set(key, value).size === sizeBefore) return;
    this.size += 1;
    if (this.size % entriesPerCheck !== 0) return;
    const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics();
    if (used < heapShareMax * Math.max(limit / 2, limit - youngSizeMax)) return;
    throw new UserError(
      `${formatCount(this.size)} accounts or holds fill the memory that Node.js allows; ` +
        "raise it with NODE_OPTIONS=--max-old-space-size=MEBIBYTES.",
    );
  }

  delete(id: bigint): void {
    const key = keyOf(id);
    if (this.shardOf(key).delete(key)) this.size -= 1;
  }

  *values(): Generator<Value> {
    for (const shard of this.shards) yield* shard.values();
  }

  private shardOf(key: Key): Map<Key, Value> {
    if (typeof key === "number") return this.shards[key % shardCount]!;
    let sum = 0;
    for (let at = 0; at < key.length; at += 1) sum = (sum * 31 + key.charCodeAt(at)) & 0xff_ffff;
    return this.shards[sum % shardCount]!;
  }
}
