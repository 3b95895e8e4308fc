/**
 * Decides who is calling, from what the connection has proved. With an access file, a token decides if there is one,
 * and otherwise the certificate. Without the file, everybody who completes the handshake is an administrator.
 *
 * A policy never changes. A reload builds a new one.
 */
import { createHash } from "node:crypto";
import { bookLimits } from "../../protocol/books/format.ts";
import type { AccessFile } from "./access-file.ts";
import { ownerKey, ownerKeyOf } from "./client-ids.ts";
import { administrator, type Caller, hasAnyRight, quoted } from "./identity.ts";

/** What a connection has proved. */
export interface Proof {
  readonly plain: boolean;
  /** Of its verified certificate. Null without one. */
  readonly names: readonly string[] | null;
  /** See `tokenDigest`. Null without a token. */
  readonly token: string | null;
  /** It acts for somebody else, so nothing but the token counts. */
  readonly tokenOnly?: boolean;
}

export function tokenDigest(token: Uint8Array): string {
  return createHash("sha256").update(token).digest("hex");
}

/** These stand for any number of programs, so they have no limit. No access file can use their names. */
const anonymous = administrator("(anonymous)", Number.POSITIVE_INFINITY);
const plainCaller = administrator("(plain)", Number.POSITIVE_INFINITY);

/** The name under which the caller writes to books. Null if it has proved none that a record can hold. */
export function verifiedName({ plain }: Proof, caller: Caller): string | null {
  if (plain || caller === anonymous) return null;
  return Buffer.byteLength(caller.name) <= bookLimits.posterBytes ? caller.name : null;
}

export class Policy {
  private readonly byOwner: ReadonlyMap<string, Caller>;
  /** The sum of the limits in the file, and the number of identities without one. */
  private readonly sessionsGiven: number;
  private readonly sharing: number;

  constructor(readonly file: AccessFile | null) {
    const callers = file?.identities ?? [anonymous, plainCaller];
    this.byOwner = new Map(callers.map((caller) => [ownerKeyOf(caller.name), caller]));
    const withSessions = file?.identities.filter(hasAnyRight) ?? [];
    const limits = withSessions.map(({ sessionsMax }) => sessionsMax ?? 0);
    this.sessionsGiven = limits.reduce((sum, limit) => sum + limit, 0);
    this.sharing = limits.filter((limit) => limit === 0).length;
  }

  /** The caller, or a clause that tells the other end why there is none. */
  identify({ plain, names, token, tokenOnly }: Proof): Caller | string {
    const { file } = this;
    if (tokenOnly && file === null) return "it cannot check tokens; start it with --access";
    if (tokenOnly && token === null) return "a token is required";
    if (plain) {
      if (token !== null) return "a token needs TLS";
      if (file === null) return plainCaller;
      return file.plain ?? "no identity in the access file may use the plain listener";
    }
    if (file === null) {
      if (names === null) return anonymous;
      return names.length > 0 ? administrator(names[0]!) : nameless;
    }
    if (token !== null) return file.byToken.get(token) ?? "the token is not in the access file";
    if (names === null) return "a token is required";
    if (names.length === 0) return nameless;
    const callers = new Set(names.flatMap((name) => file.byCertificate.get(name) ?? []));
    const [caller] = callers;
    const subject = `the certificate ${quoted(names[0]!)}`;
    if (callers.size > 1) return `${subject} matches several identities in the access file`;
    return caller ?? `${subject} is not in the access file`;
  }

  /**
   * The limit for the owner of a bound client id. It also answers for a request that a follower forwarded, whose caller
   * this replica has never seen.
   */
  sessionsMaxAt(words: Uint32Array, clientAt: number, tableSize: number): number {
    return this.sessionsMaxOf(this.byOwner.get(ownerKey(words, clientAt)), tableSize);
  }

  /**
   * Identities without a limit share equally what the others leave, so that none displaces another. Without a file
   * their number is unknown, and each may take half.
   */
  sessionsMaxOf(caller: Caller | undefined, tableSize: number): number {
    const { file, sessionsGiven, sharing } = this;
    const share =
      file === null ? tableSize / 2 : (tableSize - sessionsGiven) / Math.max(1, sharing);
    return Math.min(caller?.sessionsMax ?? Math.max(1, Math.floor(share)), tableSize);
  }

  /** The least table in which no identity of the file displaces another's sessions. */
  get sessionsNeeded(): number {
    return this.sessionsGiven + this.sharing;
  }
}

const nameless = "the certificate has no common name, DNS name or URI";
