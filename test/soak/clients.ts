/**
 * The clients of a soak, and the record of their calls. The *auditor* is one more client. It rests during faults, and
 * then reads what the checker needs. Its calls are checked like all others.
 */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { type ClientInitArgs, RequestError } from "../../src/client/index.ts";
import type { Prng } from "../../src/core/prng.ts";
import { lanesMax } from "../../src/wire/window.ts";
import type { ReferenceLedger } from "../reference/ledger.ts";
import { makeQueryFilter } from "../reference/make.ts";
import type { Caller } from "./caller.ts";
import { checkNothingLost } from "./checker.ts";
import { deck, pick } from "./draw.ts";
import { bookNames, defineInModel, EntryWorkload } from "./entries.ts";
import {
  type Call,
  isWrite,
  lookupOf,
  type ReadMethod,
  type Request,
  readMethods,
  toJson,
  witnessOf,
} from "./history.ts";
import type { Watch } from "./watch.ts";
import { Workload } from "./workload.ts";

export interface Profile {
  readonly name: string;
  /** The share of its calls. */
  readonly writes: number;
  /** Concurrent calls. */
  readonly lanes: number;
  /** It starts more writes or reads at once than its window takes. */
  readonly bursts?: true;
  /** It always gets its answer, which an import needs. */
  readonly imports?: true;
  /** Its only reads, if it cannot make all. */
  readonly reads?: readonly ReadMethod[];
  /** Null unless it is our client. */
  readonly options: Partial<ClientInitArgs> | null;
}

export const profiles: readonly Profile[] = [
  { name: "official", writes: 0.6, lanes: 1, imports: true, options: null },
  { name: "own", writes: 0.5, lanes: 2, options: {} },
  { name: "impatient", writes: 0.7, lanes: 1, options: { timeoutMs: 1000 } },
  { name: "bursts", writes: 0.7, lanes: 1, bursts: true, options: { timeoutMs: 3000 } },
  // No write makes it leave a deposed primary.
  { name: "reader", writes: 0, lanes: 1, options: {} },
  { name: "follower-reader", writes: 0.1, lanes: 1, options: { readFrom: "followers" } },
];
const auditorProfile: Profile = { name: "auditor", writes: 0.5, lanes: 1, options: {} };

/** A link to a dead replica accepts connections and closes them, which a client may take for a refusal. */
const expectedErrors: readonly string[] = ["ERR_TIMEOUT", "ERR_UNREACHABLE", "ERR_TLS"];
const pageRows = 2000;

interface Client extends Profile, Caller {
  next(writes?: boolean): Request;
}

interface Cluster {
  readonly folder: string;
  readonly watch: Watch;
  readonly random: Prng;
  readonly isBeforeRaise?: boolean;
  connect(profile: Profile): Caller;
}

export class Clients {
  private calls: Call[] = [];
  private readonly workload: Workload;
  /** Null until the cluster has a book. */
  private entries: EntryWorkload[] | null = null;
  private loaders: readonly Client[];
  private auditor: Client;
  /** The auditor has read the change feed up to this timestamp. */
  private audited = 0n;

  constructor(
    private readonly cluster: Cluster,
    loaders = profiles,
  ) {
    this.workload = new Workload(cluster.random);
    this.loaders = loaders.map((profile) => this.connect(profile));
    this.auditor = this.connect(auditorProfile);
  }

  private connect(profile: Profile): Client {
    const { cluster, workload } = this;
    const official = profile.options === null;
    const methods = readMethods.filter((method) => !official || method !== "getChangeEvents");
    const nextRead = deck(cluster.random, profile.reads ?? [...methods, "lookupAccounts" as const]);
    const next = (writes = cluster.random.chance(profile.writes)): Request => {
      if (this.entries !== null && !official && cluster.random.chance(0.25))
        return pick(cluster.random, this.entries)[writes ? "write" : "read"]();
      return writes ? workload.write(profile.imports ?? false) : workload.read(nextRead());
    };
    return { ...profile, ...cluster.connect(profile), next };
  }

  private async call(client: Client, request: Request): Promise<Call> {
    const times = { startMs: performance.now(), endMs: Number.POSITIVE_INFINITY };
    const call: Call = {
      client: client.name,
      ...times,
      outcome: "unknown",
      ...request,
      result: [],
    };
    this.calls.push(call);
    try {
      call.result = await client.send(request);
      call.endMs = performance.now();
      call.outcome = "answered";
      if (isWrite(call)) this.workload.timestamp = call.result.at(-1)!.timestamp;
    } catch (error) {
      call.error = `${error}`;
      if (!(error instanceof RequestError && expectedErrors.includes(error.code))) {
        throw new Error(`${request.method} of client '${client.name}' failed: ${error}`);
      }
      call.outcome = error.outcome;
    }
    return call;
  }

