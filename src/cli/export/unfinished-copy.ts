/**
 * Whether a ledger has an unfinished move or exact import (docs/protocol/operations.md §16.1). No request shows that, so
 * a cluster is asked for its status, and a ledger in this process is read directly.
 *
 * An import that is not exact leaves no mark, so an export notices only the records that arrive meanwhile
 * (history/snapshot.ts). Imported books get new times, and so change no earlier snapshot.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ExtendedClient } from "../../client/client.ts";
import { senderOf } from "../../client/raw-requests.ts";
import { backupAccess } from "../../embedded/engine.ts";
import { isTigerBeetle } from "../../tools/copy/tigerbeetle.ts";
import { CommandError } from "../command-error.ts";
import type { AskStatus } from "./with-cluster.ts";

const askAgainMs = 100;

/**
 * Any replica may answer once it has executed what the client has seen, whatever its role or health. So neither a view
 * change nor a full disk is an obstacle, and the addresses need not include the primary.
 * @throws {CommandError} None has answered within the client's timeout.
 */
export async function clusterAwaitsCopies(
  client: ExtendedClient,
  askStatus: AskStatus,
): Promise<boolean> {
  // This is also a read, so its reply covers everything that was acknowledged before.
  if (await isTigerBeetle(client)) return false;
  const { lastReply, timeoutMs } = senderOf(client)!;
  const { op } = lastReply!();
  const deadlineMs = performance.now() + timeoutMs!;
  for (;;) {
    const answers = (await askStatus()).flatMap(({ report }) =>
      report !== undefined && report.commit >= op ? (report.copyUnfinished ?? []) : [],
    );
    if (answers.length > 0) return answers.includes(true);
    if (performance.now() >= deadlineMs) {
      throw new CommandError(
        "no replica has said whether a move or import is unfinished; see 'pacioli status', and repeat the command.",
      );
    }
    await sleep(askAgainMs);
  }
}

/** @param ledger - Has answered a request, and so has replayed its whole journal. */
export function ledgerAwaitsCopies(ledger: ExtendedClient): boolean {
  return backupAccess.get(ledger)!.engine.awaitsCopies();
}
