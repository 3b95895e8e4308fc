/**
 * The clients that have requests in the primary's queue or pipeline: how many, and the number of the last.
 *
 * Invariant: while a client is here, the primary takes only higher numbers from it. So no request is in flight twice.
 */
import { assert } from "../../core/assert.ts";
import { U128Map } from "../../core/u128-map.ts";

export class ClientsInFlight {
  private readonly places: U128Map;
  private readonly counts: Uint32Array;
  private readonly lasts: Uint32Array;
  private readonly free: number[] = [];

  constructor(requestsMax: number) {
    this.places = new U128Map(requestsMax);
    this.counts = new Uint32Array(requestsMax);
    this.lasts = new Uint32Array(requestsMax);
  }

  get count(): number {
    return this.places.count;
  }

  requestsOf(words: Uint32Array, clientAt: number): number {
    const place = this.places.get(words, clientAt);
    return place === -1 ? 0 : this.counts[place]!;
  }

  lastOf(words: Uint32Array, clientAt: number): number {
    const place = this.places.get(words, clientAt);
    assert(place !== -1, "the client has a request in flight");
    return this.lasts[place]!;
  }

  add(words: Uint32Array, clientAt: number, request: number): void {
    let place = this.places.get(words, clientAt);
    if (place === -1) {
      // While none is free, the places in use have no gaps.
      place = this.free.pop() ?? this.count;
      this.places.set(words, clientAt, place);
      this.counts[place] = 0;
    }
    this.counts[place]! += 1;
    this.lasts[place] = request;
  }

  /** A request was executed, skipped or dropped. On a follower, this finds nothing. */
  remove(words: Uint32Array, clientAt: number): void {
    const place = this.places.get(words, clientAt);
    if (place === -1) return;
    this.counts[place]! -= 1;
    if (this.counts[place]! > 0) return;
    this.places.delete(words, clientAt);
    this.free.push(place);
  }

  clear(): void {
    this.places.clear();
    this.free.length = 0;
  }
}
