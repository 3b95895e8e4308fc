/** The types of accounts. The package's declarations include this file, and TypeScript 4.9 cannot read format.ts. */

/** An account's `code` is its type's position here, plus one. */
export const accountTypes = ["asset", "expense", "liability", "equity", "income"] as const;
export type AccountType = (typeof accountTypes)[number];

/** The side that raises an account of this type. */
export const sideOf = (type: AccountType): "debit" | "credit" =>
  type === "asset" || type === "expense" ? "debit" : "credit";
