/** The data files of one ledger on the machine, the processes that open them, and a load. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient, type ExtendedClient, RequestError } from "../../src/client/index.ts";
import type { Prng } from "../../src/core/prng.ts";
import type { Damage } from "../../src/wal/inspect.ts";
import type { EmbeddedProgram } from "./embedded-program.ts";
import type { Expected } from "./expected.ts";
import type { Machine } from "./machine.ts";
import type { Process } from "./process.ts";
import { type Remote, remote } from "./remote.ts";
import { Calls } from "./transfers.ts";

/** How servers are started. */
export interface Serving {
  /** One for each data file. */
  readonly ports: readonly number[];
  readonly args: readonly string[];
}

export interface Load {
  /** One caller for each, with up to so many transfers in a call. */
  readonly sizes: readonly number[];
  readonly pauseMsMax: number;
}

/** From `inspect integrity --json`. */
interface Integrity {
  readonly damaged: readonly Damage[];
  readonly problems: readonly string[];
  readonly startWouldRefuse: unknown;
  readonly doubt: unknown;
}

export class Ledger {
  /** Of the processes that run now. Aborts before they end. */
  private session = new AbortController();
  private servers: Process[] = [];
  private embedded: { process: Process; calls: Remote<EmbeddedProgram> } | null = null;
  private readonly clients: ExtendedClient[] = [];

  /** @param serving - Null: a program embeds the only file. */
  constructor(
    private readonly machine: Machine,
    readonly files: readonly string[],
    private readonly serving: Serving | null,
    readonly expected: Expected,
  ) {}

  get sizesBytes(): number[] {
    return this.files.map((file) => statSync(file).size);
  }

  get addressOption(): string {
    return `--addresses=${this.serving?.ports}`;
  }

  format(replica: number): Process {
    const place = [`--replica=${replica}`, `--replica-count=${this.files.length}`];
    const file = this.files[replica]!;
    return this.machine.pacioli("format", "--cluster=0", "--development", ...place, file);
  }

  /** Starts the processes, and checks what the ledger holds. Stays pending if `abandon` comes first. */
  open(checksAll = false): Promise<void> {
    const { machine, serving } = this;
    this.session = new AbortController();
    const { signal } = this.session;
    if (serving === null) {
      const script = join(import.meta.dirname, "embedded-program.mjs");
      const process = machine.start("the embedded ledger", [script, ...this.files], true);
      this.embedded = { process, calls: remote<EmbeddedProgram>(process.child) };
    } else {
      const args = [this.addressOption, "--development", ...serving.args];
      this.servers = this.files.map((file) => machine.pacioli("start", ...args, file));
    }
    const check = async (): Promise<void> => {
      await Promise.all(this.servers.map((server) => server.untilSays("listening on")));
      signal.throwIfAborted();
      const calls = this.connect();
      await this.expected.check(calls, checksAll);
      await calls.createAccounts();
    };
    return new Promise((resolve, reject) => {
      check().then(
        () => signal.aborted || resolve(),
        (error) => isAbandoned(error, signal) || reject(error),
      );
    });
  }

  /** Posts until `abandon`. Resolves once so many calls are acknowledged. */
  load({ sizes, pauseMsMax }: Load, random: Prng, callsMin: number): Promise<void> {
    const { signal } = this.session;
    let acknowledged = 0;
    return new Promise((resolve) => {
      const post = async (sizeMax: number): Promise<void> => {
        const calls = this.connect();
        while (!signal.aborted) {
          await this.expected.post(calls, random.range(1, sizeMax));
          acknowledged += 1;
          if (acknowledged >= callsMin) resolve();
          await sleep(random.range(0, pauseMsMax));
        }
      };
      for (const size of sizes) {
        post(size).catch((error) => isAbandoned(error, signal) || this.machine.watch.fail(error));
      }
    });
  }

  /** Ends the clients, so that none repeats a call to the next servers. */
  abandon(): void {
    this.session.abort();
    for (const client of this.clients.splice(0)) client.destroy();
  }

  /** Checks every transfer, stops the processes, and checks the files. */
  async audit(): Promise<void> {
    const { machine } = this;
    await machine.watch.within("the ledger to open", this.open(true));
    this.abandon();
    void this.embedded?.calls.close();
    for (const server of this.servers) server.child.kill("SIGTERM");
    const processes = this.embedded ? [this.embedded.process] : this.servers;
    await Promise.all(processes.map((each) => each.succeed()));
    for (const file of this.files) await this.inspect(file);
  }

  /** A torn write may leave damage that no start needs or repairs: in a prepare's padding, or in an expired prepare. */
  private async inspect(file: string): Promise<void> {
    const inspect = this.machine.pacioli("inspect", "integrity", "--json", file);
    const { damaged, problems, startWouldRefuse, doubt } = await inspect.report<Integrity>();
    if (inspect.result === 0) return;
    const isUnused = ({ consequence }: Damage): boolean => /^not needed/.test(consequence ?? "");
    const isExplained = damaged.length > 0 && damaged.every(isUnused);
    if (!isExplained || problems.length > 0 || startWouldRefuse || doubt) throw inspect.failure();
  }

  private connect(): Calls | Remote<Calls> {
    if (this.serving === null) return this.embedded!.calls;
    // The watch limits every wait.
    const limits = { timeoutMs: 600_000, connectTimeoutMs: 600_000 };
    const client = createClient({
      cluster_id: 0n,
      replica_addresses: this.serving.ports,
      ...limits,
    });
    this.clients.push(client);
    return new Calls(client);
  }
}

/** Whether `abandon` has caused the error. A loss that was found just before must still fail the run. */
function isAbandoned(error: unknown, signal: AbortSignal): boolean {
  return signal.aborted && (error === signal.reason || error instanceof RequestError);
}
