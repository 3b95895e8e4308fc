/** `--addresses` and `--cluster`, for every command that is a client of a cluster. */
import { addresses, u128 } from "./options.ts";

export function clusterOptions(help = "Addresses of all replicas") {
  return {
    addresses: addresses({
      help,
      initial: [{ host: "127.0.0.1", port: 3001 }],
      defaultText: "3001",
    }),
    cluster: u128({ help: "Id of the cluster", initial: 0n }),
  };
}
