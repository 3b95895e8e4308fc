/**
 * Reports clients that keep working without a connection to the primary, as those do whose address list is from before
 * a resize. The protocol has no way to tell an official client, so the primary tells the operator.
 */
import { Peer } from "../../bus/connection.ts";
import type { Message } from "../../bus/message-pool.ts";
import type { Sender } from "../../bus/sender.ts";
import { restoredViewMin } from "../../core/limits.ts";
import { clientText } from "../../core/log.ts";
import { requestHeader } from "../../wire/header.ts";
import type { ReplicaOptions } from "../replica-options.ts";
import type { ReplicaState } from "../replica-state.ts";

/** A client's first requests may overtake its connection to the primary. */
const requestMin = 3;

export class DistantClients {
  private reportedView = 0;

  constructor(
    private readonly state: ReplicaState,
    private readonly options: Pick<ReplicaOptions, "bus" | "warn">,
  ) {}

  /** Logs at most once per view. */
  onRequest({ words }: Message, sender: Sender): void {
    const { state, options } = this;
    const { client, request } = requestHeader.word;
    if (state.view < restoredViewMin || state.view === this.reportedView) return;
    if (sender.peer !== Peer.replica || !state.isNormalPrimary || words[request]! < requestMin)
      return;
    if (options.bus.isClientConnected?.(words, client) !== false) return;
    this.reportedView = state.view;
    options.warn(
      `client ${clientText(words, client)} reaches the primary only through a follower, which is slow: check that ` +
        `its address list has all ${state.replicaCount} replicas`,
      "client_addresses",
    );
  }
}
