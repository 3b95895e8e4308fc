/** The connection of `export` and `import`: its options, and its failures as sentences. */
import { createClient, type ExtendedClient } from "../../client/client.ts";
import { RequestError } from "../../client/errors.ts";
import { replicasMax } from "../../core/limits.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { ClientCredentials } from "../client-credentials.ts";
import type { ClientTlsValues } from "../client-tls-options.ts";
import { CommandError } from "../command-error.ts";

const connectTimeoutMs = 5_000;
/** Long enough for a failover or a restart. A scheduled export must fail rather than hang. */
const timeoutMs = 120_000;

export interface ClusterValues extends ClientTlsValues {
  readonly cluster: bigint;
  readonly "read-from"?: "primary" | "followers";
  readonly standbys?: readonly SocketAddress[];
}

/** @param consequence - A sentence for after a failed request. */
export async function withCluster<Result>(
  addresses: readonly SocketAddress[],
  values: ClusterValues,
  consequence: string,
  use: (client: ExtendedClient) => Promise<Result>,
): Promise<Result> {
  if (addresses.length > replicasMax) {
    throw new CommandError(
      `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
    );
  }
  const credentials = ClientCredentials.read(values);
  const client = createClient({
    cluster_id: values.cluster,
    replica_addresses: addresses.map(({ host, port }) => formatAddress(host, port)),
    readFrom: values["read-from"],
    standbyAddresses: values.standbys?.map(({ host, port }) => formatAddress(host, port)),
    connectTimeoutMs,
    timeoutMs,
    ...credentials?.watchForClient(),
  });
  try {
    return await use(client);
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    const hint = error.message.includes("another cluster")
      ? ` This asked for cluster ${values.cluster}; check --cluster.`
      : "";
    throw new CommandError(`${error.message}${hint} ${consequence}`);
  } finally {
    credentials?.reloader.stop();
    client.destroy();
  }
}