  /** Makes calls until one is answered. */
  private async insist(client: Client, next: () => Request): Promise<Call> {
    for (;;) {
      const call = await this.call(client, next());
      if (call.outcome === "answered") return call;
      await this.cluster.watch.pause(100);
    }
  }

  /** Resolves when this client has the answer to a new call, which is a write if it makes any. */
  async untilServed(name: string): Promise<void> {
    const client = this.loaders.find((each) => each.name === name)!;
    await this.insist(client, () => client.next(client.writes > 0));
  }

  /** Creates the first records, and gives every client its session. */
  async open(): Promise<void> {
    for (const write of this.workload.opening()) await this.call(this.auditor, write);
    await Promise.all(this.loaders.map((client) => this.insist(client, client.next)));
  }

  /** Before the first round: adds entries to the load. */
  async openBook(model: ReferenceLedger): Promise<void> {
    const { cluster } = this;
    for (const book of bookNames)
      defineInModel(
        model,
        book,
        await cluster.watch.within("the book", this.auditor.defineBook!(book)),
      );
    const isBeforeRaise = (): boolean => cluster.isBeforeRaise === true;
    this.entries = bookNames.map((_, at) => new EntryWorkload(cluster.random, at, isBeforeRaise));
  }

  /** Makes calls while `goesOn`. Resolves when none of them can execute any more. */
  async load(goesOn: () => boolean, isLight: () => boolean): Promise<void> {
    const { watch, random } = this.cluster;
    const lane = async (client: Client): Promise<void> => {
      for (await watch.beat(); goesOn(); await watch.beat(random.below(10))) {
        if (isLight() && random.chance(0.8)) continue;
        if (client.bursts) {
          const writes = random.chance(client.writes);
          const next = (at: number) => client.next(at < lanesMax + 3 ? writes : !writes);
          await Promise.all(
            Array.from({ length: lanesMax + 5 }, (_, at) => this.call(client, next(at))),
          );
          continue;
        }
        for (let left = random.range(1, 3); left > 0; left -= 1)
          await this.call(client, client.next());
      }
      // A client sends a write that has timed out before any later one.
      if (client.writes > 0) await this.insist(client, () => this.workload.write(false));
    };
    await Promise.all(
      this.loaders.flatMap((client) => Array.from({ length: client.lanes }, () => lane(client))),
    );
  }

  /** Looks up the witness of every write since `take`, and throws if an acknowledged one is gone. */
  async findWitnesses(): Promise<void> {
    const writes = this.calls.filter(isWrite);
    for (const [write, method] of Object.entries(lookupOf)) {
      const ids = writes.filter((call) => call.method === write).map(witnessOf);
      while (ids.length > 0) {
        const argument = ids.splice(0, pageRows);
        checkNothingLost(writes, await this.insist(this.auditor, () => ({ method, argument })));
      }
    }
  }

  /** Reads all accounts and the new changes, or the whole ledger. The load must have ended. */
  async audit(whole: boolean): Promise<void> {
    await this.findWitnesses();
    await this.scan("queryAccounts", 0n);
    if (whole) await this.scan("queryTransfers", 0n);
    // Holds go on expiring. The feed is read last, so it has every expiry that another call has seen.
    this.audited = await this.scan("getChangeEvents", whole ? 0n : this.audited);
  }

  /** Returns the last timestamp. */
  private async scan(
    method: "queryAccounts" | "queryTransfers" | "getChangeEvents",
    after: bigint,
  ): Promise<bigint> {
    const range = { timestamp_min: after + 1n, timestamp_max: 0n, limit: pageRows };
    const { result } = await this.insist(this.auditor, () =>
      method === "getChangeEvents"
        ? { method, argument: range }
        : { method, argument: makeQueryFilter(range) },
    );
    const last = result.at(-1)?.timestamp ?? after;
    return result.length < pageRows ? last : this.scan(method, last);
  }

  /** After `close` and a restore. Only writes show which holds are open and which ids are used up. */
  async resume(): Promise<void> {
    this.auditor = this.connect(auditorProfile);
    for (let left = 40; left > 0; left -= 1) await this.insist(this.auditor, this.auditor.next);
  }

  /** The calls since the last time, which it also appends to history.jsonl. */
  take(): Call[] {
    const { calls } = this;
    this.calls = [];
    appendFileSync(
      join(this.cluster.folder, "history.jsonl"),
      calls.map((call) => `${toJson(call)}\n`).join(""),
    );
    return calls;
  }

  close(): void {
    for (const client of [...this.loaders, this.auditor]) client.close();
    this.loaders = [];
  }
}
