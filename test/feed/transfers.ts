/** Transfers from account 1 to 2, with consecutive ids. */
export function transfersOf(first: number, count: number) {
  const fields = { debit_account_id: 1n, credit_account_id: 2n, amount: 1n, ledger: 1, code: 1 };
  return Array.from({ length: count }, (_, index) => ({ id: BigInt(first + index), ...fields }));
}
