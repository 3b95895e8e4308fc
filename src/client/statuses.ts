/**
 * The results of creating accounts and transfers. Names and numbers follow docs/protocol/operations.md §6. For details,
 * see docs/reference/records.md.
 */

/** The result of creating an account. `CreateAccountStatus[status]` gives its name. */
export enum CreateAccountStatus {
  /** The account was created and is on disk. */
  created = 0xffff_ffff,
  /**
   * Another account in this linked chain was refused. Find the status in the chain that is not `linked_event_failed`,
   * fix its cause, and resend the whole chain.
   */
  linked_event_failed = 1,
  /**
   * The last account of the batch has the flag `linked`, so its chain has no end. Remove the flag from the
   * last account of each chain.
   */
  linked_event_chain_open = 2,
  /** The server assigns the timestamp. Send 0, or set `imported`. */
  timestamp_must_be_zero = 3,
  /** `reserved` is not 0. */
  reserved_field = 4,
  /** `flags` has an undefined bit set. Use the values of `AccountFlags`; transfer flags are different. */
  reserved_flag = 5,
  /** `id` is 0. Set an id; `id()` generates one. */
  id_must_not_be_zero = 6,
  /** The id 2^128 − 1 is reserved. Use any other id. */
  id_must_not_be_int_max = 7,
  /**
   * `debits_must_not_exceed_credits` and `credits_must_not_exceed_debits` are both set. Choose the one for
   * the side on which the account grows.
   */
  flags_are_mutually_exclusive = 8,
  /** Accounts start with zero balances. Send 0, and set the opening balance with a transfer. */
  debits_pending_must_be_zero = 9,
  /** Accounts start with zero balances. Send 0, and set the opening balance with a transfer. */
  debits_posted_must_be_zero = 10,
  /** Accounts start with zero balances. Send 0, and set the opening balance with a transfer. */
  credits_pending_must_be_zero = 11,
  /** Accounts start with zero balances. Send 0, and set the opening balance with a transfer. */
  credits_posted_must_be_zero = 12,
  /** `ledger` is 0. Set it to identify what the account counts. */
  ledger_must_not_be_zero = 13,
  /** `code` is 0. Set it to the kind of account, or to 1 if there is only one kind. */
  code_must_not_be_zero = 14,
  /**
   * Refused: an account with this id exists with different `flags`. The comparison includes `linked`, so resend a chain
   * of accounts unchanged. It also includes `closed`: the same account may have been closed since. Look it up to check.
   */
  exists_with_different_flags = 15,
  /** Refused: an account with this id exists with a different `user_data_128`. */
  exists_with_different_user_data_128 = 16,
  /**
   * Refused: an account with this id exists with a different `user_data_64`. A common cause is reading the clock again
   * for each attempt: store the time with the id.
   */
  exists_with_different_user_data_64 = 17,
  /** Refused: an account with this id exists with a different `user_data_32`. */
  exists_with_different_user_data_32 = 18,
  /** Refused: an account with this id exists with a different `ledger`. */
  exists_with_different_ledger = 19,
  /** Refused: an account with this id exists with a different `code`. */
  exists_with_different_code = 20,
  /**
   * An earlier call already created an identical account with this id. Treat this like `created`. `timestamp` is the
   * original creation time. Balances are not compared.
   */
  exists = 21,
  /** The first account of the batch is imported and this one is not. Send them in separate batches. */
  imported_event_expected = 22,
  /** The first account of the batch is not imported and this one is. Send them in separate batches. */
  imported_event_not_expected = 23,
  /** `timestamp` is 0 or above 2^63 − 1. Give the account's creation time in nanoseconds. */
  imported_event_timestamp_out_of_range = 24,
  /** `timestamp` is ahead of the server's clock. Check the unit (nanoseconds) and the clocks. */
  imported_event_timestamp_must_not_advance = 25,
  /**
   * An account with this or a later timestamp exists, or a transfer with exactly this timestamp. Import in
   * chronological order, with unique timestamps, and before creating any account that is not imported.
   */
  imported_event_timestamp_must_not_regress = 26,
}

