/**
 * Rows per second of `pacioli export` in each format, and of `pacioli import`. Each run is a whole process, from its
 * start until the file is durable. Ids have 128 bits, as those of `id()` do.
 *
 * Usage: node scripts/bench.mjs export [--transfers=3000000] [--accounts=1000000] [--rounds=3] [--import] [--expiring]
 *   --expiring  batches of 100 transfers, one of which expires: the export must then read change events throughout
 */
import { spawnSync } from "node:child_process";
import { rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { mainScript } from "../src/cli/paths.ts";
import { startTemporaryServer, type TemporaryServer } from "../src/cli/temporary-server.ts";
import {
  batchEventsMax,
  CreateTransferStatus,
  createClient,
  id,
  TransferFlags,
} from "../src/client/index.ts";
import { formatCount, formatTable } from "../src/formats/terminal/output.ts";
import { formats } from "../src/tools/copy/export/formats.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "3000000" },
    accounts: { type: "string", default: "1000000" },
    expiring: { type: "boolean", default: false },
    import: { type: "boolean", default: false },
    rounds: { type: "string", default: "3" },
  },
});
const counts = { transfers: Number(values.transfers), accounts: Number(values.accounts) };

const start = (): Promise<TemporaryServer> =>
  startTemporaryServer({ directory: tmpdir(), formatOptions: [], startOptions: [] });

async function fill({ address }: TemporaryServer): Promise<void> {
  const client = createClient({ cluster_id: 0n, replica_addresses: [address.port] });
  const ids = Array.from({ length: counts.accounts }, () => id());
  for (let at = 0; at < ids.length; at += batchEventsMax) {
    const batch = ids.slice(at, at + batchEventsMax);
    await client.createAccounts(batch.map((one) => ({ id: one, ledger: 700, code: 10 })));
  }
  const below = (limit: number): number => Math.floor(Math.random() * limit);
  const batchSize = values.expiring ? 100 : batchEventsMax;
  for (let left = counts.transfers; left > 0; left -= batchSize) {
    const batch = Array.from({ length: Math.min(left, batchSize) }, (_, index) => {
      const debit = below(ids.length);
      return {
        id: id(),
        debit_account_id: ids[debit]!,
        credit_account_id: ids[(debit + 1 + below(ids.length - 1)) % ids.length]!,
        amount: BigInt(below(1_000_000)),
        ledger: 700,
        code: 1,
        ...(values.expiring && index === 0 ? { flags: TransferFlags.pending, timeout: 1 } : {}),
      };
    });
    const results = await client.createTransfers(batch);
    if (results.some(({ status }) => status !== CreateTransferStatus.created)) {
      throw new Error("a transfer was refused");
    }
  }
  // All files must show the same state.
  if (values.expiring) await new Promise((resolve) => setTimeout(resolve, 3000));
  client.destroy();
}

function secondsOf(command: string, server: TemporaryServer, args: readonly string[]): number {
  const startMs = performance.now();
  const all = [mainScript, command, `--addresses=${server.address.port}`, ...args];
  const { status, stderr } = spawnSync(process.execPath, all, { encoding: "utf8" });
  if (status !== 0) throw new Error(stderr);
  return (performance.now() - startMs) / 1000;
}

async function importRate(pathOf: (what: string) => string): Promise<number> {
  const target = await start();
  try {
    const seconds = secondsOf("import", target, [pathOf("accounts"), pathOf("transfers")]);
    return (counts.accounts + counts.transfers) / seconds;
  } finally {
    await target.stop();
  }
}

const source = await start();
const rows: string[][] = [];
try {
  await fill(source);
  for (const format of formats) {
    const pathOf = (what: string): string => join(dirname(source.file), `${what}.${format}`);
    const rates = (["transfers", "accounts", "balances"] as const).map((what) => {
      const seconds = Array.from({ length: Number(values.rounds) }, () => {
        rmSync(pathOf(what), { force: true });
        return secondsOf("export", source, [`--what=${what}`, pathOf(what)]);
      }).sort((a, b) => a - b);
      return counts[what === "transfers" ? what : "accounts"] / seconds[seconds.length >> 1]!;
    });
    const size = statSync(pathOf("transfers")).size / counts.transfers;
    const imported = values.import ? formatCount(await importRate(pathOf)) : "";
    rows.push([format, ...[...rates, size].map(formatCount), imported]);
  }
} finally {
  await source.stop();
}
const head = [
  "Format",
  "Transfers/s",
  "Accounts/s",
  "Balances/s",
  "Bytes per transfer",
  "Import, rows/s",
];
console.log(formatTable(head, rows));
