/** `pacioli certificates`: a CA and certificates for TLS, and what to do with them. */
import { isIP } from "node:net";
import { join } from "node:path";
import { replicasMax, standbysMax } from "../../core/limits.ts";
import { formatTable } from "../../formats/terminal/output.ts";
import { visible } from "../../formats/terminal/visible.ts";
import { isHostName, withoutFinalDot } from "../../wire/addresses.ts";
import { replicaName } from "../../wire/credentials.ts";
import type { CertificateOrder, Made } from "../certificates/make-certificates.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { integer, text } from "../options.ts";
import { quoted, userPath } from "../paths.ts";

const membersMax = replicasMax + standbysMax;
const hostsMax = 64;

export const certificatesCommand = defineCommand({
  name: "certificates",
  summary: "Create a CA and certificates for TLS",
  description:
    "Creates ca.pem, replica.pem and client.pem in DIR, each with its key. It never overwrites a file. " +
    "replica.pem can act as every replica, so give a cluster --replica-count. If DIR already has a CA, " +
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
    const made = await makeCertificates(order);
    const isTrial = replicaCount === 0 && hosts === undefined && client === undefined;
    const next = isTrial ? trialSteps(given!, made) : machineSteps(given!, made, order);
    terminal.out(visible(`created in ${given}:\n${tableOf(made)}${next}`));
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

function tableOf(made: readonly Made[]): string {
  const rows = made.map(({ name, purpose, notAfter }) => [
    `${name}.pem`,
    `${name}.key`,
    notAfter.toISOString().slice(0, 10),
    purpose,
  ]);
  return formatTable(["certificate", "key", "expires", "for"], rows);
}

/** @param folder - As the user wrote it. */
function tlsOptions(folder: string, name: string): string {
  const path = (file: string): string => quoted(join(folder, file));
  return `--tls-ca=${path("ca.pem")} --tls-cert=${path(`${name}.pem`)} --tls-key=${path(`${name}.key`)}`;
}

/** Commands for a server and a client on this machine. A renewal needs none. */
function trialSteps(folder: string, made: readonly Made[]): string {
  if (!made.some(({ name }) => name === "ca")) return "";
  return (
    "\nTo try them:\n" +
    "  pacioli format --cluster=0 --development 0.pacioli\n" +
    `  pacioli start --addresses=3001 --development ${tlsOptions(folder, "replica")} 0.pacioli\n` +
    `  pacioli repl --addresses=3001 ${tlsOptions(folder, "client")}\n`
  );
}

/** Says which files go to other machines, and which options use them. */
function machineSteps(folder: string, made: readonly Made[], order: CertificateOrder): string {
  const { replicaCount, dns, ips, client = "client" } = order;
  const names = made.map(({ name }) => name);
  const servers = names.filter((name) => name !== client && name.startsWith("replica"));
  const server = servers.find((name) => replicaCount === 0 || name !== "replica");
  const lines = ["", "Give each machine only ca.pem and its own pair. Keep ca.key to yourself."];
  if (server !== undefined) {
    lines.push(`On the machine that has ${server}.pem, add to 'pacioli start':`);
    lines.push(`  ${tlsOptions(".", server)}`);
    if (dns.length + ips.length === 0)
      lines.push("Without --hosts, clients accept these replicas only as localhost.");
  }
  if (names.includes(client)) {
    lines.push("Add to commands such as 'pacioli status':", `  ${tlsOptions(folder, client)}`);
  }
  return `${lines.join("\n")}\n`;
}
