/**
 * The calls of a run, over a client or an embedded ledger. Transfer n is a function of n, so a number is enough to
 * post or check it. All transfers debit one account, whose balance therefore vouches for all of them.
 */
import { CreateTransferStatus, type ExtendedClient } from "../../src/client/index.ts";

const accountCount = 50;
const bank = 1n;

export const amountOf = (n: number): number => 1 + (n % 97);

function transferOf(n: number) {
  const id = BigInt(n + 1);
  // Rows are packed. With these bytes, fewer of them make the file grow.
  const noise = id * id * 0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835n;
  return {
    id,
    debit_account_id: bank,
    credit_account_id: BigInt(2 + (n % (accountCount - 1))),
    amount: BigInt(amountOf(n)),
    user_data_128: BigInt.asUintN(128, noise),
    user_data_64: BigInt.asUintN(64, noise >> 32n),
    ledger: 1,
    code: 1,
  };
}

const numbers = (first: number, count: number): number[] =>
  Array.from({ length: count }, (_, index) => first + index);

export class Calls {
  constructor(private readonly client: ExtendedClient) {}

  /** May be repeated. */
  async createAccounts(): Promise<void> {
    const ids = numbers(1, accountCount).map(BigInt);
    await this.client.createAccounts(ids.map((id) => ({ id, ledger: 1, code: 1 })));
  }

  async post(first: number, count: number): Promise<void> {
    const results = await this.client.createTransfers(numbers(first, count).map(transferOf));
    const refused = results.find(({ status }) => status !== CreateTransferStatus.created);
    if (refused) throw new Error(`a transfer was refused with status ${refused.status}`);
  }

  /** Those of the range that the ledger has, unchanged. */
  async find(first: number, count: number): Promise<number[]> {
    const found = await this.client.lookupTransfers(numbers(first + 1, count).map(BigInt));
    return found.flatMap((actual) => {
      const n = Number(actual.id) - 1;
      const expected = transferOf(n);
      let field: keyof typeof expected;
      for (field in expected) if (actual[field] !== expected[field]) return [];
      return n;
    });
  }

  async total(): Promise<number> {
    const [account] = await this.client.lookupAccounts([bank]);
    return Number(account?.debits_posted ?? 0n);
  }
}
