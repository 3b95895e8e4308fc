/**
 * One run of the benchmark against a server that listens: registers the clients, creates the
 * accounts, drives the transfers with every client always having one request in flight or at a fixed rate, and
 * compares the balances with the totals that the workload kept.
 */
import { headerSize } from "../../core/limits.ts";
import { UserError } from "../../core/user-error.ts";
import { eventMax, Operation, operationResultSize } from "../../protocol/operations.ts";
import { statusCreated } from "../../protocol/status.ts";
import { Latencies } from "./latencies.ts";
import { RequestBuffer } from "./request-buffer.ts";
import { Schedule } from "./schedule.ts";
import { LoadSession, type SessionEvents, type Target, tooManyClients } from "./session.ts";
import { PendingBatch, Workload, type WorkloadOptions } from "./workload.ts";

/** A create result: timestamp (two words), status, reserved. */
const resultWords = operationResultSize[Operation.createTransfers]! / 4;
const resultStatusWord = 2;

const tickMs = 100;

/**
 * Clients that connect and register at the same time. A server logs registrations one by one and
 * drops what it cannot queue, so thousands at once would mostly wait for their own retries.
 */
const registeringMax = 32;

export interface RunOptions extends WorkloadOptions, Target {
  readonly clients: number;
  readonly batch: number;
  /** Transfers a second. Default: as many as the server takes. */
  readonly rate?: number | undefined;
}

type Phase = "accounts" | "transfers" | "balances";

interface RunHooks {
  /** Called as each phase begins, with nothing in flight. */
  onPhase(phase: Phase): void;
  /** Called several times a second with the phase's finished and total events. */
  onProgress(phase: Phase, done: number, all: number): void;
  /**
   * Called for each batch of transfers when its reply arrives. Milliseconds.
   * @param sentMs - Since the first batch was sent. With a rate, a late batch counts as sent when it was due.
   */
  onBatch(client: number, sentMs: number, latencyMs: number, events: number): void;
  /**
   * Called for each batch of transfers after it is built. The transfers start at words[at].
   * @param first - The first one's number, from 0.
   */
  onMade?(words: Uint32Array, at: number, first: number, events: number): void;
}

/** Totals of the accounts' balances. */
interface Totals {
  debitsPosted: bigint;
  creditsPosted: bigint;
  debitsPending: bigint;
  creditsPending: bigint;
}

export interface RunResult {
  readonly accountsMs: number;
  readonly transfersMs: number;
  readonly batches: number;
  /** With a rate: those that had to wait for a free client. */
  readonly batchesDelayed: number;
  /** Of whole batches, in milliseconds. */
  readonly latencyP50Ms: number;
  readonly latencyP99Ms: number;
  readonly latencyMaxMs: number;
  /** The longest gap between replies to batches of transfers, and its start relative to the first send. */
  readonly gapMs: number;
  readonly gapAtMs: number;
  /** CPU time of this process while the transfers ran. Seconds. */
  readonly generatorCpuS: number;
  readonly retries: number;
  /** Events per status, for events that were not created. */
  readonly refused: ReadonlyMap<number, number>;
  readonly totals: Totals;
  /** What is wrong with the totals, or undefined. */
  readonly imbalance: string | undefined;
}

/** A client and the two request buffers that it alternates between. */
interface Client {
  readonly session: LoadSession;
  readonly buffers: readonly [RequestBuffer, RequestBuffer];
  readonly pending: PendingBatch;
  /** The buffer in flight, or sent last. */
  current: 0 | 1;
  /** The other buffer holds a batch that waits to be sent. */
  filled: boolean;
  /** How long after it was due the batch in flight was sent. */
  lateMs: number;
}

export class Runner {
  private readonly workload: Workload;
  private readonly sessions: LoadSession[] = [];
  private readonly refused = new Map<number, number>();
  private readonly latencies = new Latencies();
  private schedule: Schedule<Client> | null = null;
  /** What `onReply` does in the present phase. */
  private handleReply: (session: LoadSession) => void = () => {};
  private handleFailure: (error: Error) => void = () => {};
  /** While transfers run, by `performance.now`. */
  private lastReplyMs = 0;
  private gapMs = 0;
  private gapStartMs = 0;
  private phase: Phase = "accounts";
  private done = 0;
  private all = 0;

  constructor(
    private readonly options: RunOptions,
    private readonly hooks: RunHooks,
  ) {
    this.workload = new Workload(options);
  }

  /** @throws {UserError} when the server cannot be reached or sends an invalid reply. */
  async run(): Promise<RunResult> {
    const timer = setInterval(() => {
      const nowMs = performance.now();
      for (const session of this.sessions) session.checkWait(nowMs);
      if (this.all > 0) this.hooks.onProgress(this.phase, this.done, this.all);
    }, tickMs);
    try {
      return await new Promise<RunResult>((resolve, reject) => {
        this.handleFailure = reject;
        this.phases().then(resolve, reject);
      });
    } finally {
      clearInterval(timer);
      this.schedule?.stop();
      for (const session of this.sessions) session.close();
    }
  }

