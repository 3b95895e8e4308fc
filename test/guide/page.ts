/**
 * Recipes as the tests use them: the programs of the pages themselves, run in this process against one embedded ledger. So a
 * recipe and its tests cannot drift apart. That the programs print what the pages say is the business of test/docs.
 */
import { join } from "node:path";
import * as clientModule from "../../src/client/index.ts";
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { pagesIn } from "../docs/pages.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

type Names = Readonly<Record<string, unknown>>;

const AsyncFunction = (async () => {}).constructor as new (
  ...text: string[]
) => (...values: unknown[]) => Promise<Names>;

/** The one program of the guide that contains `mark`. */
export function programWith(mark: string): string {
  const found = pagesIn("docs/guide").flatMap(({ blocks }) =>
    blocks.filter(({ language, text }) => language === "js" && text.includes(mark)),
  );
  if (found.length !== 1) throw new Error(`${found.length} programs contain '${mark}'`);
  return found[0]!.text;
}

/**
 * Runs a program.
 * @param scope - What it may import or finds as a global.
 * @param names - Of its functions and values that are returned.
 */
export function run(text: string, scope: Names, names: readonly string[] = []): Promise<Names> {
  const body = text.replace(/^import [^;]*;\n/gm, "").replace(/^export /gm, "");
  // In a block of its own a program may name things as it likes.
  const program = new AsyncFunction(...Object.keys(scope), `{${body}\nreturn {${names}};}`);
  return program(...Object.values(scope));
}

/** Fields of an account or a transfer that matter to a test. */
export type Fields = Readonly<Record<string, bigint | number>>;

/** What `books.mjs` exports: the functions that all recipes import. */
export interface Books {
  readonly client: Ledger;
  open(...accounts: Fields[]): Promise<void>;
  move(from: bigint, to: bigint, amount: bigint, fields?: Fields): clientModule.Transfer;
  send(...transfers: clientModule.Transfer[]): Promise<string[]>;
  done(statuses: readonly string[]): boolean;
  balances(...ids: bigint[]): Promise<bigint[]>;
}

/** `books.mjs` over a ledger that programs cannot end. */
export async function booksOver(ledger: Ledger): Promise<Books> {
  const createClient = (): Ledger => ({ ...ledger, destroy: () => {} });
  const names = ["client", "open", "move", "send", "done", "balances"];
  const scope = { ...clientModule, createClient };
  return (await run(programWith("// books.mjs"), scope, names)) as unknown as Books;
}

export class Recipes {
  private constructor(
    private readonly ledger: Ledger,
    readonly books: Books,
    private readonly scope: Names,
  ) {}

  static async open(): Promise<Recipes> {
    const ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
    const books = await booksOver(ledger);
    const scope = { ...clientModule, ...books, console: { log: () => {} } };
    return new Recipes(ledger, books, scope);
  }

  /**
   * Runs the program that contains `mark`.
   * @returns What it calls by these names.
   */
  take<Taken>(mark: string, ...names: (keyof Taken & string)[]): Promise<Taken> {
    return run(programWith(mark), this.scope, names) as Promise<Taken>;
  }

  async close(): Promise<void> {
    await this.ledger.close();
    await cleanUp();
  }
}
