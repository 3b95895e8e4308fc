/** `pacioli start`: runs the replica of one data file in the foreground. */
import { hostToListenOn } from "../../service/listening.ts";
import { defineCommand } from "../command.ts";
import { Confinement } from "../confinement.ts";
import { checkDurable } from "../durable-file.ts";
import { insecureAdvice, insecureOption, insecureVariable, isInsecure } from "../insecure.ts";
import { metricsOption } from "../metrics-option.ts";
import { addresses, flag } from "../options.ts";
import { userPath } from "../paths.ts";
import { commonSettings, startOptions } from "../server-options.ts";
import { type ServerTlsValues, serverTlsOptions } from "../server-tls-options.ts";

export const startCommand = defineCommand({
  name: "start",
  summary: "Run a replica in the foreground",
  description:
    "Runs the replica whose data file is FILE until SIGTERM or SIGINT stops it. Prints " +
    "'listening on HOST:PORT' once clients can connect. Give every replica the same list of " +
    "all addresses, in index order. Each listens on its own address and connects to the others.\n\n" +
    "Addresses beyond loopback need TLS with --tls-ca or --access, so that every client shows a " +
    "credential. 'pacioli certificates' makes the files.",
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
    insecure: insecureOption("Let other machines read and write without a credential"),
  },
  positionals: ["FILE"],
  examples: [
    "pacioli start --addresses=3001 ledger.pacioli",
    "pacioli start --addresses=3001 --metrics=9301 --cache-grid=1GiB ledger.pacioli",
    "pacioli start --addresses=[::1]:3001 --backend=portable --direct-io=off ledger.pacioli",
    "pacioli start --addresses=0.0.0.0:3001 --tls-cert=replica.pem --tls-key=replica.key --tls-ca=ca.pem ledger.pacioli",
    "pacioli start --addresses=10.0.0.1,10.0.0.2,10.0.0.3 --tls-cert=replica-1.pem --tls-key=replica-1.key " +
      "--tls-ca=ca.pem 1.pacioli",
  ],
  async run(values, [file], terminal, { given }) {
    const path = userPath(file!);
    const insecure = isInsecure(values);
    const alone = values.addresses.length === 1;
    const tlsOptions = Object.keys(serverTlsOptions).filter((name) => given.has(name));
    const secure = tlsOptions.length === 0 ? null : await import("../server-security.ts");
    const tls = await secure?.openSecurity(values, tlsOptions, { alone, insecure });
    const authenticates = (values["tls-ca"] ?? values.access) !== undefined;
    const confinement = insecure || authenticates ? null : new Confinement(advice(values, alone));
    await confinement?.check([...values.addresses, ...values.standbys]);
    if (!values.development) checkDurable(path, { creates: false });
    const { serve } = await import("../serve.ts");
    return serve(
      {
        path,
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
        confinement,
        metrics: values.metrics,
      },
      { level: values["log-level"], format: values.log },
      terminal,
    );
  },
});

/** For a server that would let everybody in. Its operator may be in the middle of a rolling upgrade. */
function advice(values: ServerTlsValues, alone: boolean): string {
  if (values["tls-cert"] !== undefined)
    return `--tls-cert only encrypts, so add --tls-ca or --access, or, ${insecureAdvice}`;
  const tls = "--tls-cert, --tls-key and --tls-ca ('pacioli certificates' makes the files)";
  if (alone) return `add ${tls}, or, ${insecureAdvice}`;
  return (
    `for a new cluster, or one with TLS, add ${tls}; to join a cluster that runs without TLS, as in a rolling ` +
    `upgrade, add --insecure or set ${insecureVariable}=1 on each replica, because turning TLS on takes a stop of all`
  );
}