  /** Builds no further batches. The transfer phase ends when the existing ones are answered. */
  endTransfers(): void {
    this.workload.end();
  }

  private async phases(): Promise<RunResult> {
    await this.register();
    this.checkBatchFits();

    this.begin("accounts", this.options.accounts);
    const accountsStartMs = performance.now();
    await this.createAccounts();
    const accountsMs = performance.now() - accountsStartMs;

    this.begin("transfers", this.options.transfers);
    const cpuBefore = process.cpuUsage();
    const transfersStartMs = performance.now();
    await this.createTransfers(transfersStartMs);
    const transfersMs = performance.now() - transfersStartMs;
    const cpu = process.cpuUsage(cpuBefore);

    this.begin("balances", this.options.accounts);
    const totals = await this.sumBalances();

    const [p50, p99, max] = this.latencies.percentiles([0.5, 0.99, 1]) as [number, number, number];
    return {
      accountsMs,
      transfersMs,
      batches: this.latencies.count,
      batchesDelayed: this.schedule?.delayed ?? 0,
      latencyP50Ms: p50,
      latencyP99Ms: p99,
      latencyMaxMs: max,
      gapMs: this.gapMs,
      gapAtMs: this.gapStartMs - transfersStartMs,
      generatorCpuS: (cpu.user + cpu.system) / 1e6,
      retries: this.sessions.reduce((sum, session) => sum + session.retries, 0),
      refused: this.refused,
      totals,
      imbalance: this.imbalance(totals),
    };
  }

  private begin(phase: Phase, all: number): void {
    this.phase = phase;
    this.done = 0;
    this.all = all;
    this.hooks.onPhase(phase);
  }

  private register(): Promise<void> {
    return new Promise((resolve) => {
      const { sessions, options } = this;
      let missing = options.clients;
      const startNext = (): void => {
        if (sessions.length === options.clients) return;
        sessions.push(new LoadSession(sessions.length, options, events));
      };
      const events: SessionEvents = {
        onRegistered: () => {
          missing -= 1;
          if (missing === 0) resolve();
          else startNext();
        },
        onReply: (session) => this.handleReply(session),
        onFailure: (sentence) => {
          // Once a client has registered, the cluster id cannot be the cause.
          const isCrowded = missing < options.clients && sentence.includes("connections are taken");
          this.handleFailure(new UserError(isCrowded ? tooManyClients : sentence));
        },
      };
      for (let index = 0; index < registeringMax; index += 1) startNext();
    });
  }

  private eventsPerRequest(operation: number): number {
    return eventMax(operation, this.sessions[0]!.batchSizeLimit);
  }

  private checkBatchFits(): void {
    const most = this.eventsPerRequest(Operation.createTransfers);
    if (this.options.batch > most) {
      throw new UserError(
        `the server takes at most ${most} transfers in one request; give --batch=${most} or less.`,
      );
    }
  }

  /** Sends batches of accounts one after the other and hands each reply to `onBatch`. */
  private overAccounts(
    operation: number,
    fill: (buffer: RequestBuffer, first: number, count: number) => void,
    onBatch: (session: LoadSession, count: number) => void,
  ): Promise<void> {
    const session = this.sessions[0]!;
    const { accounts } = this.options;
    const most = this.eventsPerRequest(operation);
    const buffer = new RequestBuffer(operation, Math.min(most, accounts));
    return new Promise((resolve) => {
      let next = 0;
      const sendNext = (): void => {
        const count = Math.min(most, accounts - next);
        if (count === 0) {
          resolve();
          return;
        }
        fill(buffer, next, count);
        next += count;
        session.send(buffer);
      };
      this.handleReply = () => {
        onBatch(session, buffer.events);
        this.done = next;
        sendNext();
      };
      sendNext();
    });
  }

  private createAccounts(): Promise<void> {
    return this.overAccounts(
      Operation.createAccounts,
      (buffer, first, count) => this.workload.fillAccounts(buffer, first, count),
      (session, count) => this.checkResults(session, count),
    );
  }

