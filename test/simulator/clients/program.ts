/**
 * A program that uses our own client (`src/client`), as an application would: it opens accounts, moves money between them and looks
 * at both, several calls at a time, with timeouts and aborts; ends its client now and then, and makes a new one when that was evicted.
 * It repeats each call with an unknown outcome until the outcome is known.
 *
 *   pause ─▶ round: 1 to 4 calls ─▶ all settled ─▶ think ─▶ round …
 *               ▲                        │ the client is closed: another one
 *               └── something is unknown ┘
 *
 * Some rounds are streams instead: calls that do not wait for each other, and fill the window (call-order.ts).
 *
 * The real code begins below `createClient`: its promises only pass on the results of callbacks (`begin` of
 * `src/client/call.ts`). A promise would settle in a microtask, which one thread of simulated time never reaches; here
 * the program hears of it in an event of the same instant, like a microtask after everything that led to it.
 */
import * as forms from "../../../src/client/forms.ts";
import type { Link, LinkOwner } from "../../../src/client/link.ts";
import type { Queue } from "../../../src/client/queue.ts";
import type { Account, Transfer } from "../../../src/client/records.ts";
import { headerSize } from "../../../src/core/limits.ts";
import type { Prng } from "../../../src/core/prng.ts";
import { ErrorCodes } from "../../../src/core/request-error.ts";
import { isRead, Operation } from "../../../src/protocol/operations.ts";
import { isDiskNotice } from "../../../src/wire/disk-notice.ts";
import { Command, evictionHeader, frame, requestHeader } from "../../../src/wire/header.ts";
import { lanesMax } from "../../../src/wire/window.ts";
import { readInteger } from "../../reference/codec.ts";
import { makeAccount, makeTransfer } from "../../reference/make.ts";
import type { Checkers } from "../checkers/checkers.ts";
import { hex } from "../checkers/prepare.ts";
import type { Pause, World } from "../interfaces.ts";
import { hit, situation } from "../reach/hits.ts";
import { hostOf, portOf } from "../sockets.ts";
import { exponential, logarithmicRange } from "../streams.ts";
import { operationName } from "../words.ts";
import { CallOrder } from "./call-order.ts";
import { SimulatedPlatform } from "./client-platform.ts";
import {
  type Answered,
  accountStatuses,
  type Fact,
  Facts,
  Fate,
  transferStatuses,
} from "./facts.ts";
import { watchFirstCopies } from "./first-copy.ts";
import { type ClientLibrary, currentClient } from "./libraries.ts";
import { isMisjudged } from "./mischief.ts";

/** The state that all programs of a seed share. */
export interface ProgramHouse {
  readonly world: World;
  readonly checkers: Checkers;
  readonly counts: ProgramCounts;
}

export class ProgramCounts {
  answered = 0;
  answeredReleased = 0;
  notExecuted = 0;
  unknown = 0;
  askedAgain = 0;
  clients = 0;
  evictions = 0;
}

/** Of an account and of a transfer, both of which begin with their id. */
const eventSize = 128;

/** Calls of a round at most, transfers of a call, accounts that are opened. */
const callsMax = 4;
const transfersMax = 12;
const accountsMax = 6;
const streamCallsMax = 3 * lanesMax;

/** After this many rounds with an unknown outcome, calls have no time limit. */
const hastyRoundsMax = 3;

/** For the running digest, beside those of client.ts. */
const digestSent = 3;
const digestHeard = 4;
const digestEnded = 5;

const readPasses = situation("full disk: a program reads beside its waiting write");
const writesFull = situation("window: a program has a write in every lane");
const readsFull = situation("window: a program has a read in every lane");
const fullRepeated = situation("window: a program repeats a full window of writes");

type Found<Event> = Event & { readonly timestamp: bigint };

export class Program {
  private queue: Queue | null = null;
  private readonly accounts: Facts<Account>;
  private readonly transfers: Facts<Transfer>;
  /** Calls of this round that are not settled. */
  private open = 0;
  /** When this round began, or had its last answer. */
  private heardAtUs = 0;
  /** See `Pause`. */
  private reader = -1;
  private hastyRounds = 0;
  /** Of calls that have limits. */
  private readonly hurry: number;
  private readonly endShare: number;
  /** The last request that was sent. */
  private session = 0;
  private clientId = "";
  /** The ids of all events that have left the client. */
  private readonly sentIds = new Set<bigint>();
  /** Of the present client. */
  private order!: CallOrder;
  /** Of the next transfer, so that a lookup can ask for it too early. */
  private nextId: bigint;

