/** An application with an embedded ledger. It makes the calls that ledger.ts asks for. */
import { type Ledger, openLedger } from "../../src/embedded/index.ts";
import { expose } from "./remote.ts";
import { Calls } from "./transfers.ts";

export class EmbeddedProgram extends Calls {
  constructor(private readonly ledger: Ledger) {
    super(ledger);
  }

  async close(): Promise<void> {
    await this.ledger.close();
    process.disconnect!();
  }
}

expose(new EmbeddedProgram(await openLedger(process.argv[2]!)));
