/**
 * `pacioli feed` against a bare COPY into the same table, and `pacioli amqp` against TigerBeetle's job.
 * Both jobs read the same Pacioli server. They are timed from their first message, and the feed from the start of its
 * process. Run scripts/download.mjs feed-sinks first.
 *
 *   node scripts/bench.mjs sinks [--rows=N] [--messages=N] [--runs=N] [--tigerbeetle=PROGRAM]
 */
import { pipeline } from "node:stream/promises";
import { parseArgs } from "node:util";
import copyStreams from "pg-copy-streams";
import { createClient, id } from "../src/client/index.ts";
import { Child, Postgres, password, Rabbit } from "../test/feeds/services.ts";
import { cleanUp, mainScript, startFresh } from "../test/support/processes/server.ts";

const { values } = parseArgs({
  options: {
    rows: { type: "string", default: "1000000" },
    messages: { type: "string", default: "100000" },
    runs: { type: "string", default: "3" },
    tigerbeetle: { type: "string" },
  },
});

/** Returns the option that names the ledger. */
async function ledgerOf(transfers: number): Promise<string> {
  const { server } = await startFresh({ development: false });
  const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  const accounts = Array.from({ length: 1000 }, () => ({ id: id(), ledger: 1, code: 1 }));
  await client.createAccounts(accounts);
  for (let done = 0; done < transfers; done += 8000) {
    await client.createTransfers(
      Array.from({ length: Math.min(8000, transfers - done) }, (_, index) => ({
        id: id(),
        debit_account_id: accounts[index % 1000]!.id,
        credit_account_id: accounts[(7 * index + 1) % 1000]!.id,
        amount: BigInt(1 + index),
        ledger: 1,
        code: 1,
      })),
    );
  }
  client.destroy();
  return `--addresses=${server.port}`;
}

async function measure(name: string, count: number, work: () => Promise<unknown>): Promise<void> {
  const beganMs = performance.now();
  await work();
  console.log(`${name.padEnd(18)}${Math.round((1000 * count) / (performance.now() - beganMs))}/s`);
}

async function comparePostgres(count: number): Promise<void> {
  const [postgres, at] = await Promise.all([Postgres.create(), ledgerOf(count)]);
  const sql = await postgres.connect();
  const rows: Buffer[] = [];
  for (let run = 0; run < Number(values.runs); run += 1) {
    await measure("pacioli feed", count, async () => {
      const feed = new Child(
        process.execPath,
        [mainScript, "feed", at, `--to=${postgres.url()}`, "--once"],
        {},
      );
      if ((await feed.ended) !== 0) throw new Error(feed.stderr);
    });
    if (run === 0)
      for await (const chunk of sql.query(copyStreams.to("copy pacioli.transfers to stdout")))
        rows.push(chunk);
    await sql.query("truncate pacioli.transfers");
    await sql.query("checkpoint");
    const copy = copyStreams.from("copy pacioli.transfers from stdin");
    await measure("COPY", count, () => pipeline(rows, sql.query(copy)));
    if (copy.rowCount !== count) throw new Error(`the feed has copied ${copy.rowCount} transfers`);
    await sql.query("drop schema pacioli cascade");
    await sql.query("checkpoint");
  }
  await postgres.kill();
}

async function compareAmqp(count: number): Promise<void> {
  const [rabbit, at] = await Promise.all([Rabbit.create(), ledgerOf(count)]);
  const channel = await (await rabbit.connect()).createChannel();
  const args = ["amqp", at, "--cluster=0", ...rabbit.args, `--password=${password}`];
  args.push("--publish-routing-key=events", "--timestamp-last=0");
  const jobs = [{ name: "pacioli amqp", program: process.execPath, args: [mainScript, ...args] }];
  if (values.tigerbeetle)
    jobs.push({ name: "tigerbeetle amqp", program: values.tigerbeetle, args });
  for (let run = 0; run < Number(values.runs); run += 1) {
    for (const { name, program, args } of jobs) {
      await channel.assertQueue("events", { durable: true });
      const job = new Child(program, args, {});
      let queued = 0;
      const untilQueued = (wanted: number) =>
        job.until(async () => {
          queued = (await channel.checkQueue("events")).messageCount;
          return queued >= wanted;
        });
      await untilQueued(1);
      await measure(name, count - queued, () => untilQueued(count));
      await job.stop();
      await channel.deleteQueue("events");
    }
  }
}

// An exit kills the servers and removes their folders.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));
if (Number(values.rows) > 0) await comparePostgres(Number(values.rows)).finally(cleanUp);
if (Number(values.messages) > 0) await compareAmqp(Number(values.messages)).finally(cleanUp);
