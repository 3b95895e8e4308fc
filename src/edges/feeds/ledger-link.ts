/** A client for a process that runs for months. It connects at first use, and replaces a session that has ended. */
import type { ExtendedClient } from "../../client/client.ts";
import { type ErrorCodes, RequestError } from "../../core/request-error.ts";
import { UserError } from "../../core/user-error.ts";
import { Setback } from "./runner.ts";

const sessionEnded: readonly ErrorCodes[] = ["ERR_CLIENT_EVICTED", "ERR_CLIENT_CLOSED"];
const passing: readonly ErrorCodes[] = ["ERR_UNREACHABLE", "ERR_TIMEOUT"];

export class LedgerLink {
  private client: ExtendedClient | undefined;
  private hasWorked = false;

  constructor(private readonly connect: () => ExtendedClient) {}

  /** A refusal at the start is a mistake in the options. A later one, such as an expired certificate, may be mended. */
  async ask<T>(call: (client: ExtendedClient) => Promise<T>): Promise<T> {
    this.client ??= this.connect();
    const { client } = this;
    try {
      const result = await call(client);
      this.hasWorked = true;
      return result;
    } catch (error) {
      if (!(error instanceof RequestError)) throw error;
      if (sessionEnded.includes(error.code)) {
        if (client === this.client) this.close();
        throw new Setback(
          "the cluster has ended the session, as after a restore or with too many clients",
          "ledger",
        );
      }
      if (this.hasWorked) throw new Setback(error.message, "ledger");
      if (!passing.includes(error.code)) throw new UserError(error.message);
      throw new Setback(`${error.message} Check --addresses and --cluster`, "ledger");
    }
  }

  close(): void {
    this.client?.destroy();
    this.client = undefined;
  }
}
