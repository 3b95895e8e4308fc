/**
 * Answers queries, one at a time, in slices:
 *
 *   begin ─▶ step ─▶ … ─▶ step: done ─▶ finish
 *             │ ▲
 *        line ▼ │
 *            visit        between two ops, where accounts cannot change
 *
 * The state machine has one `QueryRun` that answers immediately if memory holds the data and one slice is enough. A
 * longer query restarts in another `QueryRun`, interleaved with later ops. That one has its own reads, reply and
 * scratch memory.
 */
import { assert } from "../core/assert.ts";
import { AccountQueries } from "./account-queries.ts";
import { Action, operationAction } from "./action.ts";
import { ChangeEvents } from "./change-events.ts";
import type { LedgerState } from "./ledger-state.ts";
import { ReplyWriter } from "./reply-writer.ts";
import type { Request } from "./request.ts";
import type { LedgerStore, QueryStore } from "./store.ts";
import { TransferQueries } from "./transfer-queries.ts";

export class QueryRun {
  private readonly reply = new ReplyWriter();
  /** Each kind of query has its own memory, allocated on first use. */
  private ofTransfers: TransferQueries | null = null;
  private ofAccounts: AccountQueries | null = null;
  private ofChanges: ChangeEvents | null = null;
  private action: number = Action.none;

  /** @param onFetched - Called when a read ends, to continue the query. If null, queries use only memory. */
  constructor(
    private readonly state: LedgerState,
    private readonly store: LedgerStore,
    private readonly reads: QueryStore,
    private readonly batchSizeLimit: number,
    private readonly onFetched: (() => void) | null,
  ) {}

  private get transfers(): TransferQueries {
    const { state, reads, reply, onFetched } = this;
    this.ofTransfers ??= new TransferQueries(state, reads, reply, onFetched);
    return this.ofTransfers;
  }

  private get accounts(): AccountQueries {
    const { state, store, reads, reply, onFetched } = this;
    this.ofAccounts ??= new AccountQueries(state, store, reads, reply, onFetched);
    return this.ofAccounts;
  }

  private get changes(): ChangeEvents {
    const { state, reads, reply, batchSizeLimit, onFetched } = this;
    this.ofChanges ??= new ChangeEvents(state, reads, reply, batchSizeLimit, onFetched);
    return this.ofChanges;
  }

  /** The request must not change until the answer is complete. */
  begin(request: Request): void {
    this.action = operationAction[request.operation]!;
    this.reply.begin(request);
    if (this.action === Action.queryAccounts) this.accounts.begin(request);
    else if (this.action === Action.getChangeEvents) this.changes.begin(request);
    else this.transfers.begin(request);
  }

  /** Works for one slice. Returns how it ended: a `Progress`. */
  step(): number {
    if (this.action === Action.queryAccounts) return this.accounts.step();
    if (this.action === Action.getChangeEvents) return this.changes.step();
    return this.transfers.step();
  }

  /** Internal: see `StateMachine.visit`. Returns true when the query no longer needs the line. */
  visit(): boolean {
    if (this.action === Action.queryAccounts) return this.accounts.visit();
    assert(this.action === Action.getChangeEvents, "other queries need no accounts");
    return this.changes.visit();
  }

  /** Whether `visit` completes, or has completed, the answer. */
  get endsInLine(): boolean {
    return this.action === Action.queryAccounts && this.accounts.endsInLine;
  }

  /** Call once the answer is complete. Returns the length of the reply's body in bytes. */
  finish(): number {
    return this.reply.finish();
  }
}
