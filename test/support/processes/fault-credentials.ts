/**
 * The certificates, keys and access files of a cluster and its clients. Every member has files of its own, as on
 * separate machines, so a test can change them one member at a time. Clients and replicas have separate CAs.
 */
import { createHash, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Authority, makeAuthority, writeCredentials } from "../certificates.ts";
import { temporaryFolder } from "./server.ts";

export interface Authorities {
  /** Signs the certificates of clients, and those that replicas show to clients. */
  readonly clients: Authority;
  readonly replicas: Authority;
}

export async function makeAuthorities(name: string): Promise<Authorities> {
  return {
    clients: await makeAuthority(`${name} CA for clients`),
    replicas: await makeAuthority(`${name} CA for replicas`),
  };
}

/** The index of a replica, or the name of a client. */
export type Member = number | string;

/** An entry of the access file. */
export interface Identity {
  readonly name: string;
  /** The file then lists the client's token instead of its certificate. */
  readonly byToken?: boolean;
  /** It is the identity of the listener without TLS. */
  readonly plain?: true;
  readonly read?: "all" | readonly number[];
  readonly write?: "all" | readonly number[];
  readonly admin?: "all";
  readonly books?: Readonly<Record<string, string>>;
}

/** PEM texts, or the paths of their files. */
export interface TlsParts {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface ClientFiles extends TlsParts {
  readonly token: string | undefined;
}

export class ClusterCredentials {
  private readonly folder = temporaryFolder();
  private readonly tokens = new Map<string, string>();

  private constructor(
    /** Those that signed the first certificates. */
    readonly authorities: Authorities,
    /** The replicas, then the clients. */
    readonly members: readonly Member[],
  ) {}

  /** Writes all files, with one client per identity. */
  static async make(
    replicaCount: number,
    identities: readonly Identity[],
  ): Promise<ClusterCredentials> {
    const replicas = Array.from({ length: replicaCount }, (_, replica) => replica);
    const members = [...replicas, ...identities.map(({ name }) => name)];
    const made = new ClusterCredentials(await makeAuthorities("First"), members);
    for (const { name } of identities.filter(({ byToken }) => byToken)) {
      made.tokens.set(name, randomBytes(32).toString("hex"));
      writeFileSync(made.path(`${name}.token`), made.tokens.get(name)!, { mode: 0o600 });
    }
    for (const member of members) {
      made.trust(member, [made.authorities]);
      await made.issue(member, made.authorities);
    }
    for (const replica of replicas) made.allow(replica, identities);
    return made;
  }

  /** Replaces the member's CA files. */
  trust(member: Member, list: readonly Authorities[]): void {
    const bundle = (side: keyof Authorities): string => list.map((each) => each[side].ca).join("");
    writeCredentials(this.folder, `${member}`, { ca: bundle("clients") });
    if (typeof member === "string") return;
    writeCredentials(this.folder, `${member}-peer`, { ca: bundle("replicas") });
  }

  /** Replaces the member's certificates and keys. */
  async issue(member: Member, { clients, replicas }: Authorities): Promise<void> {
    if (typeof member === "string") {
      writeCredentials(this.folder, member, await clients.issue({ name: member, usage: "client" }));
      return;
    }
    const name = `ledger-${member}`;
    const wanted = { name, dns: [name], ips: ["127.0.0.1"], usage: "server" } as const;
    writeCredentials(this.folder, `${member}`, await clients.issue(wanted));
    writeCredentials(this.folder, `${member}-peer`, await replicas.replica(member));
  }

  /** Replaces the replica's access file. */
  allow(replica: number, identities: readonly Identity[]): void {
    const entries = identities.map(({ byToken, ...entry }) => {
      if (!byToken) return { ...entry, certificates: [entry.name] };
      const digest = createHash("sha256").update(this.tokens.get(entry.name)!).digest("hex");
      return { ...entry, tokens: [`sha256:${digest}`] };
    });
    writeFileSync(this.path(`${replica}-access.json`), JSON.stringify({ identities: entries }));
  }

  startArguments(replica: number): string[] {
    return [
      ...argumentsOf("--tls", this.paths(replica)),
      ...argumentsOf("--peer-tls", this.paths(`${replica}-peer`)),
      `--access=${this.path(`${replica}-access.json`)}`,
    ];
  }

  clientFiles(name: string): ClientFiles {
    const token = this.tokens.has(name) ? this.path(`${name}.token`) : undefined;
    return { ...this.paths(name), token };
  }

  /** What the member's files hold now. For a replica: those that it uses with clients. */
  read(member: Member): TlsParts {
    const { ca, cert, key } = this.paths(member);
    const text = (path: string): string => readFileSync(path, "utf8");
    return { ca: text(ca), cert: text(cert), key: text(key) };
  }

  private paths(name: Member): TlsParts {
    return {
      ca: this.path(`${name}-ca.pem`),
      cert: this.path(`${name}.pem`),
      key: this.path(`${name}.key`),
    };
  }

  private path(name: string): string {
    return join(this.folder, name);
  }
}

function argumentsOf(prefix: string, { ca, cert, key }: TlsParts): string[] {
  return [`${prefix}-ca=${ca}`, `${prefix}-cert=${cert}`, `${prefix}-key=${key}`];
}
