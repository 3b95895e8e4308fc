/**
 * Decides whether a connection to PostgreSQL uses TLS, and what it checks.
 *
 * A file that the settings name must exist. Unlike libpq, this accepts a private key that other users can read.
 *
 * Invariants:
 * - Where clear text is banned, only `disable` connects without TLS. With `prefer` and `allow`, anybody on the way could
 *   choose clear text, so they become `verify-full`.
 * - Settings with which node-postgres 8 verifies the server's certificate and name do so here too. It takes nearly every
 *   mention of TLS for `verify-full`. Users rely on that, and nobody would notice if an upgrade ended the check.
 * - All other settings have libpq's meaning.
 */
import { existsSync, readdirSync } from "node:fs";
import { userInfo } from "node:os";
import { delimiter, join } from "node:path";
import { type ConnectionOptions, createSecureContext, type SecureVersion } from "node:tls";
import { UserError } from "../../../core/user-error.ts";
import type { ClearTextBan } from "../route.ts";
import { reasonOf } from "../runner.ts";
import type { PostgresUrl, Settings } from "./url.ts";

export interface Surroundings {
  readonly environment: NodeJS.ProcessEnv;
  /** @param subject - For messages. @throws {UserError} */
  readText(subject: string, path: string): string;
  readonly ban: ClearTextBan;
}

export interface TlsMode {
  /** One of libpq's values of `sslmode`, or `no-verify`. */
  readonly mode: string;
  /** The setting that counts as `verify-full` here, but not for libpq. */
  readonly raisedBy?: string;
  /** The mode would be `prefer` or `allow` without the ban on clear text. */
  readonly isForced?: boolean;
}

/** @param isBanned - The server is beyond loopback, and the operator has not allowed clear text. @throws {UserError} */
export function tlsModeOf({ host, stated, settings }: PostgresUrl, isBanned: boolean): TlsMode {
  const hasSystemRoots = settings.sslrootcert === "system";
  const bySsl = stated.ssl && ({ 0: "disable", "no-verify": "no-verify" }[stated.ssl] ?? "require");
  const mode =
    stated.sslmode ?? bySsl ?? settings.sslmode ?? (hasSystemRoots ? "verify-full" : "prefer");
  if (hasSystemRoots && mode !== "verify-full")
    throw new UserError("--to: sslrootcert=system needs sslmode=verify-full; set that.");
  if (host.startsWith("/")) return { mode: "disable" };
  if (mode === "verify-full") return { mode };
  const raisedBy = verifyingSetting(stated, settings);
  if (raisedBy !== undefined) return { mode: "verify-full", raisedBy };
  if (["disable", "allow", "prefer"].includes(mode)) {
    if (bySsl === "require" || settings.sslnegotiation === "direct") {
      const other = bySsl === "require" ? "ssl=true" : "sslnegotiation=direct";
      throw new UserError(`--to: ${other} contradicts sslmode=${mode}; set sslmode=verify-full.`);
    }
    // With channel binding, the server must have TLS and prove itself by the password, so no certificate is needed.
    if (isBanned && mode !== "disable")
      return settings.channel_binding === "require"
        ? { mode: "require" }
        : { mode: "verify-full", isForced: true };
  }
  return { mode };
}

/** The setting that makes node-postgres 8 verify the server, in its order of precedence. */
function verifyingSetting(stated: Settings, settings: Settings): string | undefined {
  const weakModes = ["prefer", "require", "verify-ca"];
  const { sslmode, ssl } = stated;
  if (sslmode !== undefined) {
    const literal = stated.uselibpqcompat === "true" ? weakModes : ["no-verify"];
    return sslmode === "disable" || literal.includes(sslmode) ? undefined : `sslmode=${sslmode}`;
  }
  const file = ["sslrootcert", "sslcert", "sslkey"].find((name) => name in stated);
  if (file !== undefined) return `${file} without sslmode`;
  if (ssl !== undefined) return ssl === "true" || ssl === "1" ? `ssl=${ssl}` : undefined;
  if (stated.sslnegotiation === "direct") return "sslnegotiation=direct";
  return weakModes.includes(settings.sslmode ?? "") ? `PGSSLMODE=${settings.sslmode}` : undefined;
}

