/** `pacioli certificates`: a CA and certificates for trying TLS. */
import { isIP } from "node:net";
import { join } from "node:path";
import { replicasMax, standbysMax } from "../../core/limits.ts";
import { formatTable } from "../../formats/terminal/output.ts";
import { visible } from "../../formats/terminal/visible.ts";
import { isHostName, withoutFinalDot } from "../../wire/addresses.ts";
import { replicaName } from "../../wire/credentials.ts";
import type { Made } from "../certificates/make-certificates.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { integer, text } from "../options.ts";
import { quoted, userPath } from "../paths.ts";

const membersMax = replicasMax + standbysMax;
const hostsMax = 64;

export const certificatesCommand = defineCommand({
  name: "certificates",
  summary: "Create a test CA and certificates for TLS",
  description:
    "Creates ca.pem, replica.pem and client.pem in DIR, each with its key. It never overwrites a file. " +
    "replica.pem can act as every replica, so use it only for local trials. If DIR already has a CA, " +
    "--client and --replica-count issue further certificates from it.",
  options: {
    "replica-count": integer({
      help: "Also issue replica-0.pem, replica-1.pem and so on, each for one index. Count standbys too",
      min: 1,
      max: membersMax,
    }),
    hosts: text({
      help: "Names and IP addresses at which clients reach the replicas, besides localhost, 127.0.0.1 and ::1",
      valueName: "HOST,…",
    }),
    client: text({
      help: "Issue NAME.pem for a client of this name, from the CA in DIR",
      valueName: "NAME",
    }),
    days: integer({ help: "Days until the certificates expire", min: 1, max: 3650, initial: 365 }),
  },
  positionals: ["DIR"],
  examples: [
    "pacioli certificates certs",
    "pacioli certificates --replica-count=3 --hosts=ledger-0,ledger-1,ledger-2 certs",
    "pacioli certificates --client=payments certs",
  ],
  async run({ "replica-count": replicaCount = 0, hosts, client, days }, [given], terminal) {
    // A common name has at most 64 characters, and this one is also a file name.
    if (client !== undefined && !/^[a-z0-9][\w.@-]{0,63}$/i.test(client)) {
      throw new CommandError(
        `--client must be a letter or digit, then up to 63 letters, digits or any of _.@-, not '${client}'.`,
      );
    }
    if (client !== undefined && hosts !== undefined && replicaCount === 0) {
      throw new CommandError("--hosts is for the certificates of replicas; omit it with --client.");
    }
    const order = { folder: userPath(given!), days, replicaCount, client, ...parseHosts(hosts) };
    const { makeCertificates } = await import("../certificates/make-certificates.ts");
    terminal.out(visible(report(given!, await makeCertificates(order), client ?? "client")));
    return 0;
  },
});

function parseHosts(list: string | undefined): { dns: string[]; ips: string[] } {
  const hosts = list?.split(",").map((host) => withoutFinalDot(host.trim().toLowerCase())) ?? [];
  if (hosts.length > hostsMax) {
    throw new CommandError(`--hosts: at most ${hostsMax} names and addresses can be given.`);
  }
  const isAddress = (host: string): boolean => isIP(host) !== 0 && !host.includes("%");
  const dns = hosts.filter((host) => !isAddress(host));
  for (const name of dns) {
    if (!isHostName(name.replace(/^\*\./, "")) || name.endsWith(".")) {
      throw new CommandError(
        `--hosts: '${name}' is not a host name or IP address; write it without a port or brackets.`,
      );
    }
    for (let index = 0; index < membersMax; index += 1) {
      if (name !== replicaName(index)) continue;
      throw new CommandError(
        `--hosts: '${name}' would let every certificate act as replica ${index}; omit it, since that replica's certificate has it anyway.`,
      );
    }
  }
  return { dns, ips: hosts.filter(isAddress) };
}

/** @param folder - As the user wrote it. */
function report(folder: string, made: readonly Made[], client: string): string {
  const rows = made.map(({ name, purpose, notAfter }) => [
    `${name}.pem`,
    `${name}.key`,
    notAfter.toISOString().slice(0, 10),
    purpose,
  ]);
  const path = (file: string): string => quoted(join(folder, file));
  const options = (name: string): string =>
    `--tls-ca=${path("ca.pem")} --tls-cert=${path(`${name}.pem`)} --tls-key=${path(`${name}.key`)}`;
  const has = (name: string): boolean => made.some((each) => each.name === name);
  const next: string[] = [];
  if (has("ca")) next.push("pacioli format --cluster=0 --development 0.pacioli");
  if (has("ca") || has("replica-0")) {
    const replica = has("replica-0") ? "replica-0" : "replica";
    next.push(`pacioli start --addresses=3001 --development ${options(replica)} 0.pacioli`);
  }
  if (has(client)) next.push(`pacioli repl --addresses=3001 ${options(client)}`);
  return (
    `created in ${folder}:\n${formatTable(["certificate", "key", "expires", "for"], rows)}` +
    (next.length === 0 ? "" : `\nTo try them:\n${next.map((line) => `  ${line}\n`).join("")}`)
  );
}
