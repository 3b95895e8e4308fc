/** A faulty link (fault-proxy.ts) between any two replicas of a cluster, and from its clients to each replica. */
import type { Prng } from "../../../src/core/prng.ts";
import { FaultyLink, Way } from "./fault-proxy.ts";

export class FaultyNetwork {
  /** By replica. */
  readonly clientLinks: FaultyLink[] = [];
  /** By "i-j": replica i dials replica j above it. */
  readonly peerLinks = new Map<string, FaultyLink>();

  private constructor(private readonly ports: readonly number[]) {}

  /** @param ports - Where the replicas listen. */
  static async open(ports: readonly number[], random: Prng): Promise<FaultyNetwork> {
    const network = new FaultyNetwork(ports);
    for (const [to, port] of ports.entries()) {
      network.clientLinks.push(await FaultyLink.open(`clients-${to}`, port, random));
      for (let from = 0; from < to; from += 1) {
        const name = `${from}-${to}`;
        network.peerLinks.set(name, await FaultyLink.open(name, port, random));
      }
    }
    return network;
  }

  get links(): FaultyLink[] {
    return [...this.peerLinks.values(), ...this.clientLinks];
  }

  /** Where clients reach the replicas through the links. */
  get clientPorts(): number[] {
    return this.clientLinks.map(({ port }) => port);
  }

  /** What carries the bytes from one replica to another. */
  route(from: number, to: number): { link: FaultyLink; way: Way } {
    const link = this.peerLinks.get(`${Math.min(from, to)}-${Math.max(from, to)}`)!;
    return { link, way: from < to ? Way.forth : Way.back };
  }

  /** A replica's `--addresses`: where it listens, and its links to the others. */
  addressesOf(replica: number): string {
    return this.ports
      .map((port, to) => (to === replica ? port : this.route(replica, to).link.port))
      .join();
  }

  heal(): void {
    for (const link of this.links) link.heal();
  }

  async close(): Promise<void> {
    await Promise.all(this.links.map((link) => link.close()));
  }
}
