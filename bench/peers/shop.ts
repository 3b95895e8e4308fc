/**
 * The load of an application: a marketplace whose accounts have random 128-bit ids, limits and history. An order is a
 * chain of three transfers through two hot accounts, with the order's id as user data:
 *
 *     buyer ──▶ clearing ──▶ seller
 *                   └──────▶ fees
 *
 * Half of the orders go to the merchants, a hundredth of the accounts, whose statements therefore fill a page. Building
 * and encoding the objects is timed, because an application pays for both. Every answer is checked.
 */

import { id, type Transfer, TransferFlags } from "../../src/client/index.ts";
import { Prng } from "../../src/core/prng.ts";
import { Latencies } from "../../src/tools/benchmark/latencies.ts";
import { measureCpu, type ServersCpu } from "./cpu.ts";
import type { Figure, Reading, Session } from "./scenarios.ts";

export const statementLimit = 100;
const chainLength = 3;
const batchEvents = 8189;
const batchChains = Math.floor(batchEvents / chainLength);
const transfersPerAccount = 8;
const [deposit, price, fee] = [1_000_000_000n, 1000n, 30n];

function transfer(
  debit: bigint,
  credit: bigint,
  amount: bigint,
  order: bigint,
  flags: number,
): Transfer {
  return {
    id: id(),
    debit_account_id: debit,
    credit_account_id: credit,
    amount,
    pending_id: 0n,
    user_data_128: order,
    user_data_64: 0n,
    user_data_32: 0,
    timeout: 0,
    ledger: 1,
    code: 1,
    flags,
    timestamp: 0n,
  };
}

/** Lets each caller repeat `work` while `goesOn`. The figure is the sum of its results per second. */
async function rate(
  serversS: ServersCpu,
  callers: readonly Session[],
  goesOn: () => boolean,
  work: (session: Session) => Promise<number>,
): Promise<Figure> {
  const latencies = new Latencies();
  const cpuPer = measureCpu(serversS);
  const startMs = performance.now();
  let total = 0;
  await Promise.all(
    callers.map(async (session) => {
      while (goesOn()) {
        const sentMs = performance.now();
        const done = await work(session);
        total += done;
        latencies.add(performance.now() - sentMs);
      }
    }),
  );
  const value = total / ((performance.now() - startMs) / 1000);
  const cpu = cpuPer(total);
  const [p99Ms, slowestMs] = latencies.percentiles([0.99, 1]) as [number, number];
  return { value, p99Ms, slowestMs, ...cpu };
}

export class Shop {
  private readonly random = new Prng(42);
  private readonly clearing = this.randomId();
  private readonly fees = this.randomId();
  private readonly members: readonly bigint[];
  private readonly merchants: number;
  /** Per member: its transfers that were sent, and that were answered before the current row began. */
  private readonly sent: Uint32Array;
  private settled = new Uint32Array(0);
  private orders = 0;

  constructor(
    private readonly connect: () => Promise<Session>,
    private readonly transfers: number,
    private readonly serversS: ServersCpu = () => Number.NaN,
  ) {
    const length = Math.ceil(transfers / transfersPerAccount);
    this.members = Array.from({ length }, () => this.randomId());
    this.merchants = Math.ceil(length / 100);
    this.sent = new Uint32Array(length).fill(1);
  }

  /** Creates and funds the accounts, and then times the orders. */
  load(): Promise<Figure> {
    return this.withSessions(1, async (sessions) => {
      const session = sessions[0]!;
      await session.createAccounts([this.clearing, this.fees], false);
      for (let first = 0; first < this.members.length; first += batchEvents) {
        const ids = this.members.slice(first, first + batchEvents);
        await session.createAccounts(ids, true);
        await session.post(ids.map((member) => transfer(this.clearing, member, deposit, 0n, 0)));
      }
      await session.maintain?.();
      return this.timeOrders(session);
    });
  }

  loadAgain(): Promise<Figure> {
    return this.withSessions(1, (sessions) => this.timeOrders(sessions[0]!));
  }

  /** The next batch is built while one is under way. */
  private async timeOrders(session: Session): Promise<Figure> {
    const orders = this.orders + Math.ceil(this.transfers / chainLength);
    const figure = await rate(
      this.serversS,
      [session, session],
      () => this.orders < orders,
      () => this.order(session, Math.min(batchChains, orders - this.orders)),
    );
    await session.maintain?.();
    return figure;
  }

  /** Requests per second. An untimed half as long comes first, unless the row is cold. */
  read({ kind, clients, cold }: Reading, seconds: number): Promise<Figure> {
    this.settled = this.sent.slice();
    return this.withSessions(clients, async (sessions) => {
      const lasting = (ms: number): Promise<Figure> => {
        const endMs = performance.now() + ms;
        const ask = (session: Session) => this.ask(session, kind).then(() => 1);
        return rate(this.serversS, sessions, () => performance.now() < endMs, ask);
      };
      if (!cold) await lasting(seconds * 500);
      return lasting(seconds * 1000);
    });
  }

  private ask(session: Session, kind: Reading["kind"]): Promise<unknown> {
    const { random, members } = this;
    if (kind === "page") return this.statement(session, random.below(this.merchants));
    const member = random.below(members.length);
    if (kind === "balance") return this.balance(session, member);
    if (kind === "statement") return this.statement(session, member);
    const tenth = random.below(10);
    if (tenth < 7) return this.balance(session, member);
    return tenth === 7 ? this.statement(session, member) : this.order(session, 1);
  }

  private async balance(session: Session, member: number): Promise<void> {
    const credits = await session.credits(this.members[member]!);
    if (credits < deposit) throw new Error(`a funded account has credits of ${credits}`);
  }

  private async statement(session: Session, member: number): Promise<void> {
    const rows = await session.statement(this.members[member]!);
    if (rows < Math.min(statementLimit, this.settled[member]!) || rows > this.sent[member]!) {
      throw new Error(`a statement has ${rows} of ${this.sent[member]} transfers`);
    }
  }

  private order(session: Session, count: number): Promise<number> {
    const { random, members, clearing, sent } = this;
    const batch: Transfer[] = [];
    for (let index = 0; index < count; index += 1) {
      const buyer = random.below(members.length);
      const seller = random.below(this.orders % 2 === 0 ? this.merchants : members.length);
      const order = id();
      batch.push(
        transfer(members[buyer]!, clearing, price, order, TransferFlags.linked),
        transfer(clearing, members[seller]!, price - fee, order, TransferFlags.linked),
        transfer(clearing, this.fees, fee, order, 0),
      );
      sent[buyer]! += 1;
      sent[seller]! += 1;
      this.orders += 1;
    }
    return session.post(batch).then(() => count * chainLength);
  }

  /** Afterwards, the fees must be those of all orders. */
  private async withSessions(
    count: number,
    use: (sessions: readonly Session[]) => Promise<Figure>,
  ): Promise<Figure> {
    const sessions = await Promise.all(Array.from({ length: count }, () => this.connect()));
    const figure = await use(sessions);
    const fees = await sessions[0]!.credits(this.fees);
    if (fees !== fee * BigInt(this.orders)) {
      throw new Error(`${this.orders} orders have paid fees of ${fees}`);
    }
    await Promise.all(sessions.map((session) => session.close()));
    return figure;
  }

  private randomId(): bigint {
    let value = 0n;
    for (let part = 0; part < 8; part += 1) {
      value = (value << 16n) | BigInt(this.random.below(0x1_0000));
    }
    return value;
  }
}
