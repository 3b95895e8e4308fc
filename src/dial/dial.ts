/**
 * One try to reach a peer. Replicas, the client, the connector and the backup all dial through this class, so it holds
 * the rules of docs/internals/server.md:
 *
 *   look the name up ─▶ connect to its addresses, 250 ms apart ─┬─▶ one connects, and the others are cancelled
 *          ▲                                                    └─▶ each has failed: the owner pauses, and dials anew
 *          └── every second: a peer may move or start while an old address keeps an attempt waiting
 *
 * `autoSelectFamily` of Node.js would not do. The bus has no sockets of Node.js, and that option gives an attempt up
 * after 250 ms instead of letting it run beside the next.
 *
 * Invariants:
 * - An address has at most one attempt at a time.
 * - A slow lookup never fails a dial. It delays one by `lookupWaitMs` at most, if earlier addresses may stand in.
 * - Time passes only in `tick`, so a stall of this process is not blamed on the network.
 */
import type { PeerAddress } from "./peer-address.ts";

/** Milliseconds, like all below. */
export const lookupWaitMs = 500;
/** The head start of each address over the next, as RFC 8305 recommends. */
export const staggerMs = 250;
/** The head start over a suspect. A stranger nearby must not win every race against the peer. */
export const suspectStaggerMs = 1000;
export const lookupEveryMs = 1000;

/** What an owner may add to the rules. */
export interface DialChoices {
  /** The name's last addresses must not stand in for a slow or failed lookup. */
  readonly needsLookup?: boolean;
  /** Whether this address is known to be that of another peer. Only those of a name are judged. */
  readonly avoids?: (host: string) => boolean;
}

export interface DialOwner<Failure> extends DialChoices {
  /**
   * Begins an attempt, which must end by itself in time. The owner reports that with `connected` or `failed`, but not
   * from inside this call. Returns a function that cancels the attempt.
   */
  connect(host: string): () => void;
  /** @param failures - By address. Empty if there was no address to try. */
  onFailed(failures: ReadonlyMap<string, Failure>): void;
}

export class Dial<Failure> {
  private readonly cancels = new Map<string, () => void>();
  private readonly failures = new Map<string, Failure>();
  /** The addresses that have failed since the last lookup began. */
  private readonly resting = new Set<string>();
  private hasLookedUp = false;
  private isOver = false;
  private ageMs = 0;
  private askedAtMs = 0;
  private triedAtMs = 0;

  constructor(
    private readonly address: PeerAddress,
    private readonly owner: DialOwner<Failure>,
  ) {}

  /** Whether its addresses are from a lookup of its own, and not from an earlier one. */
  get isConfirmed(): boolean {
    return this.hasLookedUp && this.address.name.failure === "";
  }

  start(): void {
    this.address.name.refresh(this.onLookup);
  }

  tick(elapsedMs: number): void {
    if (this.isOver || this.address.name.isNumeric) return;
    this.ageMs += elapsedMs;
    if (this.ageMs - this.askedAtMs >= lookupEveryMs) {
      this.askedAtMs = this.ageMs;
      this.resting.clear();
      this.address.name.refresh(this.onLookup);
    }
    this.advance();
  }

  /** Returns false if the dial has ended before, and the owner must close this socket. */
  connected(host: string): boolean {
    if (this.isOver) return false;
    this.cancels.delete(host);
    this.cancel();
    return true;
  }

  failed(host: string, failure: Failure): void {
    this.cancels.delete(host);
    this.failures.set(host, failure);
    this.resting.add(host);
    this.advance();
  }

  cancel(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.address.name.leave(this.onLookup);
    for (const cancel of this.cancels.values()) cancel();
  }

  private readonly onLookup = (): void => {
    this.hasLookedUp = true;
    this.advance();
  };

  /** The addresses to try, or null while the dial waits for its lookup. */
  private candidates(): string[] | null {
    const { hosts, name } = this.address;
    const { needsLookup = false, avoids } = this.owner;
    const skipsLookup = !needsLookup && this.ageMs >= lookupWaitMs && hosts.length > 0;
    if (!this.hasLookedUp && !skipsLookup) return null;
    if (needsLookup && !this.isConfirmed) return [];
    return hosts.filter((host) => name.isNumeric || avoids?.(host) !== true);
  }

  private advance(): void {
    const { address, owner, cancels, failures } = this;
    const hosts = this.isOver ? null : this.candidates();
    if (hosts === null) return;
    if (hosts.every((host) => failures.has(host))) {
      this.cancel();
      owner.onFailed(failures);
      return;
    }
    const free = hosts.filter((host) => !cancels.has(host) && !this.resting.has(host));
    const next = free.find((host) => !failures.has(host)) ?? free[0];
    if (next === undefined) return;
    const waitMs = address.isSuspect(next) ? suspectStaggerMs : staggerMs;
    if (cancels.size > 0 && this.ageMs - this.triedAtMs < waitMs) return;
    this.triedAtMs = this.ageMs;
    cancels.set(next, owner.connect(next));
  }
}
