/** The error of a call that changed nothing, because of its input or a rule of the books. */

export type RefusalCode =
  | "malformed"
  | "too_large"
  | "unknown_book"
  | "unknown_currency"
  | "unknown_account"
  | "key_reused"
  | "clock_skew"
  | "future_date"
  | "period_locked"
  | "entry_not_found"
  | "not_a_hold"
  | "hold_ended"
  | "hold_expired"
  | "exceeds_hold"
  | "too_many_parts"
  | "not_posted"
  | "already_reversed"
  | "too_many_reversals"
  | "exceeds_original"
  | "account_frozen"
  | "version_changed"
  | "overflow"
  | "below_minimum"
  | "above_maximum"
  | "expectation_failed"
  | "accounts_below"
  | "other_refused"
  | "chart_conflict"
  | "too_many_books";

/** The call changed nothing, because of its input or a rule of the books. */
export class Refused extends Error {
  override readonly name = "Refused";
  /** Stable. Compare this, not the message. */
  readonly code: RefusalCode;
  /** The position in the entry's `lines`, from 0. */
  declare readonly line?: number;
  /** The account that caused the refusal, where known. */
  declare readonly account?: string;

  constructor(
    code: RefusalCode,
    message: string,
    about: { line?: number | undefined; account?: string | undefined } = {},
  ) {
    super(about.line === undefined ? message : `${message} (lines[${about.line}])`);
    this.code = code;
    if (about.line !== undefined) this.line = about.line;
    if (about.account !== undefined) this.account = about.account;
  }

  toJSON(): object {
    return { ...this, message: this.message };
  }
}
