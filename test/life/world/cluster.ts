/**
 * Real servers in this process, on real files and loopback ports.
 *
 * Invariant: a server that ends without being stopped fails the life, at the latest when it is stopped.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Server } from "../../../src/server/server.ts";

export const clusterId = 7n;
const mebibyte = 2 ** 20;

export class Cluster {
  private running: { server: Server; ended: Promise<string | null> }[] = [];

  /** @param site - The ports that replicas at this place use. A restore keeps the site, and an import leaves it. */
  constructor(
    readonly files: readonly string[],
    readonly site: readonly number[],
  ) {}

  get ports(): number[] {
    return this.site.slice(0, this.files.length);
  }

  /** The options with which a command reaches it. */
  get options(): string[] {
    return [`--cluster=${clusterId}`, `--addresses=${this.ports.join()}`];
  }

  private get replicas() {
    return this.running.map(({ server }) => server.replica!);
  }

  /** The last op that any replica has executed. */
  get op(): number {
    return Math.max(...this.replicas.map(({ commitMin }) => commitMin));
  }

  get level(): number {
    return Math.max(...this.replicas.map(({ headLevel }) => headLevel));
  }

  /** Measures patience in the servers' own work, which a busy machine slows down too. */
  get ticks(): number {
    return this.running[0]!.server.observed.ticks ?? 0;
  }

  async start(levelMax: number): Promise<this> {
    await Promise.all(this.files.map((path) => this.startOne(path, levelMax)));
    return this;
  }

  private startOne(path: string, levelMax: number): Promise<void> {
    return new Promise((onListening, onFailed) => {
      let onEnded: (error: string | null) => void = () => {};
      const ended = new Promise<string | null>((resolve) => {
        onEnded = resolve;
      });
      let listens = false;
      const onStopped = (error: string | null): void => {
        if (!listens) onFailed(new Error(`'${path}' did not start: ${error}`));
        onEnded(listens ? error : null);
      };
      const server = new Server(
        {
          path,
          addresses: this.ports.map((port) => ({ host: "127.0.0.1", port })),
          standbys: [],
          backend: "auto",
          drive: "guest",
          directIo: false,
          grouping: true,
          development: true,
          cacheGridBytes: undefined,
          cacheAccountsBytes: undefined,
          backupSpoolBytes: 16 * mebibyte,
          levels: { max: levelMax },
        },
        {
          onLog: () => {},
          onListening() {
            listens = true;
            onListening();
          },
          onMoved: () => onStopped("it fell behind its cluster"),
          onStopped,
        },
      );
      this.running.push({ server, ended });
    });
  }

  /** Waits until every replica has executed every op. */
  async caughtUp(): Promise<void> {
    while (this.replicas.some(({ commitMin }) => commitMin < this.op)) await sleep(2);
  }

  async stop(): Promise<void> {
    const running = this.running.splice(0);
    for (const { server } of running) server.stop();
    const errors = await Promise.all(running.map(({ ended }) => ended));
    const error = errors.find((text) => text !== null);
    if (error !== undefined) throw new Error(`a server has failed: ${error}`);
  }
}
