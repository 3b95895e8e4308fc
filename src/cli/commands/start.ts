/** `pacioli start`: runs the replica of one data file in the foreground. */
import { hostToListenOn } from "../../service/listening.ts";
import { defineCommand } from "../command.ts";
import { metricsOption } from "../metrics-option.ts";
import { addresses, flag } from "../options.ts";
import { userPath } from "../paths.ts";
import { commonSettings, startOptions } from "../server-options.ts";
import { serverTlsOptions } from "../server-tls-options.ts";

export const startCommand = defineCommand({
  name: "start",
  summary: "Run a replica in the foreground",
  description:
    "Runs the replica whose data file is FILE until SIGTERM or SIGINT stops it. Prints " +
    "'listening on HOST:PORT' once clients can connect. Give every replica the same list of " +
    "all addresses, in index order. Each listens on its own address and connects to the others.",
  options: {
    addresses: addresses({
      help:
        "PORT, HOST, HOST:PORT or [IPv6]:PORT of every replica, separated by commas; port 0 " +
        "picks a free one in a cluster of one",
      required: true,
    }),
    standbys: addresses({
      help: "Addresses of the cluster's standbys, which follow its log without a vote, in index order",
      initial: [],
      defaultText: "none",
    }),
    "new-address": flag(
      "The other replicas still have this one's old address, so connect to all of them",
    ),
    metrics: metricsOption,
    ...startOptions,
    ...serverTlsOptions,
  },
  positionals: ["FILE"],
  examples: [
    "pacioli start --addresses=3001 ledger.pacioli",
    "pacioli start --addresses=0.0.0.0:3001 --cache-grid=1GiB /var/lib/pacioli/0.pacioli",
    "pacioli start --addresses=10.0.0.1,10.0.0.2,10.0.0.3 /var/lib/pacioli/1.pacioli",
    "pacioli start --addresses=3001 --metrics=9301 ledger.pacioli",
    "pacioli start --addresses=[::1]:3001 --backend=portable --direct-io=off ledger.pacioli",
    "pacioli start --addresses=3001 --tls-cert=replica.pem --tls-key=replica.key --tls-ca=ca.pem ledger.pacioli",
  ],
  async run(values, [file], terminal, { given }) {
    const tlsOptions = Object.keys(serverTlsOptions).filter((name) => given.has(name));
    const secure = tlsOptions.length === 0 ? null : await import("../server-security.ts");
    const tls = await secure?.openSecurity(values, tlsOptions, values.addresses.length === 1);
    const { serve } = await import("../serve.ts");
    return serve(
      {
        path: userPath(file!),
        addresses: await Promise.all(
          values.addresses.map(async ({ host, port }) => ({
            host: await hostToListenOn(host),
            port,
          })),
        ),
        standbys: values.standbys,
        hasNewAddress: values["new-address"],
        ...commonSettings(values),
        development: values.development,
        cacheGridBytes: values["cache-grid"],
        cacheAccountsBytes: values["cache-accounts"],
        cacheFiltersBytes: values["cache-filters"],
        backupSpoolBytes: values["backup-spool"],
        tls,
        metrics: values.metrics,
      },
      { level: values["log-level"], format: values.log },
      terminal,
    );
  },
});
