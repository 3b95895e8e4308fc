/** One debit or credit of a journal. Postings share one object for each account and currency, so `===` compares those. */

/** A currency, with the file's totals in it. */
export interface FileCurrency {
  readonly code: string;
  readonly decimals: number;
  readonly accounts: Map<string, FileAccount>;
  debits: bigint;
  credits: bigint;
}

export interface FileAccount {
  readonly name: string;
  readonly currency: FileCurrency;
  /** As its first row has them, or "". */
  readonly title: string;
  readonly type: string;
}

export interface Posting {
  readonly line: number;
  readonly account: FileAccount;
  /** Positive for a debit. */
  readonly units: bigint;
  /** What the row says beyond its voucher's memo. */
  readonly memo: string;
  /** The voucher's previous posting. */
  readonly before: Posting | null;
}
