/**
 * How long a client waits while a lost machine is replaced at a new address, by the steps of docs/operating/replace.md.
 * Three replicas have the production format. The client sends a transfer 10 ms after each reply.
 *
 * Usage: node scripts/bench.mjs replace [OPTIONS]
 *   --transfers=N  in the ledger before the loss; default 1 million
 *   --rounds=N     default 3
 */
import { strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Replacement } from "../test/process/replacement.ts";
import { makeAccount, makeTransfer } from "../test/reference/make.ts";
import { cleanUp } from "../test/support/processes/server.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "1000000" },
    rounds: { type: "string", default: "3" },
  },
});

for (let round = 0; round < Number(values.rounds); round += 1) {
  const run = await Replacement.begin(false);
  let client = run.connect();
  let sent = 0n;
  const send = (length: number) =>
    client.createTransfers(Array.from({ length }, () => makeTransfer(++sent, 1n, 2n, 1n)));
  const longestWaitMs = async (step: Promise<void>): Promise<number> => {
    let longest = 0;
    const isOver = step.then(() => true);
    do {
      const startMs = performance.now();
      await send(1);
      longest = Math.max(longest, performance.now() - startMs);
    } while (!(await Promise.race([isOver, sleep(10, false)])));
    return Math.round(longest);
  };
  await client.createAccounts([makeAccount(1n), makeAccount(2n)]);
  while (sent < BigInt(values.transfers)) await send(500);
  const replacing = await longestWaitMs(run.replace());
  client.destroy();
  client = run.connect();
  const restarting = await longestWaitMs(run.restartOthers());
  strictEqual((await client.lookupAccounts([2n]))[0]!.credits_posted, sent);
  console.log(
    `longest wait: ${replacing} ms until the replacement was ready, ${restarting} ms during the restarts; ` +
      `its sync showed ${[...run.syncPercents].join(", ")} percent`,
  );
  client.destroy();
  await cleanUp();
}
