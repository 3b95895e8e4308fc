/**
 * Reports to the operator which replicas are not connected or do not answer, and when too few are connected. An
 * isolated replica serves no requests, yet looks healthy from outside.
 *
 * Each outage is logged once after it has lasted some seconds, and again when it ends. Having too few replicas is
 * logged every minute.
 */

import { CloseCause } from "../bus/causes.ts";
import type { Connection } from "../bus/connection.ts";
import type { DialFailures } from "../bus/replica-dialer.ts";
import { errorWithRemedy } from "../bus/shortage-remedy.ts";
import { quorumsFor } from "../consensus/membership/quorums.ts";
import type { Log } from "../core/log.ts";
import type { PeerAddress } from "../dial/peer-address.ts";
import { Errno } from "../io/io.ts";

/** Shorter outages, as when replicas start together or one restarts, are not logged. Ticks of 10 ms: 5 s. */
const patienceTicks = 500;
const repeatTicks = 6000;
/** A new connection has this long to bring an answer. */
const unheardTicksMax = 200;

interface PeerReportOptions {
  /** This replica's index; `replicaCount` or more for a standby. */
  readonly replica: number;
  /** Voting replicas. */
  readonly replicaCount: number;
  /** Addresses of the replicas, by index. Those of standbys may follow. */
  readonly addresses: readonly PeerAddress[];
  /** Whether it has a connection on which it has spoken. */
  readonly isConnected: (replica: number) => boolean;
  /** Whether that replica has answered a ping within 3 s. */
  readonly isHeard: (replica: number) => boolean;
  readonly log: Log;
}

export class PeerReport {
  /** By replica: for how many ticks it has not been connected. */
  private readonly missingTicks: number[];
  /** By replica: why the last attempt to connect failed; "" if none has failed. */
  private readonly reasons: string[];
  /** By replica: for how many ticks it has been connected without being heard. */
  private readonly unheardTicks: number[];
  private tooFewTicks = 0;
  private advice =
    "Start the others, or check that all have the same --addresses. If this replica has moved, start it with " +
    "--new-address; if a copy of its file runs elsewhere, stop this process and retire its file";

  constructor(private readonly options: PeerReportOptions) {
    this.missingTicks = Array.from({ length: options.replicaCount }, () => 0);
    this.unheardTicks = [...this.missingTicks];
    this.reasons = Array.from({ length: options.replicaCount }, () => "");
  }

  onDialFailed(replica: number, failures: DialFailures): void {
    const texts = [...failures].map(([host, error]) =>
      failures.size === 1 ? dialText(error) : `at ${host}, ${dialText(error)}`,
    );
    if (replica < this.reasons.length) this.reasons[replica] = texts.join("; ");
  }

  onUnanswered({ replica, stated }: Connection, cause: number): void {
    if (replica < this.reasons.length) this.reasons[replica] = strangerText(cause, stated.replica);
  }

  /** Names the known reason why the others cannot connect. */
  blame(text: string): void {
    this.advice = text;
  }

  /** Every 10 ms. */
  tick(): void {
    const { replica, replicaCount, isConnected } = this.options;
    let connected = 0;
    for (let peer = 0; peer < replicaCount; peer += 1) {
      if (peer === replica) connected += 1;
      else if (this.follow(peer, isConnected(peer))) connected += 1;
    }
    if (replica < replicaCount) this.count(connected);
  }

  private follow(peer: number, connected: boolean): boolean {
    const ticks = this.missingTicks[peer]!;
    if (connected) {
      this.listenTo(peer);
      if (ticks >= patienceTicks) this.options.log("info", `replica ${peer} is connected again`);
      this.missingTicks[peer] = 0;
      this.reasons[peer] = "";
      return true;
    }
    this.missingTicks[peer] = ticks + 1;
    if (ticks + 1 === patienceTicks)
      this.options.log("warn", this.missingText(peer), "peer_disconnected");
    return false;
  }

  /** The system closes the connections of a process that ends. An open, silent one has another cause. */
  private listenTo(peer: number): void {
    const { isHeard, log } = this.options;
    const ticks = this.unheardTicks[peer]!;
    if (isHeard(peer)) {
      if (ticks >= unheardTicksMax) log("info", `replica ${peer} answers again`);
      this.unheardTicks[peer] = 0;
      return;
    }
    this.unheardTicks[peer] = ticks + 1;
    if (ticks + 1 !== unheardTicksMax) return;
    log(
      "warn",
      `replica ${peer} answers no ping, although its connection is open: if it logs the same about this replica, ` +
        "the network between them is cut; if it logs nothing, it is frozen or its machine is down",
      "peer_silent",
    );
  }

  private missingText(peer: number): string {
    const { replica, addresses } = this.options;
    const address = addresses[peer]!;
    const name = `replica ${peer} (${address.text})`;
    // The replica with the lower index opens the connection.
    if (peer < replica) return `${name} has not connected to this one`;
    const reason = address.name.hosts.length === 0 ? address.unresolved : this.reasons[peer];
    return `no connection to ${name}: ${reason || "no answer"}${address.note()}`;
  }

  private count(connected: number): void {
    const { replicaCount, log } = this.options;
    const needed = quorumsFor(replicaCount).viewChange;
    if (connected >= needed) {
      if (this.tooFewTicks >= patienceTicks) {
        log("info", "enough replicas are connected again to elect a primary");
      }
      this.tooFewTicks = 0;
      return;
    }
    this.tooFewTicks += 1;
    if ((this.tooFewTicks - patienceTicks) % repeatTicks !== 0) return;
    log(
      "error",
      `this replica is connected to ${connected - 1} of ${replicaCount - 1} others, but ` +
        `${needed} replicas are needed to elect a primary: requests may have to wait. ${this.advice}`,
      "no_quorum",
    );
  }
}

function dialText(error: number): string {
  if (error === Errno.protocol) return "the TLS handshake failed";
  if (error !== Errno.timedOut) return errorWithRemedy(error);
  return "the attempt timed out, so its machine is down or the network drops packets, perhaps only large ones";
}

/** @param stated - The index that the other end has given, or −1. */
function strangerText(cause: number, stated: number): string {
  if (cause === CloseCause.cluster) return "another cluster answers at that address";
  if (cause === CloseCause.headerChecksum) return "another program answers at that address";
  if (stated !== -1) return `replica ${stated} answers at that address`;
  return "something accepts connections at that address, but does not answer as that replica";
}