  private createTransfers(startMs: number): Promise<void> {
    const { batch, rate } = this.options;
    const clients = this.sessions.map(
      (session): Client => ({
        session,
        buffers: [
          new RequestBuffer(Operation.createTransfers, batch),
          new RequestBuffer(Operation.createTransfers, batch),
        ],
        pending: new PendingBatch(batch),
        current: 0,
        filled: false,
        lateMs: 0,
      }),
    );
    return new Promise((resolve) => {
      let busy = 0;
      this.lastReplyMs = startMs;
      this.handleReply = (session) => {
        const client = clients[session.index]!;
        const events = client.buffers[client.current].events;
        const sentAtMs = session.sentAtMs - client.lateMs;
        const latencyMs = session.latencyMs + client.lateMs;
        this.latencies.add(latencyMs);
        this.noteReply(sentAtMs + latencyMs);
        this.hooks.onBatch(session.index, sentAtMs - startMs, latencyMs, events);
        this.checkResults(session, events);
        this.done += events;
        if (client.filled) {
          if (this.schedule === null) this.sendFilled(client);
          else this.schedule.release(client);
        } else {
          busy -= 1;
          if (busy === 0) resolve();
        }
      };
      for (const client of clients) this.fillNext(client);
      // There may be fewer batches than clients.
      const senders = clients.filter(({ filled }) => filled);
      busy = senders.length;
      if (rate === undefined) {
        for (const client of senders) this.sendFilled(client);
        return;
      }
      this.schedule = new Schedule(senders, (1000 * batch) / rate, (client, dueMs) => {
        this.sendFilled(client);
        client.lateMs = Math.max(0, client.session.sentAtMs - dueMs);
      });
    });
  }

  private noteReply(nowMs: number): void {
    if (nowMs - this.lastReplyMs > this.gapMs) {
      this.gapMs = nowMs - this.lastReplyMs;
      this.gapStartMs = this.lastReplyMs;
    }
    this.lastReplyMs = nowMs;
  }

  /** Fills the buffer that is not in flight, unless nothing is left to send. */
  private fillNext(client: Client): void {
    if (this.workload.finished) return;
    const buffer = client.buffers[client.current === 0 ? 1 : 0];
    const first = this.workload.issued;
    this.workload.fillTransfers(buffer, this.options.batch, client.pending);
    this.hooks.onMade?.(buffer.words, headerSize / 4, first, buffer.events);
    client.filled = true;
  }

  private sendFilled(client: Client): void {
    client.current = client.current === 0 ? 1 : 0;
    client.filled = false;
    client.session.send(client.buffers[client.current]);
    // The next batch is made while the server works on this one.
    this.fillNext(client);
  }

  private checkResults(session: LoadSession, events: number): void {
    if (session.replyElements() !== events) {
      this.handleFailure(
        new UserError(`the server's reply does not hold one result for each of ${events} events.`),
      );
      return;
    }
    const { words } = session.reply;
    let at = headerSize / 4 + resultStatusWord;
    for (let index = 0; index < events; index += 1) {
      const status = words[at]!;
      if (status !== statusCreated) this.refused.set(status, (this.refused.get(status) ?? 0) + 1);
      at += resultWords;
    }
  }

  private async sumBalances(): Promise<Totals> {
    const totals: Totals = {
      debitsPosted: 0n,
      creditsPosted: 0n,
      debitsPending: 0n,
      creditsPending: 0n,
    };
    let found = 0;
    await this.overAccounts(
      Operation.lookupAccounts,
      (buffer, first, count) => this.workload.fillLookup(buffer, first, count),
      (session) => {
        const count = Math.max(0, session.replyElements());
        const words = session.reply.wide.subarray(headerSize / 8);
        for (let index = 0; index < count; index += 1) {
          const at = index * 16;
          totals.debitsPending += words[at + 2]! + (words[at + 3]! << 64n);
          totals.debitsPosted += words[at + 4]! + (words[at + 5]! << 64n);
          totals.creditsPending += words[at + 6]! + (words[at + 7]! << 64n);
          totals.creditsPosted += words[at + 8]! + (words[at + 9]! << 64n);
        }
        found += count;
      },
    );
    if (found !== this.options.accounts) {
      throw new UserError(
        `the server found ${found} of the ${this.options.accounts} accounts that it had created.`,
      );
    }
    return totals;
  }

  private imbalance(totals: Totals): string | undefined {
    if (totals.debitsPosted !== totals.creditsPosted) {
      return `posted debits are ${totals.debitsPosted}, posted credits ${totals.creditsPosted}`;
    }
    if (totals.debitsPending !== totals.creditsPending) {
      return `pending debits are ${totals.debitsPending}, pending credits ${totals.creditsPending}`;
    }
    // The workload's totals do not apply to a run in which events were refused.
    if (this.refused.size > 0) return undefined;
    if (totals.debitsPosted !== BigInt(this.workload.postedTotal)) {
      return `posted debits are ${totals.debitsPosted}, but ${this.workload.postedTotal} were sent`;
    }
    if (totals.debitsPending !== BigInt(this.workload.pendingTotal)) {
      return `pending debits are ${totals.debitsPending}, but ${this.workload.pendingTotal} were sent`;
    }
    return undefined;
  }
}