/** The result of creating a transfer. `CreateTransferStatus[status]` gives its name. */
export enum CreateTransferStatus {
  /** The transfer was executed and is on disk. */
  created = 0xffff_ffff,
  /**
   * Another transfer in this linked chain was refused, so none of the chain was executed. Find the status in the chain
   * that is not `linked_event_failed`. If it is `exists`, the chain was executed earlier.
   */
  linked_event_failed = 1,
  /**
   * The last transfer of the batch has the flag `linked`, so its chain has no end. Remove the flag from the
   * last transfer of each chain.
   */
  linked_event_chain_open = 2,
  /** The server assigns the timestamp. Send 0, or set `imported`. You can store your own time in `user_data_64`. */
  timestamp_must_be_zero = 3,
  /** `flags` has an undefined bit set. Use the values of `TransferFlags`; account flags are different. */
  reserved_flag = 4,
  /** `id` is 0. Set an id; `id()` generates one. */
  id_must_not_be_zero = 5,
  /** The id 2^128 − 1 is reserved. Use any other id. */
  id_must_not_be_int_max = 6,
  /**
   * `post_pending_transfer` and `void_pending_transfer` cannot be combined with each other, or with `pending`,
   * balancing or closing flags.
   */
  flags_are_mutually_exclusive = 7,
  /** `debit_account_id` is 0. Set it to the source account. */
  debit_account_id_must_not_be_zero = 8,
  /** `debit_account_id` is 2^128 − 1, which no account has. */
  debit_account_id_must_not_be_int_max = 9,
  /** `credit_account_id` is 0. Set it to the destination account. */
  credit_account_id_must_not_be_zero = 10,
  /** `credit_account_id` is 2^128 − 1, which no account has. */
  credit_account_id_must_not_be_int_max = 11,
  /** The debit and credit accounts are the same. Nothing would move: omit the transfer. */
  accounts_must_be_different = 12,
  /** Only transfers that post or void have a `pending_id`. Send 0, or set the missing flag. */
  pending_id_must_be_zero = 13,
  /** A transfer that posts or voids must name the pending transfer in `pending_id`. */
  pending_id_must_not_be_zero = 14,
  /** `pending_id` is 2^128 − 1, which no transfer has. */
  pending_id_must_not_be_int_max = 15,
  /** `id` equals `pending_id`. Posting or voiding is a separate transfer and needs a new id. */
  pending_id_must_be_different = 16,
  /** Only pending transfers expire. Send 0, or set the flag `pending`. */
  timeout_reserved_for_pending_transfer = 17,
  /** `ledger` is 0. Set it to the ledger of the accounts. */
  ledger_must_not_be_zero = 19,
  /** `code` is 0. Set it to the reason for the transfer, or to 1 if there is only one reason. */
  code_must_not_be_zero = 20,
  /**
   * No account has this `debit_account_id`. Check the account id, or create the account first and wait for the reply.
   * The transfer's id is used up: retry with a new one.
   */
  debit_account_not_found = 21,
  /**
   * No account has this `credit_account_id`. Check the account id, or create the account first and wait for the reply.
   * The transfer's id is used up: retry with a new one.
   */
  credit_account_not_found = 22,
  /** The two accounts are on different ledgers. An exchange takes two transfers. */
  accounts_must_have_the_same_ledger = 23,
  /** `ledger` differs from the ledger of the accounts. Correct it, or check the account ids. */
  transfer_must_have_the_same_ledger_as_accounts = 24,
  /**
   * No transfer has the id `pending_id`: it was never sent, or it was refused. Wait for the reply to the pending
   * transfer before you post it, or send both in one batch, the pending one first. This transfer's id is used up: retry
   * with a new one.
   */
  pending_transfer_not_found = 25,
  /**
   * The transfer `pending_id` reserves nothing: it is a single-phase transfer, or itself posts or voids. To undo it,
   * create the opposite transfer.
   */
  pending_transfer_not_pending = 26,
  /** `debit_account_id` differs from the pending transfer's. Send 0, or check `pending_id`. */
  pending_transfer_has_different_debit_account_id = 27,
  /** `credit_account_id` differs from the pending transfer's. Send 0, or check `pending_id`. */
  pending_transfer_has_different_credit_account_id = 28,
  /** `ledger` differs from the pending transfer's. Send 0, or check `pending_id`. */
  pending_transfer_has_different_ledger = 29,
  /** `code` differs from the pending transfer's. Send 0, or check `pending_id`. */
  pending_transfer_has_different_code = 30,
  /**
   * `amount` exceeds the reserved amount. Post at most the pending amount (`amount_max` posts all of it), and charge
   * the rest in a separate transfer. To void, send 0: `amount_max` does not work for voiding.
   */
  exceeds_pending_transfer_amount = 31,
  /**
   * Voiding releases the whole amount. Send 0, or exactly the pending amount. To keep a part, post that
   * part: the rest is released.
   */
  pending_transfer_has_different_amount = 32,
  /**
   * A transfer with another id already posted the pending transfer. A pending transfer resolves only once, even if only
   * part of it was posted. To charge more, create a new transfer.
   */
  pending_transfer_already_posted = 33,
  /** The pending transfer was already voided and its amount released. To charge anyway, create a new transfer. */
  pending_transfer_already_voided = 34,
  /**
   * The `timeout` of the pending transfer has elapsed. Its amount is released, or will be shortly. To charge anyway,
   * create a new transfer. Give future pending transfers a longer timeout.
   */
  pending_transfer_expired = 35,
  /**
   * Refused: a transfer with this id exists with different `flags`. The comparison includes `linked`, so resend a
   * linked transfer with its whole chain.
   */
  exists_with_different_flags = 36,
  /** Refused: a transfer with this id exists with a different `debit_account_id`. */
  exists_with_different_debit_account_id = 37,
  /** Refused: a transfer with this id exists with a different `credit_account_id`. */
  exists_with_different_credit_account_id = 38,
  /**
   * Refused: a transfer with this id exists with a different `amount`. For a balancing transfer, this means the
   * existing transfer moved more than the new `amount` allows.
   */
  exists_with_different_amount = 39,
  /** Refused: a transfer with this id exists with a different `pending_id`. */
  exists_with_different_pending_id = 40,
  /** Refused: a transfer with this id exists with a different `user_data_128`. */
  exists_with_different_user_data_128 = 41,
  /**
   * Refused: a transfer with this id exists with a different `user_data_64`. A common cause is reading the clock again
   * for each attempt: store the time with the id.
   */
  exists_with_different_user_data_64 = 42,
  /** Refused: a transfer with this id exists with a different `user_data_32`. */
  exists_with_different_user_data_32 = 43,
  /** Refused: a transfer with this id exists with a different `timeout`. */
  exists_with_different_timeout = 44,
  /** Refused: a transfer with this id exists with a different `code`. */
  exists_with_different_code = 45,
  /**
   * An earlier call already created an identical transfer with this id. Treat this like `created`. `timestamp` is the
   * original creation time. In a chain, the other transfers then return `linked_event_failed`, and the whole chain was
   * executed earlier.
   */
  exists = 46,
  /** `debits_pending` of the debit account would exceed 2^128 − 1. */
  overflows_debits_pending = 47,
  /** `credits_pending` of the credit account would exceed 2^128 − 1. */
  overflows_credits_pending = 48,
  /** `debits_posted` of the debit account would exceed 2^128 − 1. */
  overflows_debits_posted = 49,
  /** `credits_posted` of the credit account would exceed 2^128 − 1. */
  overflows_credits_posted = 50,
  /** Pending and posted debits of the debit account together would exceed 2^128 − 1. */
  overflows_debits = 51,
  /** Pending and posted credits of the credit account together would exceed 2^128 − 1. */
  overflows_credits = 52,
  /**
   * The transfer would expire after the ledger's largest timestamp, in the year 2262. Give a shorter `timeout`, or 0
   * for none.
   */
  overflows_timeout = 53,
  /**
   * The debit account has `debits_must_not_exceed_credits` and insufficient funds. Pending debits count as spent;
   * pending credits do not count yet. `balancing_debit` moves what is available. The transfer's id is used up: retry
   * with a new one.
   */
  exceeds_credits = 54,
  /**
   * The credit account has `credits_must_not_exceed_debits`, and its credits would exceed its debits.
   * `balancing_credit` moves as much as fits. The transfer's id is used up: retry with a new one.
   */
  exceeds_debits = 55,
  /** The first transfer of the batch is imported and this one is not. Send them in separate batches. */
  imported_event_expected = 56,
  /** The first transfer of the batch is not imported and this one is. Send them in separate batches. */
  imported_event_not_expected = 57,
  /** `timestamp` is 0 or above 2^63 − 1. Give the transfer's original time in nanoseconds. */
  imported_event_timestamp_out_of_range = 58,
  /** `timestamp` is ahead of the server's clock. Check the unit (nanoseconds) and the clocks. */
  imported_event_timestamp_must_not_advance = 59,
  /**
   * A transfer with this or a later timestamp exists, or an account with exactly this timestamp. Import in
   * chronological order, with unique timestamps.
   */
  imported_event_timestamp_must_not_regress = 60,
  /** `timestamp` is not later than the debit account's. Import the account with its real opening time. */
  imported_event_timestamp_must_postdate_debit_account = 61,
  /** `timestamp` is not later than the credit account's. Import the account with its real opening time. */
  imported_event_timestamp_must_postdate_credit_account = 62,
  /** Imported pending transfers do not expire. Send 0, and void them yourself when they are due. */
  imported_event_timeout_must_be_zero = 63,
  /** Set `pending` together with `closing_debit` or `closing_credit`, so that the account can be reopened. */
  closing_transfer_must_be_pending = 64,
  /**
   * The debit account is closed. To reopen it, void the transfer that closed it. Pending transfers can still be voided.
   * This transfer's id is used up: retry with a new one.
   */
  debit_account_already_closed = 65,
  /**
   * The credit account is closed. To reopen it, void the transfer that closed it. Pending transfers can still be
   * voided. This transfer's id is used up: retry with a new one.
   */
  credit_account_already_closed = 66,
  /** Refused: a transfer with this id exists with a different `ledger`. */
  exists_with_different_ledger = 67,
  /**
   * An earlier transfer with this id was refused with a status that uses up the id. It stays refused, whatever the
   * state of the accounts. Treat a resent request as refused; use a new id for a new attempt.
   */
  id_already_failed = 68,
}
