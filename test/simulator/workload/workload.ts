/**
 * Generates the clients' requests for every operation of the ledger, drawn from the seed's mix. Shared by all clients
 * of a seed, so that what one creates another uses, while it is still being replicated.
 *
 * A request is a valid body (docs/protocol/operations.md leaves everything else to status codes); clients/mischief.ts
 * generates the requests that a server must refuse.
 */
import type { Prng } from "../../../src/core/prng.ts";
import { accountCodec, encodeArray, transferCodec } from "../../reference/codec.ts";
import { CopyOperation } from "../../reference/copies.ts";
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { encodeRequest, eventMax, isValidBody, Operation } from "../../reference/operations.ts";
import type { Account, Transfer } from "../../reference/records.ts";
import { AccountMaker } from "./accounts.ts";
import { CopyMaker } from "./copies.ts";
import { Knowledge } from "./knowledge.ts";
import { drawMix, type GivenMix, type Mix, overrideMix, SizePattern } from "./mix.ts";
import { ReadMaker } from "./reads.ts";
import type { Themes } from "./themes.ts";
import { type CoarseClock, TransferMaker } from "./transfers.ts";

export interface WorkloadOptions {
  /** Accounts that there will be, roughly. */
  readonly accounts: number;
  /** Events of a request at most. */
  readonly eventsMax: number;
  /** Of the clocks that stamp requests, if they are so coarse that it shows. */
  readonly coarseClock?: CoarseClock | null;
  readonly themes?: Themes | null;
  readonly mix?: GivenMix;
  /** The time of the last op. Only copies need it. */
  readonly now?: () => bigint;
  /** A request that takes the place of the next one, or null. */
  readonly instead?: (bodySizeMax: number) => GeneratedRequest | null;
}

export interface GeneratedRequest {
  readonly operation: number;
  readonly body: Uint8Array;
}

/** Operations whose bodies are one array without a trailer. */
const unbatched: ReadonlySet<number> = new Set([129, 130, 131, 132, 133, 134, 135, 136, 137]);

export class Workload {
  readonly mix: Mix;
  /** Requests made, by operation. */
  readonly made = new Map<number, number>();
  private readonly knowledge: Knowledge;
  private readonly accounts: AccountMaker;
  private readonly transfers: TransferMaker;
  private readonly reads: ReadMaker;
  private readonly copies: CopyMaker;

  /** @param ledger - The model, at the newest op that was executed. */
  constructor(
    private readonly random: Prng,
    private readonly options: WorkloadOptions,
    ledger: ReferenceLedger,
    drawn: Mix = drawMix(random),
  ) {
    const mix = overrideMix(options.themes?.adjust(drawn) ?? drawn, options.mix);
    this.mix = mix;
    this.knowledge = new Knowledge(ledger);
    this.accounts = new AccountMaker(random, mix, this.knowledge);
    this.transfers = new TransferMaker(random, mix, this.knowledge, options.coarseClock ?? null);
    this.reads = new ReadMaker(random, mix, this.knowledge);
    this.copies = new CopyMaker(random, this.knowledge, ledger, options.now ?? (() => 0n));
  }

  /** @param bodySizeMax - The server's batch_size_limit. */
  next(bodySizeMax: number, wanted?: number): GeneratedRequest {
    const other = wanted === undefined && this.options.instead?.(bodySizeMax);
    if (other) return other;
    this.knowledge.learn();
    const operation = wanted ?? this.operation();
    this.made.set(operation, (this.made.get(operation) ?? 0) + 1);
    if (operation === Operation.noop) return { operation, body: new Uint8Array(0) };
    const { random, mix } = this;
    const several = !unbatched.has(operation) && random.chance(mix.subBatchShare);
    const batches = several ? random.range(2, mix.subBatchesMax) : 1;
    let total = Math.min(this.size(), eventsThatFit(operation, bodySizeMax));
    for (;;) {
      const body = encodeRequest(operation, this.parts(operation, batches, total));
      const fits = body.length <= bodySizeMax && isValidBody(operation, body, bodySizeMax);
      if (fits) return { operation, body };
      total = Math.floor(total / 2);
    }
  }

