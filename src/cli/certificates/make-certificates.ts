/**
 * The work of `pacioli certificates`: decides which certificates a folder gets, issues them in memory, and then writes
 * all or none. A folder that has a CA keeps it, and gets only the certificates that the options name, or without
 * options the two for local trials.
 */
import { randomBytes, X509Certificate } from "node:crypto";
import { join } from "node:path";
import { replicasMax, standbysMax } from "../../core/limits.ts";
import { isTaken, writeNewFiles, writeNewFolder } from "../../io/new-files.ts";
import { credentialsFault, pemSizeMax, replicaName } from "../../wire/credentials.ts";
import { CommandError } from "../command-error.ts";
import { readSmallText } from "../credential-files.ts";
import { type Issued, issueAuthority, issueLeaf, type LeafSubject } from "./issue.ts";

export interface CertificateOrder {
  /** Absolute. */
  readonly folder: string;
  readonly days: number;
  /** Replicas that get a certificate of their own. */
  readonly replicaCount: number;
  /** Further names and addresses of the replicas. */
  readonly dns: readonly string[];
  readonly ips: readonly string[];
  readonly client: string | undefined;
}

/** A certificate in NAME.pem, with its key in NAME.key. */
export interface Made {
  readonly name: string;
  readonly purpose: string;
  readonly notAfter: Date;
}

type Leaf = Omit<LeafSubject, "notBefore" | "notAfter"> & { readonly purpose: string };

const dayMs = 24 * 60 * 60 * 1000;
const authorityDays = 3650;
/** Certificates are valid from this long ago, for machines whose clocks are behind. */
const backdatedMs = 60 * 60 * 1000;

/** @throws {CommandError} */
export async function makeCertificates(order: CertificateOrder): Promise<readonly Made[]> {
  const { folder, client } = order;
  const nowMs = Date.now();
  const notBefore = new Date(nowMs - backdatedMs);
  const adds = client !== undefined || isTaken(join(folder, "ca.pem"));
  const authority = adds ? readAuthority(folder, nowMs) : await newAuthority(notBefore, nowMs);
  const authorityEnd = new Date(new X509Certificate(authority.cert).validTo);
  // A certificate stops working when its CA expires, so it should not claim a later date.
  const notAfter = new Date(Math.min(nowMs + order.days * dayMs, authorityEnd.getTime()));

  const made: (Made & Issued)[] = [];
  if (!adds) {
    made.push({ name: "ca", purpose: "the CA", notAfter: authorityEnd, ...authority });
  }
  for (const leaf of leavesOf(order, adds)) {
    const issued = await issueLeaf({ ...leaf, notBefore, notAfter }, authority);
    made.push({ name: leaf.name, purpose: leaf.purpose, notAfter, ...issued });
  }
  const files = made.flatMap(({ name, cert, key }) => [
    { name: `${name}.pem`, text: cert, secret: false },
    { name: `${name}.key`, text: key, secret: true },
  ]);
  if (isTaken(folder)) writeNewFiles(folder, files);
  else writeNewFolder(folder, files);
  return made.map(({ name, purpose, notAfter }) => ({ name, purpose, notAfter }));
}

function leavesOf(order: CertificateOrder, adds: boolean): Leaf[] {
  const { folder, replicaCount, dns, ips, client } = order;
  const replicaLeaf = (name: string, purpose: string, indexes: readonly number[]): Leaf => ({
    name,
    purpose,
    usage: "both",
    dns: [...new Set([...indexes.map(replicaName), "localhost", ...dns])],
    ips: [...new Set(["127.0.0.1", "::1", ...ips])],
  });
  const clientLeaf = (name: string): Leaf => ({
    name,
    purpose: `the client named '${name}'`,
    usage: "client",
  });
  const upTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
  const all = upTo(replicasMax + standbysMax);
  const trial = !adds || (replicaCount === 0 && client === undefined);
  const leaves = [
    ...(trial ? [replicaLeaf("replica", "a single server, or local trials", all)] : []),
    ...upTo(replicaCount).map((at) => replicaLeaf(`replica-${at}`, `replica ${at} only`, [at])),
    ...(trial ? [clientLeaf("client")] : []),
  ];
  // One certificate can then be renewed alone. If none is missing, the first is reported as in the way.
  const missing = leaves.filter(({ name }) => !isTaken(join(folder, `${name}.pem`)));
  return [
    ...(adds && missing.length > 0 ? missing : leaves),
    ...(client === undefined ? [] : [clientLeaf(client)]),
  ];
}

function newAuthority(notBefore: Date, nowMs: number): Promise<Issued> {
  // With equal names, a certificate from another such CA would be reported as forged instead of unknown.
  const name = `Pacioli CA ${randomBytes(4).toString("hex")}`;
  const notAfter = new Date(nowMs + authorityDays * dayMs);
  return issueAuthority({ name, notBefore, notAfter }, null);
}

function readAuthority(folder: string, nowMs: number): Issued {
  const paths = { cert: join(folder, "ca.pem"), key: join(folder, "ca.key") };
  if (!isTaken(paths.cert)) {
    throw new CommandError(`'${folder}' has no ca.pem; run the command without --client first.`);
  }
  const cert = readSmallText("the CA", paths.cert, pemSizeMax);
  const key = readSmallText("the CA", paths.key, pemSizeMax);
  const fault = credentialsFault({ cert, key }, nowMs);
  if (fault !== null) {
    throw new CommandError(
      `the CA: '${fault.part === "key" ? paths.key : paths.cert}' ${fault.text}.`,
    );
  }
  const certificate = new X509Certificate(cert);
  if (!certificate.ca || certificate.publicKey.asymmetricKeyDetails?.namedCurve !== "prime256v1") {
    throw new CommandError(
      `'${paths.cert}' is not a CA with a P-256 key; use the tool that made it, or a new folder.`,
    );
  }
  // The library gets one certificate in canonical form, whatever else the file holds.
  return { cert: certificate.toString(), key };
}
