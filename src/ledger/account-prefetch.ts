/**
 * The prefetch of create_accounts. It looks up the accounts that already exist, unless all are in memory. It also
 * checks whether a transfer has the timestamp of an imported account, which may read transfers from disk.
 *
 * That check skips timestamps newer than every transfer. It also skips timestamps that a new account can no longer
 * have, so that a retried request causes no such reads.
 */
import { assert } from "../core/assert.ts";
import { u64CompareAt } from "../core/u128.ts";
import { eventsMax } from "../protocol/operations.ts";
import { AccountFlag } from "../protocol/records.ts";
import type { LedgerState } from "./ledger-state.ts";
import { recordConstants } from "./record-constants.ts";
import type { LedgerStore } from "./store.ts";
import { TimeSearch } from "./time-search.ts";

const { recordWords, codeFlagsWord, timestampWord } = recordConstants;
const noSearch = -1;

export class AccountPrefetch {
  private readonly search: TimeSearch;
  /** Per event: the number of its search, or `noSearch`. */
  private readonly searches = new Int16Array(eventsMax);

  constructor(
    private readonly state: LedgerState,
    store: LedgerStore,
    private readonly onFetched: () => void,
  ) {
    assert(eventsMax <= 0x7fff, "a search has a number");
    this.search = new TimeSearch(store, eventsMax, onFetched);
  }

  /** Starts the searches that the events need; `step` completes them. */
  gather(words: Uint32Array, at: number, events: number, copies: boolean): void {
    assert(events <= eventsMax, "a request has a bounded number of events");
    const { state, search } = this;
    search.begin(state.transferTimes);
    const { complete } = state;
    for (let event = 0; event < events; event += 1) {
      const eventAt = at + event * recordWords;
      const flags = words[eventAt + codeFlagsWord]! >>> 16;
      const sought =
        (copies || (flags & AccountFlag.imported) !== 0) &&
        u64CompareAt(words, eventAt + timestampWord, state.lastTransferTime, 0) <= 0 &&
        u64CompareAt(words, eventAt + timestampWord, state.lastAccountTime, 0) > 0;
      if (!complete) state.wantAccount(words, eventAt);
      this.searches[event] = sought ? search.add(words, eventAt + timestampWord) : noSearch;
    }
  }

  /** Returns false if it must wait for a fetch. Call it again after the callback. */
  step(): boolean {
    return this.search.step() && this.state.bring(this.onFetched);
  }

  /** True when a transfer has the timestamp of this imported event. */
  timeTaken(event: number): boolean {
    const search = this.searches[event]!;
    return search !== noSearch && this.search.isTime(search);
  }
}
