/**
 * An application: one client, and its open books with whatever they have cached.
 *
 * Invariant: it keeps both until it is evicted or the cluster has other addresses, as a real one would.
 */
import { openBook } from "../../../src/books/book.ts";
import { momentOf } from "../../../src/books/calendar.ts";
import type {
  Books,
  BooksOptions,
  Entry,
  Expectation,
  NewEntry,
  NewLine,
  openBooks,
  Refused,
} from "../../../src/books/index.ts";
import { createClient, type ExtendedClient } from "../../../src/client/index.ts";
import { ErrorCodes, type RequestError } from "../../../src/core/request-error.ts";
import { defineUntilCrash } from "../../books/crashed-define.ts";
import type { Library } from "../../releases/modules.ts";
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
  sharedRules,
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
const versions = new WeakMap<NonNullable<Post["guard"]>, string>();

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

  /** @param library - Loads that of its release. */
  constructor(
    readonly name: string,
    private readonly library = (): Library => ({
      createClient,
      openBooks: openUnchecked as typeof openBooks,
    }),
  ) {}

  get client(): ExtendedClient {
    if (this.current === null) this.connections += 1;
    this.current ??= this.library().createClient({
      cluster_id: clusterId,
      replica_addresses: this.ports.split(","),
      timeoutMs,
      connectTimeoutMs: timeoutMs,
    });
    return this.current;
  }

  books(book: string): Promise<Books> {
    if (!this.opened.has(book))
      this.opened.set(
        book,
        this.library().openBooks(this.client, { book, by: this.name, strict: false }),
      );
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
      if (!endedCodes.includes((error as RequestError).code)) throw error;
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
          // Earlier releases inherit only with the option.
          const chart = { zone: "UTC", currencies, inherit: true, accounts: accountRules };
          await books.define(chart).catch((error) => {
            if (!/in shared needs an amount/.test(error.message)) throw error;
            return books.define({ ...chart, shared: sharedRulesIn(call.currencies) });
          });
          return { status: "ok" };
        }
        case "share":
          if (call.until === "in force") await books.define({ shared: sharedRules });
          else await defineUntilCrash(this.client, call.book, sharedRules, 2);
          return { status: "ok" };
        case "update": {
          const { sharedMin: min, ...given } = call.settings;
          const settings = Object.fromEntries(
            Object.entries(given).filter(([field]) => !field.endsWith(" covers")),
          );
          const exact = call.exact && { exact: true };
          const shared = min !== undefined && { shared: { min } };
          await books.update(call.account, { ...settings, ...shared, ...exact });
          return { status: "ok" };
        }
        case "lock":
          await books.lock({ through: call.through, reopen: call.reopen });
          return { status: "ok" };
      }
    } catch (error) {
      // Each release has its own classes.
      const { name, code } = error as Refused | RequestError;
      if (name !== "Refused") throw error;
      return refusalOf({ code });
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
  if (guard && !versions.has(guard)) {
    const { version } = await books.balance(guard.account, guard.currency, { side: "debit" });
    versions.set(guard, guard.stale ? "2020-01-01T00:00:00Z" : version);
  }
  return {
    ...post.texts,
    date: post.backdated ? post.date : undefined,
    ...(lines && { lines: lines.map(newLineOf) }),
    hold: hold && (hold.hours === undefined ? {} : { seconds: secondsOf(hold.hours) }),
    settles,
    action,
    reverses,
    force: force && [{ account: force.account, past: [...force.past] }],
    expect: bound
      ? [expectationOf(bound)]
      : guard && [
          { account: guard.account, currency: guard.currency, version: versions.get(guard) },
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

/** A new currency needs its amount in each shared limit. */
function sharedRulesIn(codes: readonly string[]) {
  const rules = Object.entries(sharedRules).map(([pattern, { side: _, ...limits }]) => {
    const byCurrency = Object.entries(limits).map(([field, amount]) => [
      field,
      Object.fromEntries(codes.map((code) => [code, amount])),
    ]);
    return [pattern, Object.fromEntries(byCurrency)];
  });
  return Object.fromEntries(rules);
}

/** Guards without a side then reach the ledger, as those of earlier releases do. */
function openUnchecked(client: object, { book = "main", by }: BooksOptions): Promise<Books> {
  return openBook(client, { book, by }, undefined, "copying");
}
