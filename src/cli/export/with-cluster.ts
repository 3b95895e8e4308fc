/** The connection of `export`, `import` and `move`: its options, and its failures as sentences. */

import { createClient, type ExtendedClient } from "../../client/client.ts";
import { senderOf } from "../../client/raw-requests.ts";
import { replicasMax } from "../../core/limits.ts";
import { ErrorCodes, RequestError } from "../../core/request-error.ts";
import { readableReleaseMin, releaseText } from "../../protocol/release.ts";
import { askCluster, type ReplicaAnswer } from "../../tools/status/cluster-status.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { ClientCredentials } from "../client-credentials.ts";
import type { ClientTlsValues } from "../client-tls-options.ts";
import { CommandError } from "../command-error.ts";

const connectTimeoutMs = 5_000;
/** Long enough for a failover or a restart. A scheduled export must fail rather than hang. */
const timeoutMs = 120_000;

export interface ClusterValues extends ClientTlsValues {
  readonly cluster: bigint;
  /** What to do if the cluster has another id. */
  readonly clusterAdvice?: string;
  /** Then the cluster may be an older TigerBeetle. */
  readonly onlyReads?: boolean;
  /** The TLS options and the token are meant for another cluster. */
  readonly withoutTls?: boolean;
  readonly "read-from"?: "primary" | "followers";
  readonly standbys?: readonly SocketAddress[];
}

/** Asks the client's replicas once, with its credentials. */
export type AskStatus = () => Promise<readonly ReplicaAnswer[]>;

/** @param consequence - A sentence for after a failed request. */
export async function withCluster<Result>(
  addresses: readonly SocketAddress[],
  values: ClusterValues,
  consequence: string,
  use: (client: ExtendedClient, askStatus: AskStatus) => Promise<Result>,
): Promise<Result> {
  if (addresses.length > replicasMax) {
    throw new CommandError(
      `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
    );
  }
  const credentials = values.withoutTls ? undefined : ClientCredentials.read(values);
  const security = credentials?.watchForClient();
  const client = createClient({
    cluster_id: values.cluster,
    replica_addresses: addresses.map(({ host, port }) => formatAddress(host, port)),
    readFrom: values["read-from"],
    standbyAddresses: values.standbys?.map(({ host, port }) => formatAddress(host, port)),
    connectTimeoutMs,
    timeoutMs,
    ...security,
  });
  try {
    if (values.onlyReads) {
      senderOf(client)?.readOlderServers?.();
      // Only a call that is open during an eviction learns its reason.
      await client.lookupAccounts([1n]);
    }
    return await use(client, () => askCluster(addresses, values.cluster, security));
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    if (values.onlyReads && error.code === ErrorCodes.ERR_CLIENT_RELEASE_TOO_HIGH) {
      throw new CommandError(
        `the cluster is too old to be read; upgrade it to TigerBeetle ${releaseText(readableReleaseMin)} or later.`,
      );
    }
    const hint = error.message.includes("another cluster")
      ? ` This asked for cluster ${values.cluster}; ${values.clusterAdvice ?? "check --cluster"}.`
      : "";
    throw new CommandError(`${error.message}${hint} ${consequence}`);
  } finally {
    credentials?.reloader.stop();
    client.destroy();
  }
}