/** libpq looks for these in ~/.postgresql. */
const usualFiles = {
  sslrootcert: "root.crt",
  sslcrl: "root.crl",
  sslcert: "postgresql.crt",
  sslkey: "postgresql.key",
};

/** Reads the files, so each new connection gets renewed certificates. @throws {UserError} */
export function tlsOptionsOf(
  settings: Settings,
  mode: string,
  around: Surroundings,
): ConnectionOptions {
  const home = around.environment["HOME"] || systemUser()?.homedir;
  function read(name: keyof typeof usualFiles): string | undefined {
    const usual = home && join(home, ".postgresql", usualFiles[name]);
    const path = settings[name] ?? (usual && existsSync(usual) ? usual : undefined);
    if (path === undefined) return undefined;
    const text = around.readText(name, path);
    // Node.js would take an empty file as none, and trust its own authorities.
    if (text.includes("-----BEGIN ")) return text;
    throw new UserError(
      `${name}: '${path}' is not in the PEM format; check the path, or convert the file.`,
    );
  }
  const ca = settings.sslrootcert === "system" ? systemRoots(around) : read("sslrootcert");
  if (mode === "verify-ca" && ca === undefined)
    throw new UserError("--to: sslmode=verify-ca needs an authority; add sslrootcert=FILE.");
  const cert = settings.sslcertmode === "disable" ? undefined : read("sslcert");
  const key = cert && read("sslkey");
  if (cert && !key) throw new UserError("--to: sslcert needs its key; add sslkey=FILE.");
  const options = {
    ca,
    cert,
    key,
    passphrase: settings.sslpassword,
    // Node.js reads only the first list of a text.
    crl: read("sslcrl")?.split(/(?<=-----END X509 CRL-----)(?=.*-----BEGIN )/s),
    minVersion: settings.ssl_min_protocol_version as SecureVersion | undefined,
    maxVersion: settings.ssl_max_protocol_version as SecureVersion | undefined,
  };
  try {
    const secureContext = createSecureContext(options);
    if (mode === "verify-full") return { secureContext, rejectUnauthorized: true };
    // With an authority at hand, libpq checks the chain in every mode.
    const rejectUnauthorized = ca !== undefined && mode !== "no-verify";
    return { secureContext, rejectUnauthorized, checkServerIdentity: () => undefined };
  } catch (error) {
    throw new UserError(
      `--to: OpenSSL cannot use these files (${reasonOf(error)}); check sslcert, sslkey, sslpassword and sslcrl.`,
    );
  }
}

/** Of Debian, Red Hat, SUSE, and Alpine or macOS. */
const systemBundles = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
  "/etc/ssl/cert.pem",
];

/** What the system's OpenSSL trusts. Undefined where it has no such list, so that the one of Node.js applies. */
function systemRoots({ environment, readText }: Surroundings): string[] | undefined {
  const bundle = environment["SSL_CERT_FILE"] || systemBundles.find(existsSync);
  const folders = environment["SSL_CERT_DIR"]?.split(delimiter).filter(existsSync) ?? [];
  const paths = folders.flatMap((folder) =>
    readdirSync(folder)
      .filter((name) => /^[\da-f]{8}\.\d+$/.test(name))
      .map((name) => join(folder, name))
      .filter(existsSync),
  );
  if (bundle !== undefined) paths.push(bundle);
  return paths.length > 0 ? paths.map((path) => readText("sslrootcert=system", path)) : undefined;
}

/** A container's user may have no entry in /etc/passwd. */
export function systemUser(): { username: string; homedir: string } | undefined {
  try {
    return userInfo();
  } catch {
    return undefined;
  }
}
