/** Where one peer is dialled: its name and port, and what earlier connections have shown about the name's addresses. */
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import type { Name, Names } from "./names.ts";

export class PeerAddress {
  readonly name: Name;
  readonly port: number;
  /** As the user gave it. */
  readonly text: string;
  private good = "";
  /** Addresses that took a connection on which the peer did not answer. The most recent one is last. */
  private suspects: readonly string[] = [];

  constructor({ host, port }: SocketAddress, names: Names) {
    this.name = names.of(host);
    this.port = port;
    this.text = formatAddress(host, port);
  }

  /** The name's addresses, the most promising one first. */
  get hosts(): string[] {
    const rank = (host: string): number => (host === this.good ? -2 : this.suspects.indexOf(host));
    return this.name.hosts.toSorted((a, b) => rank(a) - rank(b));
  }

  isSuspect(host: string): boolean {
    return this.suspects.includes(host);
  }

  /** The right peer has answered at this address. */
  trust(host: string): void {
    this.good = host;
    this.suspects = this.suspects.filter((other) => other !== host);
  }

  suspect(host: string): void {
    if (host === this.good) this.good = "";
    const others = this.suspects.filter((one) => one !== host && this.name.hosts.includes(one));
    this.suspects = [...others, host];
  }

  /** For the end of a message: which addresses the name stood for, and whether they may be outdated. */
  note(hosts: readonly string[] = this.name.hosts): string {
    const { isNumeric, failure, text } = this.name;
    if (isNumeric || hosts.length === 0) return "";
    const list = hosts.join(" and ");
    if (failure === "") return ` (${text} is ${list})`;
    return ` (${text} was ${list}, and its lookup now fails with ${failure})`;
  }

  /** Why the name has no address, as a clause. */
  get unresolved(): string {
    const { failure } = this.name;
    if (failure === "") return "no name server has answered for its name yet";
    return `its name does not resolve (${failure})`;
  }
}
