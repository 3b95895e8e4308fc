/** `pacioli connect`: local ports through which clients without TLS reach a cluster that requires it. */
import { replicasMax } from "../../core/limits.ts";
import { isLoopback } from "../../wire/address-ranges.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { ClientCredentials } from "../client-credentials.ts";
import { clientTlsOptions } from "../client-tls-options.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { metricsOption } from "../metrics-option.ts";
import { addresses, integer } from "../options.ts";
import { commonOptions } from "../server-options.ts";

export const connectCommand = defineCommand({
  name: "connect",
  summary: "Let official clients reach a cluster that requires TLS",
  description:
    "Runs next to an application, and forwards one local port per replica over TLS. Give the " +
    "application these ports as its replica addresses. It reloads changed certificate and token files.\n\n" +
    "Every program that reaches these ports acts with the connector's certificate or token, including " +
    "those of other users of this machine. It therefore listens on loopback addresses only.",
  options: {
    addresses: addresses({ help: "Addresses of all replicas, in index order", required: true }),
    listen: addresses({
      help: "One port or loopback address per replica, in the same order",
      required: true,
    }),
    ...clientTlsOptions,
    "connections-max": integer({
      help: "Local connections on all ports together; a client opens one per replica",
      min: 1,
      max: 32_768,
      initial: 1024,
    }),
    metrics: metricsOption,
    "log-level": commonOptions["log-level"],
    log: commonOptions.log,
  },
  positionals: [],
  examples: [
    "pacioli connect --addresses=ledger-0:3001,ledger-1:3001,ledger-2:3001 --listen=3001,3002,3003 " +
      "--tls-ca=ca.pem --tls-cert=client.pem --tls-key=client.key",
  ],
  async run(values, _positionals, terminal) {
    const replicas = values.addresses;
    if (replicas.length > replicasMax) {
      throw new CommandError(
        `--addresses: a cluster has ${replicasMax} replicas at most; omit the standbys.`,
      );
    }
    if (values.listen.length !== replicas.length) {
      throw new CommandError(
        `--listen needs one port per replica: it has ${values.listen.length}, and --addresses has ${replicas.length}.`,
      );
    }
    const routes = replicas.map((replica, at) => ({
      replica,
      listen: loopback(values.listen[at]!),
    }));
    const credentials = ClientCredentials.read(values);
    if (credentials === undefined) {
      throw new CommandError("connect forwards only over TLS; add --tls-ca=FILE.");
    }
    const logging = { level: values["log-level"], format: values.log };
    const { runConnector } = await import("../run-connector.ts");
    const connectionsMax = values["connections-max"];
    return runConnector(
      { routes, connectionsMax, logging, credentials, metrics: values.metrics },
      terminal,
    );
  },
});

/** Names are not looked up, because the answer could be any address. @throws {CommandError} */
function loopback({ host, port }: SocketAddress): SocketAddress {
  if (host.toLowerCase() === "localhost") return { host: "127.0.0.1", port };
  if (isLoopback(host)) return { host, port };
  throw new CommandError(
    `--listen: '${formatAddress(host, port)}' is not a loopback address, and everyone who reaches it would act ` +
      "with this identity; give a port, and run one connector on each application's machine.",
  );
}
