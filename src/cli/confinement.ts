/**
 * Keeps a server that authenticates nobody on its own machine. The addresses of its peers count too, because whatever
 * answers there would be a replica. Such a server stops instead of refusing remote peers, so that it never seems healthy
 * while it runs without its cluster.
 *
 * Invariant: the server never learns an address beyond loopback, so it can neither listen on one nor dial one.
 */
import { type Lookup, Names, systemLookup } from "../dial/names.ts";
import { isLoopback } from "../wire/address-ranges.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import { CommandError } from "./command-error.ts";

export class Confinement {
  /** For `ServerOptions.names`. */
  readonly names: Names;
  /** Gets the refusal if a name comes to mean an address beyond loopback. That lookup never ends. */
  onBreach: (text: string) => void = () => {};

  /** @param advice - What to write instead, as a clause. */
  constructor(
    private readonly advice: string,
    lookup: Lookup = systemLookup,
  ) {
    this.names = new Names((name, onDone) =>
      lookup(name, (hosts, code) => {
        const beyond = hosts.find((host) => !isLoopback(host));
        if (beyond === undefined) onDone(hosts, code);
        else this.onBreach(this.refusal(`'${name}' (${beyond})`));
      }),
    );
  }

  /** Runs before the data file is opened. A name that is not known yet passes. @throws {CommandError} */
  async check(members: readonly SocketAddress[]): Promise<void> {
    for (const { host, port } of members) {
      if (this.names.of(host).isNumeric && !isLoopback(host))
        throw new CommandError(this.refusal(formatAddress(host, port)));
    }
    await new Promise((resolve, reject) => {
      this.onBreach = (text) => reject(new CommandError(text));
      const lookUp = ({ host }: SocketAddress) =>
        new Promise<void>((onDone) => this.names.of(host).refresh(onDone));
      void Promise.all(members.map(lookUp)).then(resolve);
    });
  }

  private refusal(address: string): string {
    return (
      `${address} is not a loopback address, so other machines could read the ledger and move money without a ` +
      `credential; ${this.advice}.`
    );
  }
}
