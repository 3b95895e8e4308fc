/**
 * Tries the ports of test hosts from another host, with our own programs and with HTTP. The ports come from the kernel's
 * list of listening sockets, so a new listener cannot escape. A test makes the same attempts with a credential, which
 * shows that they fail for the lack of one.
 */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Host, HostProcess } from "../support/hosts.ts";

/** Paths of PEM files. Without `ca`, the caller uses no TLS. */
export interface Credential {
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
}

export const pairIn = (folder: string, name: string) => ({
  cert: join(folder, `${name}.pem`),
  key: join(folder, `${name}.key`),
});

/** @returns What it has printed. Rejects unless it succeeds. */
export async function succeeds(process: HostProcess): Promise<string> {
  if ((await process.ended) !== 0) throw new Error(`a command failed:\n${process.log}`);
  return process.log;
}

/** Every TCP and UDP port of the hosts, as ADDRESS:PORT. Those on loopback are listed too. */
export function openPorts(hosts: readonly Host[]): string[] {
  return hosts.flatMap((host) => {
    const sockets = host.sh("ss --listening --tcp --udp --numeric --no-header");
    const ports = [...sockets.matchAll(/^(?:\S+ +){4}\S+:(\d+) /gm)].map(([, port]) => port);
    return ports.sort().map((port) => `${host.addresses[0]}:${port}`);
  });
}

/** No TLS, TLS without a certificate, and a certificate of the right name from another CA. `ca.pem` is no secret. */
export async function wrongCredentials(host: Host, ca: string, folder: string) {
  await succeeds(host.pacioli("certificates", folder));
  return [{}, { ca }, { ca, ...pairIn(folder, "client") }] satisfies Credential[];
}

/** @returns The commands that got something from cluster 7. `repl` creates the account 99. */
export async function servedCommands(
  host: Host,
  addresses: readonly string[],
  credential: Credential,
  backupFolder: string,
): Promise<string[]> {
  const tls = Object.entries(credential).map(([part, path]) => `--tls-${part}=${path}`);
  const start = (command: string, ...args: string[]) =>
    host.pacioli(command, "--cluster=7", `--addresses=${addresses}`, ...tls, ...args);
  const repl = start("repl", "--command=create_accounts id=99 ledger=1 code=1;");
  const status = start("status");
  const backup = start("backup", backupFolder);
  const codes = await Promise.all([repl.ended, status.ended, backup.ended]);
  const files = existsSync(backupFolder) ? readdirSync(backupFolder, { recursive: true }) : [];
  const served = {
    repl: codes[0] === 0,
    status: codes[1] === 0 || /(primary|follower) +\d/.test(status.log),
    backup: codes[2] === 0 || files.some((name) => /[0-9a-f]{64}/.test(`${name}`)),
  };
  return Object.entries(served).flatMap(([command, isServed]) => (isServed ? [command] : []));
}

const paths = [
  "/livez",
  "/readyz",
  "/metrics",
  "/v1/status",
  "/v1/books",
  "/v1/books/wallets/chart",
  "/v1/books/wallets/entries",
  "/v1/accounts/99",
];

/**
 * Our client gets `ledgers`, and gives up only once each has refused it. HTTP requests go to `all`.
 * @returns What succeeded, as "client" or "ADDRESS PATH".
 */
export async function servedRequests(
  host: Host,
  { ledgers, all }: Record<"ledgers" | "all", readonly string[]>,
  credentials: readonly Credential[],
  token: string,
): Promise<string[]> {
  const program = `
    import { readFileSync } from "node:fs";
    import http from "node:http";
    import https from "node:https";
    import { createClient } from "pacioli/client";
    const { ledgers, all, credentials, paths, token } = ${JSON.stringify({ ledgers, all, credentials, paths, token })};
    const served = new Set();
    async function lookUp(tls) {
      const client = createClient({ cluster_id: 7n, replica_addresses: ledgers, tls });
      try {
        await client.lookupAccounts([99n]);
        served.add("client");
      } catch (error) {
        if (!["ERR_TLS", "ERR_UNAUTHENTICATED"].includes(error.code)) throw error;
      }
      client.destroy();
    }
    const get = (address, path, tls, headers) => new Promise((resolve) => {
      const [{ get }, scheme] = tls ? [https, "https://"] : [http, "http://"];
      get(scheme + address + path, { ...tls, headers, agent: false }, (response) => {
        if (response.statusCode < 400) served.add(address + " " + path);
        response.resume();
      }).on("error", () => {}).on("close", resolve);
    });
    await Promise.all(credentials.flatMap((files) => {
      const parts = Object.entries(files).map(([part, path]) => [part, readFileSync(path)]);
      const tls = files.ca && Object.fromEntries(parts);
      return [
        lookUp(tls),
        ...all.map(async (address) => {
          // A replica waits until it has a whole header of its own protocol.
          const long = { "user-agent": "x".repeat(256) };
          for (const headers of [long, { ...long, authorization: "Bearer " + token }])
            await Promise.all(paths.map((path) => get(address, path, tls, headers)));
        }),
      ];
    }));
    console.log("served " + JSON.stringify([...served].sort()));`;
  return JSON.parse(/^served (.*)/m.exec(await succeeds(host.node(program)))![1]!);
}