  constructor(
    private readonly endpoint: number,
    private readonly house: ProgramHouse,
    private readonly random: Prng,
    private readonly library: ClientLibrary = currentClient,
  ) {
    const blame = (reason: string): never => this.house.world.fail(`${this.name}: ${reason}`);
    this.accounts = new Facts<Account>("account", accountStatuses, blame);
    this.transfers = new Facts<Transfer>("transfer", transferStatuses, blame);
    this.nextId = this.newId();
    const { patient, restless } = house.world.options;
    this.hurry = patient ? 0 : random.below(4) / 8;
    if (restless) this.endShare = 0.25;
    else this.endShare = patient || random.chance(0.5) ? 0 : random.range(1, 5) / 100;
  }

  private get name(): string {
    return `c${this.endpoint}`;
  }

  get pause(): Pause {
    const durationUs = this.open === 0 ? 0 : this.house.world.nowUs - this.heardAtUs;
    return { durationUs, reader: this.reader };
  }

  start(): void {
    this.after(this.random.below(this.house.world.options.retryUs + 1), () => this.round());
  }

  private after(delayUs: number, callback: () => void): void {
    this.house.world.after(delayUs, callback);
  }

  // ── The client ───────────────────────────────────────────────────────────────────────────────

  private createClient(): Queue {
    const { world, counts } = this.house;
    const { random } = this;
    const { Connection, Queue } = this.library;
    const platform = new SimulatedPlatform(
      world,
      world.clientSockets(this.endpoint)!,
      random,
      (message) => this.onWrite(message),
    );
    const order = new CallOrder(this.sentIds, (reason) => world.fail(`${this.name}: ${reason}`));
    this.order = order;
    const standbys = world.replicaTotal - world.replicaCount;
    const followerReads = world.replicaCount > 1 && random.chance(0.5) ? { standbys } : undefined;
    const makeLinks = (owner: LinkOwner, cluster: Uint32Array): readonly Link[] =>
      Array.from(
        { length: followerReads ? world.replicaTotal : world.replicaCount },
        (_, index) => {
          const address = { host: hostOf(index), port: portOf(index) };
          const listener: LinkOwner = {
            opened: (link) => owner.opened(link),
            lost: (link) => owner.lost(link),
            arrived: (link, memory, size) => {
              this.onMessage(index, memory.bytes.subarray(0, size));
              order.readsMayPass ||=
                memory.bytes[frame.at.command] === Command.pongClient && isDiskNotice(memory);
              if (this.losesReply(memory.bytes)) return;
              owner.arrived(link, memory, size);
              this.readBesideWrite();
            },
          };
          return new Connection(index, address, cluster, listener, undefined, platform);
        },
      );
    const hasty =
      this.hastyRounds < hastyRoundsMax && (world.options.restless || random.chance(this.hurry));
    const connectTimeoutMs = hasty
      ? logarithmicRange(random, 50, 30_000)
      : Number.POSITIVE_INFINITY;
    counts.clients += 1;
    world.note(this.name, "client", () => `number ${counts.clients}`);
    const noteReader = (reader: number): void => {
      this.reader = followerReads ? reader : -1;
    };
    const queue = new Queue(
      watchFirstCopies(makeLinks, world, noteReader),
      world.cluster,
      { connectTimeoutMs, onRequest: undefined, followerReads },
      platform,
    );
    if (this.library !== currentClient) return queue;
    // Any pace must be safe, and the real one seldom fills the window.
    for (const pace of random.chance(0.85) ? queue["paces"] : [])
      Object.defineProperty(pace, "nextAtMs", { value: 0 });
    world.onClient(queue);
    return queue;
  }

  /** A replica drops a reply if its queue is full, and the next one then overtakes it. That costs one short retry. */
  private losesReply(message: Uint8Array): boolean {
    const session = this.queue?.session;
    if (this.house.world.options.patient || !session?.hasWindow || !session.isSmooth) return false;
    return message[frame.at.command] === Command.reply && this.random.chance(0.03);
  }

  private endClient(): void {
    this.queue?.close(ErrorCodes.ERR_CLIENT_CLOSED);
    this.queue = null;
  }

