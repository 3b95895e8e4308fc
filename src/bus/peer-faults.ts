/**
 * Recognizes cluster misconfigurations from closing connections, and words the log line for each: data files of two
 * clusters, two processes with the same replica index, or addresses listed in different orders. Such a peer retries
 * forever, so each line is logged at most once a minute.
 */
import { CloseCause } from "./causes.ts";
import { type Connection, Peer } from "./connection.ts";

/** Minimum interval between identical log lines. Ticks of 10 ms: a minute. */
const silenceTicks = 6000;
/** Maximum lines remembered. More would be a flood, which the log's rate limit handles. */
const rememberedMax = 64;
/** A restarting replica replaces its connection once. Two processes with one index keep replacing each other's. */
const replacementsMax = 3;
const replacementTicks = 1000;
/** Consecutive dialled connections that the peer closed without a message, before this is logged. */
const silentEndsMax = 5;

const sameOrder = "give every replica the same --addresses, in index order";

/** In decimal, as users write it. */
function clusterText(words: Uint32Array): string {
  let value = 0n;
  for (let word = 3; word >= 0; word -= 1) value = (value << 32n) | BigInt(words[word]!);
  return value.toString();
}

/** False for a client, or any other peer that has not claimed to be a replica. */
export function isOfReplica({ dialled, stated }: Connection): boolean {
  return dialled || stated.replica !== -1;
}

export class PeerFaults {
  /** The tick at which each line was last logged. */
  private readonly told = new Map<string, number>();
  /** Per replica: replacements since `replacedSince`. */
  private readonly replacements: number[];
  private readonly replacedSince: number[];
  /** Per replica: consecutive connections that closed without a message. */
  private readonly silentEnds: number[];

  /**
   * @param replicaCount - Replicas and standbys.
   * @param addressOf - Where a connection was dialled.
   */
  constructor(
    private readonly cluster: Uint32Array,
    private readonly replica: number,
    private readonly replicaCount: number,
    private readonly addressOf: (connection: Connection) => string,
  ) {
    this.replacements = Array.from({ length: replicaCount }, () => 0);
    this.replacedSince = Array.from({ length: replicaCount }, () => 0);
    this.silentEnds = Array.from({ length: replicaCount }, () => 0);
  }

  /**
   * Called while a connection closes and still has its peer's identity.
   * @returns The log line, "" if it was logged recently, or null if there is no misconfiguration.
   */
  onClosing(connection: Connection, cause: number, ticks: number): string | null {
    const sentence = this.sentenceOf(connection, cause, ticks);
    if (sentence === null) return null;
    const last = this.told.get(sentence);
    if (last !== undefined && ticks - last < silenceTicks) return "";
    if (this.told.size >= rememberedMax) this.told.clear();
    this.told.set(sentence, ticks);
    return sentence;
  }

  private sentenceOf(connection: Connection, cause: number, ticks: number): string | null {
    switch (cause) {
      case CloseCause.cluster:
        return this.otherCluster(connection);
      case CloseCause.replicaIndex:
      case CloseCause.peerContradiction:
        return this.otherIndex(connection);
      case CloseCause.replaced:
        if (connection.peer !== Peer.replica || connection.isSilent) return null;
        return this.replaced(connection.replica, ticks);
      case CloseCause.peerClosed:
      case CloseCause.socketError:
        return connection.dialled ? this.ended(connection) : null;
      default:
        return null;
    }
  }

  private otherCluster(connection: Connection): string | null {
    const { dialled, stated } = connection;
    if (!isOfReplica(connection)) {
      // A peer that was served before is broken, not misconfigured.
      if (connection.peer !== Peer.unknown) return null;
      return (
        `a client asks for cluster ${clusterText(stated.cluster)}, but this is cluster ` +
        `${clusterText(this.cluster)}; check the client's addresses and cluster id.`
      );
    }
    const peer = dialled
      ? `the replica at ${this.addressOf(connection)}`
      : `an incoming replica with index ${stated.replica}`;
    return (
      `${peer} belongs to cluster ${clusterText(stated.cluster)}, but this replica belongs to ` +
      `cluster ${clusterText(this.cluster)}; one of them has the data file or the addresses of ` +
      "another cluster; 'pacioli inspect FILE' shows which."
    );
  }

  private otherIndex(connection: Connection): string | null {
    const { dialled, stated } = connection;
    // A peer that first had the expected identity and then claimed another is broken, not misconfigured.
    if (stated.replica === -1 || stated.replica === connection.replica) return null;
    const where = dialled ? `the peer at ${this.addressOf(connection)} is` : "an incoming peer is";
    if (stated.replica === this.replica) {
      return (
        `${where} replica ${stated.replica}, the same as this replica; two processes have data files of the ` +
        `same index, a name is outdated, or their address order differs: ${sameOrder}.`
      );
    }
    if (stated.replica >= this.replicaCount) {
      return (
        `${where} replica ${stated.replica}, but this cluster has ${this.replicaCount} replicas; its data ` +
        "file was formatted with another --replica-count."
      );
    }
    if (dialled) {
      return (
        `${where} replica ${stated.replica}, but replica ${connection.replica} was expected; ` +
        `${sameOrder}, unless it has just taken over that address.`
      );
    }
    if (stated.replica < this.replica) return null;
    return (
      `replica ${stated.replica} connected to this replica (${this.replica}), but also answers at its known ` +
      `address; if it has moved, stop the old process, and otherwise ${sameOrder}.`
    );
  }

  private replaced(replica: number, ticks: number): string | null {
    if (ticks - this.replacedSince[replica]! > replacementTicks) {
      this.replacedSince[replica] = ticks;
      this.replacements[replica] = 0;
    }
    this.replacements[replica]! += 1;
    if (this.replacements[replica]! < replacementsMax) return null;
    return (
      `two processes claim to be replica ${replica}; stop the one that has the wrong ` +
      "data file, or a copy of the other's."
    );
  }

  private ended(connection: Connection): string | null {
    const { replica } = connection;
    if (connection.messages > 0) {
      this.silentEnds[replica] = 0;
      return null;
    }
    this.silentEnds[replica]! += 1;
    if (this.silentEnds[replica]! < silentEndsMax) return null;
    return (
      `replica ${replica} at ${this.addressOf(connection)} closes every connection without ` +
      "replying; another cluster or program may have that address, and otherwise its log has the reason."
    );
  }
}
