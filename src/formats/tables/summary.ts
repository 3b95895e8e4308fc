/**
 * The summary of an export: what the file covers, how many rows it has, and a digest of their values. It is the value of
 * the last column in the last row, and empty in all other rows.
 *
 * A text file that was cut at the end of a line looks complete, so it needs an end mark. A footer line would break other
 * readers, and a second file gets lost. A column also survives conversion to another format. So does the digest, which
 * covers the records' wire layout and not the file's bytes.
 */
import { createHash } from "node:crypto";
import { formatTimestamp, readTimestamp } from "../timestamps.ts";

export const summaryColumn = "summary";

export interface Summary {
  readonly rows: number;
  /** Nanoseconds, inclusive. 0: from the beginning. */
  readonly since: bigint;
  /** The snapshot's timestamp. */
  readonly until: bigint;
  /** 0: all ledgers. */
  readonly ledger: number;
  /** In a file of accounts: the snapshot has no transfers. A file without rows has no summary to say so itself. */
  readonly noTransfers: boolean;
  readonly digest: string;
}

export function formatSummary(summary: Summary): string {
  return [
    `rows=${summary.rows}`,
    ...(summary.since === 0n ? [] : [`since=${formatTimestamp(summary.since)}`]),
    `until=${formatTimestamp(summary.until)}`,
    ...(summary.ledger === 0 ? [] : [`ledger=${summary.ledger}`]),
    ...(summary.noTransfers ? ["transfers=0"] : []),
    `digest=${summary.digest}`,
  ].join(" ");
}

const pattern =
  /^rows=(\d{1,15})(?: since=(\S+))? until=(\S+)(?: ledger=(\d{1,10}))?( transfers=0)? digest=([0-9a-f]{32})$/i;

/** Undefined unless the text is a whole summary. */
export function parseSummary(text: string): Summary | undefined {
  const match = pattern.exec(text.replace(/\s+/g, " "));
  if (match === null) return undefined;
  const since = match[2] === undefined ? 0n : readTimestamp(match[2]);
  const until = readTimestamp(match[3]!);
  if (since === undefined || until === undefined) return undefined;
  return {
    rows: Number(match[1]),
    since,
    until,
    ledger: Number(match[4] ?? 0),
    noTransfers: match[5] !== undefined,
    digest: match[6]!.toLowerCase(),
  };
}

/** The first 128 bits of the SHA-256 of all rows. */
export class RowDigest {
  private readonly hash = createHash("sha256");

  add(page: { readonly bytes: Uint8Array }): void {
    this.hash.update(page.bytes);
  }

  finish(): string {
    return this.hash.digest("hex").slice(0, 32);
  }
}
