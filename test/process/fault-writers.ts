/**
 * Load that keeps the fate of every call. Each call creates one transfer of amount 1 with a new id, and is never
 * repeated. Afterwards the ledger must hold exactly what the callers were told.
 */
import { expect } from "vitest";
import { type ExtendedClient, type Outcome, RequestError } from "../../src/client/index.ts";
import { makeAccount, makeQueryFilter, makeTransfer } from "../reference/make.ts";
import { created, type Transfer } from "../reference/records.ts";
import { pause } from "../support/processes/fault-load.ts";

export type Create = (
  transfers: Transfer[],
) => Promise<readonly { readonly timestamp: bigint; readonly status: number }[]>;

export interface Call {
  readonly id: bigint;
  readonly writer: string;
  readonly ledger: number;
  readonly outcome: "created" | Outcome;
  /** Set if it was created. */
  readonly timestamp?: bigint;
  /** Set if it failed. */
  readonly error?: RequestError;
}

const ledgers = [1, 2];
/** Between two calls of a writer. It leaves processor time for the replicas and for other tests. */
const pauseMs = 5;

const debitOf = (ledger: number): bigint => BigInt(10 * ledger);
const creditOf = (ledger: number): bigint => BigInt(10 * ledger + 1);

export class Writers {
  /** In the order in which they settled. */
  readonly calls: Call[] = [];
  /** The id of the latest call. */
  lastId = 0n;
  private stopped = false;
  private readonly names: string[] = [];
  private readonly runs: Promise<void>[] = [];
  private failure: Error | null = null;

  /** @param auditor - May write in all ledgers. */
  constructor(private readonly auditor: ExtendedClient) {}

  async prepare(): Promise<void> {
    const accounts = ledgers.flatMap((ledger) =>
      [debitOf(ledger), creditOf(ledger)].map((id) => makeAccount(id, { ledger })),
    );
    const results = await this.auditor.createAccounts(accounts);
    expect(results.map(({ status }) => status)).toEqual(accounts.map(() => created));
  }

  /** Calls until `stop`, one call at a time. */
  start(writer: string, ledger: number, create: Create): void {
    this.names.push(writer);
    const run = async (): Promise<void> => {
      while (!this.stopped) {
        await this.call(writer, ledger, create);
        await pause(pauseMs);
      }
    };
    this.runs.push(
      run().catch((error: Error) => {
        this.failure ??= error;
      }),
    );
  }

  /** Rejects unless the transfer is created or the call fails with a `RequestError`. */
  async call(writer: string, ledger: number, create: Create): Promise<Call> {
    this.lastId += 1n;
    const begun = { id: this.lastId, writer, ledger };
    const transfer = makeTransfer(begun.id, debitOf(ledger), creditOf(ledger), 1n, { ledger });
    let call: Call;
    try {
      const { status, timestamp } = (await create([transfer]))[0]!;
      // `exists` would mean that the request was executed twice.
      expect(status, `the status of transfer ${begun.id}`).toBe(created);
      call = { ...begun, outcome: "created", timestamp };
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      call = { ...begun, outcome: error.outcome, error };
    }
    this.calls.push(call);
    return call;
  }

  /** Resolves with the first call that settles from now on and passes the test. */
  async next(wanted: (call: Call) => boolean): Promise<Call> {
    for (let index = this.calls.length; ;) {
      if (this.failure !== null) throw this.failure;
      if (this.stopped) throw new Error("the writers have stopped");
      const call = this.calls[index];
      if (call === undefined) await pause(pauseMs);
      else if (wanted(call)) return call;
      else index += 1;
    }
  }

  /** Resolves with one call of each writer, in the order of `start`. All of them begin from now on. */
  round(): Promise<Call[]> {
    const { lastId } = this;
    return Promise.all(
      this.names.map((name) => this.next(({ id, writer }) => writer === name && id > lastId)),
    );
  }

  /** Waits for the calls under way. */
  async stop(): Promise<void> {
    this.abandon();
    await Promise.all(this.runs);
    if (this.failure !== null) throw this.failure;
  }

  abandon(): void {
    this.stopped = true;
  }

  /** After `stop`. A call with an unknown outcome may or may not be in the ledger. */
  async verify(): Promise<void> {
    expect(this.calls.length).toBe(Number(this.lastId));
    const stored = await this.allTransfers();
    const timestamps = new Map(stored.map(({ id, timestamp }) => [id, timestamp]));
    expect(timestamps.size).toBe(stored.length);
    const wrong = this.calls.filter(
      ({ id, outcome, timestamp }) => outcome !== "unknown" && timestamps.get(id) !== timestamp,
    );
    expect(wrong, "calls that the ledger contradicts").toEqual([]);
    for (const ledger of ledgers) {
      const count = BigInt(stored.filter((transfer) => transfer.ledger === ledger).length);
      expect(await this.auditor.lookupAccounts([debitOf(ledger), creditOf(ledger)])).toMatchObject([
        { debits_posted: count, credits_posted: 0n },
        { debits_posted: 0n, credits_posted: count },
      ]);
    }
  }

  private async allTransfers(): Promise<Transfer[]> {
    const all: Transfer[] = [];
    for (;;) {
      const timestamp_min = (all.at(-1)?.timestamp ?? 0n) + 1n;
      const page = await this.auditor.queryTransfers(
        makeQueryFilter({ timestamp_min, limit: 200 }),
      );
      if (page.length === 0) return all;
      all.push(...page);
    }
  }
}
