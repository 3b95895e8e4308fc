/**
 * An application: one client, and its open books with whatever they have cached.
 *
 * Invariant: it keeps both until it is evicted or the cluster has other addresses, as a real one would.
 */
import { momentOf } from "../../../src/books/calendar.ts";
import {
  type Books,
  type Entry,
  type Expectation,
  type NewEntry,
  type NewLine,
  openBooks,
  Refused,
} from "../../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../../src/client/index.ts";
import { ErrorCodes, RequestError } from "../../../src/core/request-error.ts";
import {
  type AskedLine,
  accountRules,
  type Bound,
  byList,
  type Call,
  type Currency,
  decimals,
  type Line,
  limitedBy,
  linesText,
  type Outcome,
  type Post,
  secondsOf,
  sideOf,
} from "../model/calls.ts";
import { statusName } from "../model/model.ts";
import { clusterId } from "./cluster.ts";

/** Only for a life that hangs. */
const timeoutMs = 120_000;
const endedCodes: readonly string[] = [ErrorCodes.ERR_CLIENT_EVICTED, ErrorCodes.ERR_CLIENT_CLOSED];

/** Refusals that the model does not tell apart. */
const refusalNames: Readonly<Record<string, string>> = {
  below_minimum: "beyond_limit",
  above_maximum: "beyond_limit",
  hold_expired: "hold_ended",
};

/** The version that each guarded entry was first sent with. A repeated call has the same. */
const versions = new WeakMap<Post, string>();

interface Answer extends Outcome {
  /** When the entry, or each account or transfer, was recorded. */
  readonly timesNs?: readonly bigint[];
}

export class Application {
  /** How many clients it has had. */
  connections = 0;
  private ports = "";
  private current: ExtendedClient | null = null;
  private readonly opened = new Map<string, Promise<Books>>();

  constructor(readonly name: string) {}

  get client(): ExtendedClient {
    if (this.current === null) this.connections += 1;
    this.current ??= createClient({
      cluster_id: clusterId,
      replica_addresses: this.ports.split(","),
      timeoutMs,
      connectTimeoutMs: timeoutMs,
    });
    return this.current;
  }

  books(book: string): Promise<Books> {
    if (!this.opened.has(book))
      this.opened.set(book, openBooks(this.client, { book, by: this.name }));
    return this.opened.get(book)!;
  }

  useAddresses(ports: readonly number[]): void {
    if (ports.join() !== this.ports) this.close();
    this.ports = ports.join();
  }

  close(): void {
    this.current?.destroy();
    this.current = null;
    this.opened.clear();
  }

  /** Repeats the work once with a new client if the old one is evicted. */
  async connected<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof RequestError && endedCodes.includes(error.code))) throw error;
      this.close();
      return work();
    }
  }

  /** Sends the calls at once. A repeated entry has the status "replayed". */
  send(calls: readonly Call[]): Promise<Answer[]> {
    const sendGroup = async (group: Call[]): Promise<Answer[]> =>
      group.length > 1 ? this.sendList(group as Post[]) : [await this.sendOne(group[0]!)];
    const groups = byList(calls, (call) => call);
    return this.connected(async () => (await Promise.all(groups.map(sendGroup))).flat());
  }

  private async sendList(posts: readonly Post[]): Promise<Answer[]> {
    const books = await this.books(posts[0]!.book);
    const items = await Promise.all(
      posts.map(async (post) => ({ key: post.key, entry: await entryOf(post, books) })),
    );
    const results = await books.postMany(items, { atomic: true });
    return Promise.all(
      results.map(async (result, at) =>
        result.status === "refused"
          ? refusalOf(result)
          : answerOf((await books.entry(posts[at]!.key))!, result.status === "replayed"),
      ),
    );
  }

  private async sendOne(call: Call): Promise<Answer> {
    if (call.kind === "accounts" || call.kind === "transfers") {
      const results = await (call.kind === "accounts"
        ? this.client.createAccounts([...call.accounts])
        : this.client.createTransfers([...call.chain]));
      const statuses = results.map(({ status }) => statusName(status));
      const status = statuses.every((one) => one === "ok") ? "ok" : statuses.join();
      return { status, timesNs: results.map(({ timestamp }) => timestamp) };
    }
    const books = await this.books(call.book);
    try {
      switch (call.kind) {
        case "post": {
          const posted = await books.post(call.key, await entryOf(call, books));
          return answerOf(posted, posted.replayed);
        }
        case "define": {
          const currencies = Object.fromEntries(call.currencies.map((id) => [id, decimals[id]]));
          await books.define({ zone: "UTC", currencies, inherit: true, accounts: accountRules });
          return { status: "ok" };
        }
        case "update":
          await books.update(call.account, call.settings);
          return { status: "ok" };
        case "lock":
          await books.lock({ through: call.through, reopen: call.reopen });
          return { status: "ok" };
      }
    } catch (error) {
      if (error instanceof RequestError && error.code === ErrorCodes.ERR_FORMAT_LEVEL)
        return { status: "level_too_low" };
      if (!(error instanceof Refused)) throw error;
      return refusalOf(error);
    }
  }
}

const refusalOf = ({ code }: { code: string }): Answer => ({ status: refusalNames[code] ?? code });

const answerOf = ({ lines, recorded }: Entry, replayed: boolean): Answer => ({
  status: replayed ? "replayed" : "ok",
  moved: [linesText(lines.map(lineOf))],
  timesNs: [momentOf("recorded", recorded)],
});

async function entryOf(post: Post, books: Books): Promise<NewEntry> {
  const { lines, hold, settles, action, reverses, guard, bound, force } = post;
  if (guard && !versions.has(post)) {
    const { version } = await books.balance(guard.account, guard.currency);
    versions.set(post, guard.stale ? "2020-01-01T00:00:00Z" : version);
  }
  return {
    ...post.texts,
    date: post.backdated ? post.date : undefined,
    lines: lines?.map(newLineOf),
    hold: hold && (hold.hours === undefined ? {} : { seconds: secondsOf(hold.hours) }),
    settles,
    action,
    reverses,
    force: force && [{ account: force.account, past: [...force.past] }],
    expect: bound
      ? [expectationOf(bound)]
      : guard && [
          { account: guard.account, currency: guard.currency, version: versions.get(post) },
        ],
  };
}

function newLineOf(asked: AskedLine): NewLine {
  const { currency, floor, branch, statesSide, asks, ...line } = asked;
  return {
    ...line,
    amount: asks === "rest" ? asks : `${asks ?? line.amount} ${currency}`,
    ...(floor !== undefined && { upTo: branch ?? line.debit, floor: `${floor} ${currency}` }),
    ...(statesSide && { side: sideOf(limitedBy(asked)) }),
  };
}

const expectationOf = ({ name, currency, min, max, side }: Bound): Expectation => ({
  account: name,
  ...(min !== undefined && { min: `${min} ${currency}` }),
  ...(max !== undefined && { max: `${max} ${currency}` }),
  ...(side && { side }),
});

export const figureOf = (money: string): number => Number.parseFloat(money);

export function lineOf(line: { debit: string; credit: string; amount: string }): Line {
  const currency = line.amount.split(" ")[1] as Currency;
  return { debit: line.debit, credit: line.credit, amount: figureOf(line.amount), currency };
}
