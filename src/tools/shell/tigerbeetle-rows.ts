/** The shell's rows as TigerBeetle prints them: an indented object each, in wire order, with numbers as strings. */
import type { Row } from "./forms.ts";

const order =
  `id debit_account_id credit_account_id amount pending_id debits_pending debits_posted credits_pending
  credits_posted user_data_128 user_data_64 user_data_32 timeout ledger code flags timestamp`.split(
    /\s+/,
  );

const statusTypes: Readonly<Record<string, string>> = {
  create_accounts: "tigerbeetle.CreateAccountStatus",
  create_transfers: "tigerbeetle.CreateTransferStatus",
};

export function rowsAsTheirJson(operation: string, rows: readonly Row[]): string {
  const type = statusTypes[operation];
  const objectOf = (row: Row): string => {
    const fields =
      type === undefined
        ? Object.entries(row).sort(([a], [b]) => order.indexOf(a) - order.indexOf(b))
        : Object.entries({ timestamp: row["timestamp"], status: `${type}.${row["status"]}` });
    const lines = fields.map(
      ([name, value]) =>
        `  "${name}": ${JSON.stringify(Array.isArray(value) ? value : String(value))}`,
    );
    return `{\n${lines.join(",\n")}\n}\n`;
  };
  return rows.map(objectOf).join("");
}
