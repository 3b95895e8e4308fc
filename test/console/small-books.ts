/** The books that single tests of the console fill for themselves share this chart. */
export const chart = {
  zone: "Europe/Berlin",
  currencies: { USD: 2, JPY: 0 },
  accounts: {
    bank: { type: "asset" },
    fees: { type: "income" },
    costs: { type: "expense" },
    "wallets:*": { type: "liability" },
  },
} as const;
export const lines = (debit: string, credit: string, amount: string) => [{ debit, credit, amount }];
