/**
 * The addresses of a cluster's replicas as the user gave them: IP addresses or host names. A name is resolved before
 * this replica listens on it, and again after each failed connection to it, because container names appear late and
 * change address.
 */
import { lookup } from "node:dns";
import { isIP } from "node:net";
import type { ReplicaAddress } from "../bus/replica-dialer.ts";

export interface NamedAddress {
  /** An IPv4 or IPv6 address without brackets, or a name. */
  readonly host: string;
  readonly port: number;
}

/** @param onDone - Receives the name's first address, or null and the system's error code. */
export type Lookup = (name: string, onDone: (host: string | null, code: string) => void) => void;

const systemLookup: Lookup = (name, onDone) => {
  lookup(name, (error, host) => {
    if (error === null) onDone(host, "");
    else onDone(null, error.code ?? error.message);
  });
};

/** A container's name may resolve only some seconds after the container has started. Milliseconds. */
const lateNameMs = 20_000;
const retryMs = 500;

/** A server that waits for its own name. */
interface NameWaiter {
  readonly log: (text: string) => void;
  /** Whether the server has given up starting. */
  readonly isOver: () => boolean;
}

class Address implements ReplicaAddress {
  host: string;
  /** A lookup of the name is in progress. */
  asking = false;

  constructor(
    readonly name: string,
    readonly port: number,
  ) {
    this.host = name;
  }
}

export class ReplicaAddresses {
  /** For the message bus. */
  readonly list: readonly ReplicaAddress[];
  private readonly addresses: readonly Address[];

  constructor(
    given: readonly NamedAddress[],
    private readonly lookup: Lookup = systemLookup,
  ) {
    this.addresses = given.map(({ host, port }) => new Address(host, port));
    this.list = this.addresses;
  }

  /**
   * @param onDone - Receives an address to listen on, or null and the reason. Called synchronously if there is no name
   *   to resolve.
   * @param waiter - Retries a name that is not known yet, for 20 seconds. Null: no retries.
   */
  resolve(
    replica: number,
    onDone: (host: string | null, code: string) => void,
    waiter: NameWaiter | null = null,
  ): void {
    const { name } = this.addresses[replica]!;
    if (isIP(name) !== 0) {
      onDone(name, "");
      return;
    }
    const startMs = performance.now();
    let told = false;
    const ask = (): void => {
      if (waiter?.isOver()) return;
      this.lookup(name, (host, code) => {
        if (host !== null || waiter === null || performance.now() - startMs >= lateNameMs) {
          onDone(host, code);
          return;
        }
        if (!told) {
          waiter.log(
            `the name '${name}' of this replica's address is not known yet (${code}): retrying for ` +
              `${lateNameMs / 1000} seconds`,
          );
        }
        told = true;
        setTimeout(ask, retryMs);
      });
    };
    ask();
  }

  isResolved(replica: number): boolean {
    return isIP(this.addresses[replica]!.host) !== 0;
  }

  /** Resolves a replica's name again after a failed connection, because its address may have changed. */
  refresh(replica: number): void {
    const address = this.addresses[replica]!;
    if (address.asking || isIP(address.name) !== 0) return;
    address.asking = true;
    this.lookup(address.name, (host) => {
      address.asking = false;
      if (host !== null) address.host = host;
    });
  }
}
