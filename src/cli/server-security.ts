/**
 * Turns the TLS options of `start` into the server's `Security`, and reloads their files. An option that would have no
 * effect is an error, because the operator would rely on a protection that is not there.
 */
import { createSecureContext } from "node:tls";
import type { Log } from "../core/log.ts";
import { visible } from "../formats/terminal/visible.ts";
import type { ServerCredentials } from "../io/tls/secure-sockets.ts";
import {
  type AccessFile,
  AccessFileError,
  accessFileSizeMax,
  parseAccessFile,
} from "../server/access/access-file.ts";
import { Security, type SecurityFiles } from "../server/access/security.ts";
import type { CertificateFigures } from "../server/metrics/certificate-metrics.ts";
import { Reloader } from "../service/reloader.ts";
import { isLoopback, isPrivate } from "../wire/address-ranges.ts";
import type { SocketAddress } from "../wire/addresses.ts";
import { authoritiesOf, type Credentials, certificatesOf, isRoot } from "../wire/credentials.ts";
import { secureContextOptions } from "../wire/tls-parameters.ts";
import { CommandError } from "./command-error.ts";
import { readCredentials, readSmallText } from "./credential-files.ts";
import { insecureAdvice } from "./insecure.ts";
import { userPath } from "./paths.ts";
import { numericAddress } from "./server-options.ts";
import type { ServerTlsValues } from "./server-tls-options.ts";

export interface ReloadableSecurity {
  readonly security: Security;
  readonly reloader: Reloader;
  readonly figures: () => CertificateFigures;
  /** Starts the reloader. After a mistake in any file, the server keeps all that it had. */
  watch(log: Log): void;
}

interface Setting {
  /** The cluster has one replica. */
  readonly alone: boolean;
  readonly insecure: boolean;
}

/**
 * @param given - The TLS options on the command line; at least one.
 * @throws {CommandError}
 */
export async function openSecurity(
  values: ServerTlsValues,
  given: readonly string[],
  { alone, insecure }: Setting,
): Promise<ReloadableSecurity> {
  checkCombination(values, given, alone);
  const { paths, read: readFiles } = fileReader(values, alone);
  const reloader = new Reloader(paths);
  const plain = values.plain === undefined ? null : await plainAddress(values.plain);
  const read = (): SecurityFiles => {
    const files = readFiles();
    if (plain !== null && !insecure) checkPlainIsClosed(plain.host, files.access);
    return files;
  };
  const security = new Security(read(), { plain, accessLog: values["access-log"] });
  return {
    security,
    reloader,
    figures: () => ({ expiries: security.expiries, reloadFailed: reloader.failure !== null }),
    watch: (log) =>
      reloader.start({
        load: () => security.reload(read(), log),
        onFailure: (why) => log("error", `nothing was reloaded: ${visible(why)}`, "reload_failed"),
      }),
  };
}

function checkCombination(values: ServerTlsValues, given: readonly string[], alone: boolean): void {
  if (values["tls-cert"] === undefined) {
    throw new CommandError(
      `--${given[0]} needs --tls-cert and --tls-key; 'pacioli certificates DIR' makes them.`,
    );
  }
  const peerOption = given.find((name) => name.startsWith("peer-"));
  if (alone && peerOption !== undefined) {
    throw new CommandError(`--${peerOption} is for a cluster of several replicas; omit it.`);
  }
  if (!alone && (values["peer-tls-ca"] ?? values["tls-ca"]) === undefined) {
    throw new CommandError("replicas must verify each other; add --tls-ca or --peer-tls-ca.");
  }
}

async function plainAddress(list: readonly SocketAddress[]): Promise<SocketAddress> {
  if (list.length !== 1) {
    throw new CommandError("--plain takes one address, that of this replica; give one.");
  }
  const address = await numericAddress(list[0]!);
  if (isPrivate(address.host)) return address;
  throw new CommandError(
    `--plain: ${address.host} is not a loopback or private address; give one such as 127.0.0.1:3101.`,
  );
}

