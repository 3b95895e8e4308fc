/** A program in the style of those written for tigerbeetle-node 0.16. The compiler checks it; client-016.test.ts runs it. */
import {
  type Account,
  AccountFlags,
  type Client,
  CreateAccountError,
  type CreateAccountsError,
  CreateTransferError,
  type CreateTransfersError,
  type Transfer,
} from "../../src/client-0.16/index.ts";

const unset = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0, timestamp: 0n };
const empty = { debits_pending: 0n, debits_posted: 0n, credits_pending: 0n, credits_posted: 0n };

export async function openAccounts(client: Client, ids: bigint[]): Promise<CreateAccountsError[]> {
  const accounts: Account[] = ids.map((id) => {
    const flags = id === 1n ? AccountFlags.none : AccountFlags.debits_must_not_exceed_credits;
    return { ...unset, ...empty, id, reserved: 0, ledger: 1, code: 1, flags };
  });
  const errors = await client.createAccounts(accounts);
  return errors.filter(({ result }) => result !== CreateAccountError.exists);
}

export function payment(id: bigint, from: bigint, to: bigint, amount: bigint): Transfer {
  const parties = { debit_account_id: from, credit_account_id: to };
  return {
    ...unset,
    ...parties,
    id,
    amount,
    pending_id: 0n,
    timeout: 0,
    ledger: 1,
    code: 1,
    flags: 0,
  };
}

type Shortfall = CreateTransferError.exceeds_credits | CreateTransferError.exceeds_debits;

export function shortfallOf({ result }: CreateTransfersError): Shortfall | undefined {
  switch (result) {
    case CreateTransferError.exceeds_credits:
    case CreateTransferError.exceeds_debits:
      return result;
    default:
      return undefined;
  }
}

// @ts-expect-error That is the result of 0.17.
export const statusOf = (error: CreateTransfersError): unknown => error.status;
