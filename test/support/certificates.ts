/** Certificates for tests, made in memory by the code behind `pacioli certificates`. No key is ever committed. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Issued, issueAuthority, issueLeaf } from "../../src/cli/certificates/issue.ts";
import { type Credentials, replicaName } from "../../src/wire/credentials.ts";

export type { Issued };

export interface Wanted {
  /** The common name. */
  readonly name: string;
  readonly dns?: readonly string[];
  readonly ips?: readonly string[];
  readonly uris?: readonly string[];
  /** Default: a day before now, or before an earlier `notAfter`. */
  readonly notBefore?: Date;
  /** Default: a year after now, or after a later `notBefore`. */
  readonly notAfter?: Date;
  /** Default: both. */
  readonly usage?: "client" | "server" | "both";
}

export interface Authority {
  /** The root's certificate, also for an intermediate authority. */
  readonly ca: string;
  /** This authority's own certificate. */
  readonly own: string;
  issue(wanted: Wanted): Promise<Issued>;
  /** For these replica indexes, and for localhost, 127.0.0.1 and ::1. */
  replica(...indexes: number[]): Promise<Issued>;
  /** Its certificates are followed by the chain up to the root, without the root. */
  intermediate(name: string, dates?: Pick<Wanted, "notAfter">): Promise<Authority>;
}

const dayMs = 24 * 60 * 60 * 1000;

function validity({ notBefore, notAfter }: Partial<Wanted>): { notBefore: Date; notAfter: Date } {
  const nowMs = Date.now();
  return {
    notBefore: notBefore ?? new Date(Math.min(nowMs, notAfter?.getTime() ?? nowMs) - dayMs),
    notAfter: notAfter ?? new Date(Math.max(nowMs, notBefore?.getTime() ?? nowMs) + 365 * dayMs),
  };
}

export async function makeAuthority(name = "Test CA"): Promise<Authority> {
  const root = await issueAuthority({ name, ...validity({}) }, null);
  return authority(root.cert, root, "");
}

function authority(ca: string, signer: Issued, chain: string): Authority {
  const issue = async (wanted: Wanted): Promise<Issued> => {
    const { cert, key } = await issueLeaf(
      { usage: "both", ...wanted, ...validity(wanted) },
      signer,
    );
    return { cert: cert + chain, key };
  };
  return {
    ca,
    own: signer.cert,
    issue,
    replica: (...indexes) =>
      issue({
        name: "replica",
        dns: [...indexes.map(replicaName), "localhost"],
        ips: ["127.0.0.1", "::1"],
      }),
    async intermediate(name, dates = {}) {
      const next = await issueAuthority({ name, ...validity(dates) }, signer);
      return authority(ca, next, next.cert + chain);
    },
  };
}

const endings = { ca: "-ca.pem", cert: ".pem", key: ".key" } as const;

/** Writes or replaces NAME-ca.pem, NAME.pem and NAME.key. @returns The paths of the parts that were given. */
export function writeCredentials<Given extends Credentials>(
  folder: string,
  name: string,
  credentials: Given,
): Pick<Given, keyof Given & keyof Credentials> {
  const paths: { -readonly [Part in keyof Credentials]: string } = {};
  for (const part of ["ca", "cert", "key"] as const) {
    const text = credentials[part];
    if (text === undefined) continue;
    const path = join(folder, name + endings[part]);
    writeFileSync(path, text, { mode: 0o600 });
    paths[part] = path;
  }
  return paths as Pick<Given, keyof Given & keyof Credentials>;
}