  /** A client must have sent every request that is executed. */
  private onWrite(message: Uint8Array): void {
    const { world, checkers } = this.house;
    world.digest(digestSent, this.endpoint, message[0]!, message[1]!);
    if (message[frame.at.command] !== Command.request) return;
    const view = new DataView(message.buffer, message.byteOffset, message.length);
    this.session = Number(view.getBigUint64(requestHeader.at.session, true));
    this.clientId = hex(message, requestHeader.at.client);
    const number = view.getUint32(requestHeader.at.request, true);
    const first = checkers.replies.find(hex(message, frame.at.checksum)) === undefined;
    const operation = message[requestHeader.at.operation]!;
    const again = first ? "" : " again";
    world.note(this.name, "send", () => {
      return `${this.clientId.slice(0, 8)}/${number} ${operationName(operation)}${again}`;
    });
    if (view.getUint32(requestHeader.at.lane, true) === lanesMax)
      hit(isRead(operation) ? readsFull : first ? writesFull : fullRepeated);
    if (!first) return;
    checkers.replies.onSent(message, world.nowUs);
    if (operation !== Operation.createAccounts && operation !== Operation.createTransfers) return;
    for (let at = headerSize; at < message.length; at += eventSize) {
      this.sentIds.add(readInteger(message, at, 16));
    }
  }

  private onMessage(replica: number, message: Uint8Array): void {
    const { world, checkers, counts } = this.house;
    world.digest(digestHeard, this.endpoint, replica, message[0]! + 256 * message[1]!);
    const command = message[frame.at.command]!;
    if (command === Command.reply) checkers.replies.onReply(message);
    if (command !== Command.eviction) return;
    if (hex(message, evictionHeader.at.client) !== this.clientId) return;
    const reason = message[evictionHeader.at.reason]!;
    world.note(this.name, "end", () => `${this.clientId.slice(0, 8)} evicted for reason ${reason}`);
    counts.evictions += 1;
    if (
      checkers.sessions.has(this.clientId, this.session) &&
      !isMisjudged(world, replica, reason)
    ) {
      world.fail(`${this.name} was told that its session ${this.session} is gone`);
    }
  }

  // ── Rounds ───────────────────────────────────────────────────────────────────────────────────

  /** Something may have been executed, or not. */
  private get doubtful(): boolean {
    return [this.accounts, this.transfers].some((facts) => facts.with(Fate.unknown).length > 0);
  }

  private round(): void {
    const { world, checkers } = this.house;
    const { random } = this;
    if (world.enough && !this.doubtful) {
      if (random.chance(0.5)) this.endClient();
      return;
    }
    checkers.liveness.began(this.endpoint, "a round of calls", world.nowUs);
    checkers.liveness.check(world.nowUs);
    const streams =
      !this.doubtful &&
      this.accounts.with(Fate.there).length > 1 &&
      random.chance(this.queue?.session.hasWindow ? 0.5 : 0.1);
    const calls = streams ? random.range(lanesMax, streamCallsMax) : random.range(1, callsMax);
    this.open = calls;
    this.heardAtUs = world.nowUs;
    if (streams) this.stream(calls);
    else for (let call = 0; call < calls; call += 1) this.call();
    if (random.chance(this.endShare)) {
      // The program closes its client with calls in flight, or restarts.
      this.after(random.below(2 * world.options.retryUs), () => this.endClient());
    }
  }

  private settled(): void {
    const { world, checkers } = this.house;
    this.open -= 1;
    if (this.open > 0) return;
    this.hastyRounds = this.doubtful ? this.hastyRounds + 1 : 0;
    if (!this.doubtful) checkers.liveness.ended(this.endpoint, world.nowUs);
    const night = this.doubtful ? 0 : Math.max(0, world.nightUntilUs - world.nowUs);
    const { thinkUs, burst } = world.options;
    const think = this.random.chance(burst) ? 0 : exponential(this.random, thinkUs);
    // A program with an unknown outcome retries soon.
    const pause = this.doubtful ? Math.min(think, this.house.world.options.retryUs) : think;
    this.after(night + pause, () => this.round());
  }

  private call(): void {
    const { accounts, transfers, random } = this;
    const open = accounts.with(Fate.there);
    const doubtful = accounts.with(Fate.unknown);
    if (
      doubtful.length > 0 ||
      open.length < 2 ||
      (open.length < accountsMax && random.chance(0.1))
    ) {
      this.createAccounts(doubtful);
    } else if (transfers.with(Fate.unknown).length > 0 || random.chance(0.6)) {
      this.createTransfers(open);
    } else if (random.chance(0.3)) {
      this.lookupAccounts();
    } else {
      this.lookupTransfers();
    }
  }

