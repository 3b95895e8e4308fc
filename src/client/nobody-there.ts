/**
 * Warns when no server is reachable. Calls wait for the first connection, so an application can start before its
 * server. If the server never starts, the application would hang silently for half a minute; this warning says early
 * what it is waiting for. It fires at most once per client, and never after a replica has answered.
 */
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";

/** A server that is starting is usually up after this time. Milliseconds. */
const patienceMs = 3000;
/** No warning if the connect timeout is at most this: the call's error comes soon enough. Milliseconds. */
const soonMs = 10_000;

export class NobodyThere {
  /** Why the last attempt failed, by replica. */
  private readonly troubles: string[];
  private readonly refused: boolean[];
  private sinceMs = -1;
  private over: boolean;

  /** @param connectTimeoutMs - How long calls wait for a first connection. */
  constructor(
    private readonly addresses: readonly SocketAddress[],
    connectTimeoutMs: number,
  ) {
    this.over = connectTimeoutMs <= soonMs;
    this.troubles = addresses.map(() => "");
    this.refused = addresses.map(() => false);
  }

  answered(): void {
    this.over = true;
  }

  /** A connection failed, or closed before anything arrived. @param called - Whether a call is waiting. */
  failed(index: number, trouble: string, refused: boolean, called: boolean): void {
    if (this.over) return;
    this.troubles[index] = trouble;
    this.refused[index] = refused;
    const nowMs = performance.now();
    if (this.sinceMs === -1) this.sinceMs = nowMs;
    if (!called || nowMs - this.sinceMs < patienceMs || this.troubles.includes("")) return;
    this.over = true;
    process.emitWarning(this.text(), "PacioliWarning");
  }

  private text(): string {
    const { addresses, refused, troubles } = this;
    if (refused.includes(false)) {
      return `no server is reachable yet, so calls wait: ${troubles.join("; ")}`;
    }
    const names = addresses.map(({ host, port }) => formatAddress(host, port)).join(", ");
    const [{ host, port }] = addresses as [SocketAddress];
    const local = addresses.length === 1 && (host === "127.0.0.1" || host === "localhost");
    const trying = local ? ` (for development: 'npx pacioli development --port=${port}')` : "";
    return `nothing is listening on ${names}, so calls wait: start the server${trying}, or correct replica_addresses`;
  }
}
