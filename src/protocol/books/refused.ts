/** The error of a call that changed nothing, because of its input or a rule of the books. */
import type { Entry } from "./values.ts";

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
  /** The index of the refused line in `lines`. */
  declare readonly line?: number;
  /** The account that caused the refusal, where known. */
  declare readonly account?: string;
  /** With `key_reused`: the first field that differs from the stored entry as it was posted, such as `"lines[1].amount"`. */
  declare readonly field?: string;
  /** With `key_reused`: the entry that has the key. It is missing if it could not be read. */
  declare readonly stored?: Entry;

  constructor(
    code: RefusalCode,
    message: string,
    about: {
      line?: number | undefined;
      account?: string | undefined;
      field?: string | undefined;
      stored?: Entry | undefined;
    } = {},
  ) {
    super(about.line === undefined ? message : `${message} (lines[${about.line}])`);
    this.code = code;
    if (about.line !== undefined) this.line = about.line;
    if (about.account !== undefined) this.account = about.account;
    if (about.field !== undefined) this.field = about.field;
    if (about.stored !== undefined) this.stored = about.stored;
  }

  toJSON(): object {
    return { ...this, message: this.message };
  }
}