  private stream(calls: number): void {
    const { random } = this;
    const gapUs = logarithmicRange(random, 1, 2000);
    const run = random.chance(0.6) ? lanesMax + 1 : random.range(1, 3);
    const next = (left: number, writes: boolean): void => {
      if (writes) this.createTransfers(this.accounts.with(Fate.there));
      else this.lookupRecent();
      if (left > 1)
        this.after(random.below(2 * gapUs), () =>
          next(left - 1, writes !== ((calls - left + 1) % run === 0)),
        );
    };
    next(calls, random.chance(0.7));
  }

  private lookupRecent(): void {
    this.queue ??= this.createClient();
    const { ids, check } = this.order.lookup(this.nextId);
    this.begin(forms.requestOf(forms.lookupTransfers, ids), check);
  }

  /** On full disks, a round would otherwise soon have nothing left but its writes. */
  private readBesideWrite(): void {
    const { queue, random } = this;
    if (this.open === 0 || !queue?.session.letsReadPass || !random.chance(0.1)) return;
    if (this.accounts.with(Fate.there).length === 0) return;
    hit(readPasses);
    this.open += 1;
    if (this.transfers.with(Fate.there).length > 0) this.lookupTransfers();
    else this.lookupAccounts();
  }

  private newId(): bigint {
    const { random } = this;
    let id = 1n;
    for (let word = 0; word < 4; word += 1) id = (id << 32n) | BigInt(random.u32());
    return BigInt.asUintN(128, id) | 1n;
  }

  private createAccounts(doubtful: Fact<Account>[]): void {
    const { accounts, random } = this;
    const fresh = Array.from({ length: random.range(doubtful.length > 0 ? 0 : 1, 3) }, () =>
      accounts.ask(makeAccount(this.newId())),
    );
    this.create(accounts, forms.createAccounts, doubtful, fresh);
  }

  private createTransfers(open: readonly Fact<Account>[]): void {
    const { transfers, random } = this;
    const doubtful = transfers.with(Fate.unknown).slice(0, transfersMax);
    const most = Math.min(transfersMax, this.house.world.options.eventsMax);
    const fresh = Array.from({ length: random.range(1, most) }, () => {
      const from = random.below(open.length);
      const to = (from + random.range(1, open.length - 1)) % open.length;
      const debit_account_id = open[from]!.event.id;
      const credit_account_id = open[to]!.event.id;
      const amount = BigInt(random.range(1, 1000));
      const id = this.nextId;
      this.nextId = this.newId();
      return transfers.ask(makeTransfer(id, debit_account_id, credit_account_id, amount));
    });
    this.queue ??= this.createClient();
    const onEnd = this.order.write(fresh[0]!.event.id);
    this.create(transfers, forms.createTransfers, doubtful, fresh, () =>
      onEnd(fresh[0]!.fate === Fate.there ? fresh[0]!.timestamp : null),
    );
  }

  private create<Event extends { readonly id: bigint }>(
    facts: Facts<Event>,
    form: Parameters<typeof forms.requestOf<Event, Answered>>[0],
    doubtful: readonly Fact<Event>[],
    fresh: readonly Fact<Event>[],
    onEnd = (): void => {},
  ): void {
    const asked = [...doubtful, ...fresh];
    // A concurrent retry in another call would require knowing which call executes first.
    for (const fact of doubtful) fact.fate = Fate.asked;
    this.house.counts.askedAgain += doubtful.length;
    const request = forms.requestOf(
      form,
      asked.map(({ event }) => event),
    );
    const ended = (results: readonly Answered[] | null, executed: boolean): void => {
      for (const [index, fact] of asked.entries()) {
        const again = index < doubtful.length;
        if (!executed && !again && this.sentIds.has(fact.event.id)) {
          const what = `event ${fact.event.id} was sent`;
          this.house.world.fail(`${this.name}: ${what}, but its call has the outcome none`);
        }
        if (results === null) facts.failed(fact, executed, again);
        else facts.answered(fact, results[index]!, again);
      }
      onEnd();
    };
    this.begin(
      request,
      (results) => ended(results, true),
      (executed) => ended(null, executed),
    );
  }