  /** Accounts come first: without them everything else fails. */
  private operation(): number {
    const { random } = this;
    const missing = this.knowledge.open < Math.max(4, this.options.accounts / 8);
    if (missing && random.chance(0.7)) return Operation.createAccounts;
    const operation = this.mix.operations.pick(random);
    const creates = operation === 129 || operation === 138 || operation === 146;
    // Enough of them: mostly look instead.
    if (creates && this.hasAccounts && random.chance(0.6)) {
      return Operation.createTransfers;
    }
    return operation;
  }

  private get hasAccounts(): boolean {
    return this.knowledge.accounts.length >= this.options.accounts;
  }

  private size(): number {
    const { random } = this;
    const { eventsMax } = this.options;
    if (random.chance(0.01)) return 0;
    switch (this.mix.sizePattern) {
      case SizePattern.one:
        return random.chance(0.9) ? 1 : random.range(1, eventsMax);
      case SizePattern.full:
        return eventsMax;
      case SizePattern.uniform:
        return random.range(1, eventsMax);
      case SizePattern.mostlySmall:
        return random.range(1, random.chance(0.1) ? eventsMax : Math.ceil(eventsMax / 8));
      default:
        return random.chance(0.5) ? eventsMax : random.range(1, eventsMax);
    }
  }

  /** Sub-batches with `total` events between them. */
  private parts(operation: number, batches: number, total: number): Uint8Array[] {
    const parts: Uint8Array[] = [];
    // The limits of several queries must fit one reply.
    const limitMax = batches === 1 ? 8189 : Math.floor(2000 / batches);
    let left = total;
    for (let index = 1; index <= batches; index += 1) {
      const count = index === batches ? left : this.random.below(left + 1);
      left -= count;
      parts.push(this.part(operation, count, total - left - count, limitMax));
    }
    return parts;
  }

  private part(operation: number, count: number, before: number, limitMax: number): Uint8Array {
    switch (operation) {
      case Operation.createAccounts:
      case Operation.createAccountsSparse:
      case Operation.createAccountsUnbatched:
        return encodeArray(
          accountCodec,
          this.chained(this.accounts.batch(count, this.hasAccounts)),
        );
      case Operation.createTransfers:
      case Operation.createTransfersSparse:
      case Operation.createTransfersUnbatched:
        return encodeArray(transferCodec, this.chained(this.transferBatch(count, before)));
      case CopyOperation.accounts: {
        const events = this.chained(this.accounts.batch(count, false));
        return encodeArray(accountCodec, this.copies.accounts(events));
      }
      case CopyOperation.transfers: {
        const events = this.chained(this.transferBatch(count, before));
        return encodeArray(transferCodec, this.copies.transfers(events));
      }
      case Operation.lookupAccounts:
      case Operation.lookupAccountsUnbatched:
        return this.reads.ids(false, count);
      case Operation.lookupTransfers:
      case Operation.lookupTransfersUnbatched:
        return this.reads.ids(true, count);
      case Operation.queryAccounts:
      case Operation.queryAccountsUnbatched:
        return this.reads.queryFilter(false, limitMax);
      case Operation.queryTransfers:
      case Operation.queryTransfersUnbatched:
        return this.reads.queryFilter(true, limitMax);
      case Operation.getChangeEvents:
        return this.reads.changesFilter(limitMax);
      default:
        return this.reads.accountFilter(limitMax);
    }
  }

  private transferBatch(count: number, before: number): Transfer[] {
    const events = this.transfers.batch(count, before);
    this.options.themes?.apply(
      events.filter(({ id }) => this.knowledge.transfer(id) === undefined),
    );
    return events;
  }

  /** Links runs of events; seldom leaves the last chain open. */
  private chained<Event extends Account | Transfer>(events: Event[]): Event[] {
    const { random, mix } = this;
    if (!random.chance(mix.chainShare)) return events;
    let left = 0;
    for (const event of events) {
      if (left === 0 && random.chance(0.4)) left = random.range(2, 6);
      if (left > 1) event.flags |= 1;
      if (left > 0) left -= 1;
    }
    const last = events.at(-1);
    if (last !== undefined && random.chance(0.8)) last.flags &= ~1;
    return events;
  }
}

function eventsThatFit(operation: number, bodySizeMax: number): number {
  return Math.min(eventMax(operation, bodySizeMax), Math.floor(bodySizeMax / 128) - 4);
}
