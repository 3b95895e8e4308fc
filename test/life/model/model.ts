/**
 * The model of a whole ledger: a list of events, and the state that they give. It imports nothing from src/.
 * A tool is modelled as a function from one list to another, from which a new model is built.
 *
 * Invariant: the state follows from `history` alone.
 */
import { ReferenceLedger } from "../../reference/ledger.ts";
import {
  type Account,
  created,
  type Transfer,
  TransferFlag,
  TransferStatus,
} from "../../reference/records.ts";
import { Book } from "./book.ts";
import {
  type Call,
  type Event,
  type Facts,
  hourMs,
  hourOf,
  type Outcome,
  type Post,
  startMs,
} from "./calls.ts";

export interface Past {
  readonly event: Event;
  readonly outcome: Outcome;
  /** The call that an application was told had succeeded. The event differs from it if a tool has changed that. */
  readonly acknowledged: Call | undefined;
}

const statusNames = new Map(Object.entries(TransferStatus).map(([name, code]) => [+code, name]));
export const statusName = (status: number): string =>
  status === created ? "ok" : (statusNames.get(status) ?? `${status}`);

export class Model {
  readonly history: Past[] = [];
  readonly plain = new ReferenceLedger();
  readonly books = new Map<string, Book>();
  hour = 0;

  static of(history: readonly Past[]): Model {
    const model = new Model();
    for (const { event, acknowledged } of history) model.apply(event, acknowledged);
    return model;
  }

  /** As an application's call, which is acknowledged if it succeeds. */
  call(call: Call): Outcome {
    const outcome = this.outcomeOf(call);
    const acknowledged = outcome.status === "ok" ? call : undefined;
    this.history.push({ event: call, outcome, acknowledged });
    return outcome;
  }

  /** As `call`, for one call or the entries of one list. */
  callTogether(calls: readonly Call[]): Outcome[] {
    const refusals = calls.length > 1 ? this.refusalsOf(calls as readonly Post[]) : null;
    return calls.map((call, at) =>
      this.call(refusals === null ? call : { ...(call as Post), refused: refusals[at]! }),
    );
  }

  refusalsOf(list: readonly Post[]): string[] | null {
    return this.books.get(list[0]!.book)!.refusalsOf(list, this.hour);
  }

  apply(event: Event, acknowledged?: Call): Outcome {
    const outcome = this.outcomeOf(event);
    this.history.push({ event, outcome, acknowledged });
    return outcome;
  }

  /** Takes back the last event, which was refused and so has changed no book. */
  dropRefusal(): void {
    this.history.pop();
  }

  /** Each event has a millisecond of its own. */
  private get timestamp(): bigint {
    return BigInt(startMs + this.hour * hourMs + this.history.length + 1) * 1_000_000n;
  }

  private outcomeOf(event: Event): Outcome {
    const { plain } = this;
    switch (event.kind) {
      case "accounts":
        plain.createAccounts([event.accounts], this.timestamp);
        return { status: "ok" };
      case "transfers": {
        const results = plain.createTransfers([event.chain], this.timestamp)[0]!;
        if (results[0]!.status !== created)
          return { status: results.map(({ status }) => statusName(status)).join() };
        const moved = event.chain.map(({ id }) => `${plain.transfers.get(id)!.amount}`);
        return { status: "ok", moved };
      }
      case "spend-ids":
        for (const id of event.ids) plain.usedUpIds.add(id);
        return { status: "ok" };
      case "free-ids":
        plain.usedUpIds.clear();
        return { status: "ok" };
      case "wait":
        return this.wait(event.hour);
      default:
        if (!this.books.has(event.book)) this.books.set(event.book, new Book());
        return this.books.get(event.book)!.apply(event, this.hour);
    }
  }

  private wait(hour: number): Outcome {
    this.hour = hour;
    const open = this.openTransfers();
    this.plain.pulse(this.timestamp);
    const transfers = open.filter((id) => this.plain.pendingStates.get(id) === "expired");
    const entries = [...this.books].flatMap(([name, book]) =>
      book.expireBefore(hour).map((key) => ({ book: name, key })),
    );
    return { status: "ok", expired: { entries, transfers } };
  }

  openTransfers(): bigint[] {
    return [...this.plain.pendingStates].flatMap(([id, state]) => (state === "pending" ? id : []));
  }

  balances(): Facts {
    const facts: Facts = new Map();
    for (const account of this.plain.accounts.values()) addAccount(account, facts);
    for (const [name, book] of this.books) book.addBalances(name, facts);
    return facts;
  }

  records(): Facts {
    const facts: Facts = new Map();
    for (const transfer of this.plain.transfers.values()) addTransfer(transfer, facts);
    for (const [name, book] of this.books) book.addRecords(name, facts);
    return facts;
  }
}

export function addAccount(account: Omit<Account, "reserved">, facts: Facts): void {
  const { id, flags, debits_posted, debits_pending, credits_posted, credits_pending } = account;
  const value = `debits ${debits_posted} + ${debits_pending}, credits ${credits_posted} + ${credits_pending}`;
  facts.set(`account ${id}`, `${value}, flags ${flags}`);
}

export function addTransfer(transfer: Transfer, facts: Facts): void {
  const { id, amount, debit_account_id, credit_account_id, pending_id, flags, timeout } = transfer;
  const deadline = hourOf(Number(transfer.timestamp / 1_000_000n) + 1000 * timeout);
  const until = flags & TransferFlag.pending && timeout > 0 ? `, until hour ${deadline}` : "";
  const value = `${amount} ${debit_account_id}>${credit_account_id}, flags ${flags}, of ${pending_id}`;
  facts.set(`transfer ${id}`, `${value}${until}`);
}