  private lookupAccounts(): void {
    const ids = this.some(this.accounts);
    this.begin(forms.requestOf(forms.lookupAccounts, ids), (found) => {
      this.accounts.lookedUp(ids, found, (asked, { code, ledger }) => {
        return asked.code === code && asked.ledger === ledger;
      });
    });
  }

  private lookupTransfers(): void {
    const ids = this.some(this.transfers);
    this.begin(forms.requestOf(forms.lookupTransfers, ids), (found: Found<Transfer>[]) => {
      this.transfers.lookedUp(ids, found, (asked, transfer) => {
        const { amount, debit_account_id, credit_account_id } = transfer;
        return (
          asked.amount === amount &&
          asked.debit_account_id === debit_account_id &&
          asked.credit_account_id === credit_account_id
        );
      });
    });
  }

  /** Ids whose fate is known, in no order. */
  private some<Event extends { readonly id: bigint }>(facts: Facts<Event>): bigint[] {
    const known = [...facts.with(Fate.there), ...facts.with(Fate.notThere)];
    const ids = new Set<bigint>();
    for (let count = 0; count < Math.min(known.length, 8); count += 1) {
      ids.add(known[this.random.below(known.length)]!.event.id);
    }
    return [...ids];
  }

  // ── Calls ────────────────────────────────────────────────────────────────────────────────────

  /** Makes a call as the client's methods do, possibly with a time limit. */
  private begin<Result>(
    request: forms.Request<Result>,
    onResult: (result: Result) => void,
    onFailed: (executed: boolean) => void = () => {},
  ): void {
    const { world, counts } = this.house;
    const { random } = this;
    this.queue ??= this.createClient();
    const hasty = this.hastyRounds < hastyRoundsMax && random.chance(this.hurry);
    const limitUs = hasty ? logarithmicRange(random, 1000, 20_000_000) : 0;
    const aborts = random.chance(0.3);
    const controller = new AbortController();
    const signal = hasty && aborts ? controller.signal : null;
    const timeoutMs = hasty && !aborts ? limitUs / 1000 : undefined;
    if (signal !== null) this.after(limitUs, () => controller.abort());
    const resolve = (result: Result): void => {
      this.after(0, () => {
        world.digest(digestEnded, this.endpoint, 0, 0);
        counts.answered += 1;
        if (this.library !== currentClient) counts.answeredReleased += 1;
        this.heardAtUs = world.nowUs;
        onResult(result);
        this.settled();
      });
    };
    const reject = (error: unknown): void => {
      this.after(0, () => {
        onFailed(this.failed(error));
        this.settled();
      });
    };
    try {
      const limits = this.library.checkOptions({ timeoutMs, signal }, Number.POSITIVE_INFINITY);
      this.library.begin(this.queue, request, limits, resolve, reject);
    } catch (error) {
      reject(error);
    }
  }

  /** @returns Whether the call may have been executed. */
  private failed(error: unknown): boolean {
    const { world, counts } = this.house;
    if (!(error instanceof this.library.RequestError)) throw error;
    const { code, outcome } = error;
    world.digest(digestEnded, this.endpoint, 1, outcome === "none" ? 0 : 1);
    world.note(this.name, "call failed", () => `${code}, outcome ${outcome}`);
    const meetsOldLevel = code === ErrorCodes.ERR_FORMAT_LEVEL && world.hasOldRelease === true;
    if (!expected.has(code) && !meetsOldLevel)
      world.fail(`${this.name}: a call failed: ${code}, ${error.message}`);
    const closed = code === ErrorCodes.ERR_CLIENT_EVICTED || code === ErrorCodes.ERR_CLIENT_CLOSED;
    // Another one may have been made meanwhile, which does no harm either.
    if (closed) this.endClient();
    if (outcome === "none") counts.notExecuted += 1;
    else counts.unknown += 1;
    return outcome !== "none";
  }

  /** The run is over: checks that the client's results were true. */
  finish(): void {
    const { ledger } = this.house.checkers;
    this.accounts.finish(ledger.accounts);
    this.transfers.finish(ledger.transfers);
  }
}

const expected: ReadonlySet<string> = new Set([
  ErrorCodes.ERR_CLIENT_CLOSED,
  ErrorCodes.ERR_CLIENT_EVICTED,
  ErrorCodes.ERR_UNREACHABLE,
  ErrorCodes.ERR_TIMEOUT,
  ErrorCodes.ERR_ABORTED,
]);
