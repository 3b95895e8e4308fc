/**
 * Events per second from `pacioli feed` to a receiver that checks each signature and answers after a delay. The time
 * includes the start of the feed's process. A run fails unless every event arrives once and in order.
 *
 *   node scripts/bench.mjs webhooks [--latency-ms=100] [--requests=50]
 */
import { deepStrictEqual } from "node:assert";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { Webhook } from "standardwebhooks";
import { createClient, id } from "../src/client/index.ts";
import { Child } from "../test/feeds/services.ts";
import {
  cleanUp,
  mainScript,
  startFresh,
  temporaryFolder,
} from "../test/support/processes/server.ts";

type Body = { type: "transfer"; data: { id: string } } | { type: "batch"; data: Body[] };

const { values } = parseArgs({
  options: {
    "latency-ms": { type: "string", default: "100" },
    requests: { type: "string", default: "50" },
  },
});
const secret = `whsec_${randomBytes(32).toString("base64")}`;
const idsOf = (body: Body): string[] =>
  body.type === "batch" ? body.data.flatMap(idsOf) : [body.data.id];
const received: string[] = [];
const receiver = createServer(async (request, response) => {
  const headers = request.headers as Record<string, string>;
  received.push(...idsOf(new Webhook(secret).verify(await text(request), headers) as Body));
  setTimeout(() => response.end(), Number(values["latency-ms"]));
});

async function measure(batchEvents: number): Promise<void> {
  const { server } = await startFresh();
  const client = createClient({ cluster_id: 0n, replica_addresses: [server.port] });
  const usual = { debit_account_id: id(), credit_account_id: id(), amount: 1n, ledger: 1, code: 1 };
  await client.createAccounts(
    [usual.debit_account_id, usual.credit_account_id].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  const ids = Array.from({ length: batchEvents * Number(values.requests) }, () => id());
  for (let at = 0; at < ids.length; at += 250)
    await client.createTransfers(ids.slice(at, at + 250).map((id) => ({ id, ...usual })));
  client.destroy();

  const args = [mainScript, "feed", `--addresses=${server.port}`, "--types=transfer", "--once"];
  args.push(`--to=http://127.0.0.1:${(receiver.address() as AddressInfo).port}/`);
  args.push(`--cursor-file=${join(temporaryFolder(), "cursor")}`);
  if (batchEvents > 1) args.push(`--batch-events=${batchEvents}`);
  const beganMs = performance.now();
  const feed = new Child(process.execPath, args, { env: { PACIOLI_WEBHOOK_SECRET: secret } });
  if ((await feed.ended) !== 0) throw new Error(feed.stderr);
  const rate = Math.round((1000 * ids.length) / (performance.now() - beganMs));
  deepStrictEqual(received.splice(0), ids.map(String));
  console.log(`${batchEvents} per request: ${ids.length} events in order, ${rate}/s`);
}

await once(receiver.listen(0, "127.0.0.1").unref(), "listening");
for (const batchEvents of [1, 100, 500, 1000]) await measure(batchEvents).finally(cleanUp);