/** Runs for every reload too, because the access file can open that listener later. */
function checkPlainIsClosed(host: string, access: AccessFile | null): void {
  if (isLoopback(host) || access?.plain === null) return;
  const rights = access === null ? "all rights" : `the identity '${access.plain.name}'`;
  throw new CommandError(
    `--plain: every machine that reaches ${host} would get ${rights} without a credential; give a loopback address ` +
      `and run 'pacioli connect' on the other machines, or, ${insecureAdvice}.`,
  );
}

/** Resolves the paths once, so that a reload does not depend on the working directory. */
function fileReader(values: ServerTlsValues, alone: boolean) {
  const path = (given?: string): string | undefined => given && userPath(given);
  const pathsOf = (prefix: "tls" | "peer-tls"): Credentials => ({
    ca: path(values[`${prefix}-ca`]),
    cert: path(values[`${prefix}-cert`]),
    key: path(values[`${prefix}-key`]),
  });
  const clientPaths = pathsOf("tls");
  const peerPaths = pathsOf("peer-tls");
  const accessPath = path(values.access);
  const readAll = (): ServerCredentials => {
    const clients = usable("--tls", readCredentials("--tls", clientPaths));
    checkUsage("--tls-cert", clients, ["serverAuth"]);
    if (alone) return { clients, replicas: null };
    const own = usable("--peer-tls", readCredentials("--peer-tls", peerPaths));
    const { cert, key } = own.cert === undefined ? clients : own;
    checkUsage(own.cert ? "--peer-tls-cert" : "--tls-cert", { cert }, ["serverAuth", "clientAuth"]);
    return { clients, replicas: { ca: own.ca ?? clients.ca, cert, key } };
  };
  const read = (): SecurityFiles => ({
    credentials: readAll(),
    access: accessPath === undefined ? null : readAccessFile(accessPath),
  });
  return { paths: [...Object.values(clientPaths), ...Object.values(peerPaths), accessPath], read };
}

/** Checks beyond those that every end makes. OpenSSL has rules of its own, for example on the size of a key. */
function usable(prefix: string, credentials: Credentials): Credentials {
  // That is the usual chain file of an issuing CA, and it would let in the certificates of a whole company.
  if (hasIssuerAndRoot(credentials.ca)) {
    throw new CommandError(
      `${prefix}-ca holds an issuing CA and its root, so all other CAs under that root would be trusted too; remove ` +
        "the root, or keep only the root if you want that.",
    );
  }
  try {
    createSecureContext(secureContextOptions(credentials));
    return credentials;
  } catch (error) {
    const { reason, message } = error as Error & { reason?: string };
    throw new CommandError(
      `${prefix}-cert: OpenSSL refuses this certificate (${reason ?? message}); issue a new one.`,
    );
  }
}

function hasIssuerAndRoot(pem: string | undefined): boolean {
  const authorities = authoritiesOf(pem ?? "");
  const roots = new Set(authorities.filter(isRoot).map(({ subject }) => subject));
  return authorities.some((ca) => !isRoot(ca) && roots.has(ca.issuer));
}

const usageIds = { serverAuth: "1.3.6.1.5.5.7.3.1", clientAuth: "1.3.6.1.5.5.7.3.2" };

/** A certificate without the extension has every usage. A replica is also a client, of those that it dials. */
function checkUsage(
  option: string,
  { cert }: Credentials,
  usages: readonly (keyof typeof usageIds)[],
): void {
  const allowed: readonly string[] | undefined = certificatesOf(cert!)![0]!.keyUsage;
  if (allowed === undefined || usages.every((usage) => allowed.includes(usageIds[usage]))) return;
  throw new CommandError(
    `${option}: the certificate is not meant for this use; issue it with extendedKeyUsage=${usages}.`,
  );
}

function readAccessFile(path: string): AccessFile {
  const text = readSmallText("--access", path, accessFileSizeMax);
  try {
    return parseAccessFile(text);
  } catch (error) {
    if (!(error instanceof AccessFileError)) throw error;
    throw new CommandError(`--access: '${path}' ${error.message}.`);
  }
}
