/**
 * The ledger inside of a program: its rate with objects and with batches, and how long a small one takes to open. Nothing else runs: what
 * the process spends is engine, client and load.
 *
 * Usage: node scripts/bench.mjs embedded [--transfers=N] [--batch=N] [--opens=N]
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { openLedger } from "../src/embedded/index.ts";
import { formatCount, formatMilliseconds } from "../src/formats/terminal/output.ts";
import { createAccounts, runTransfers, sendBatches, sendObjects } from "./clients/load.ts";

const { values } = parseArgs({
  options: {
    transfers: { type: "string", default: "3000000" },
    batch: { type: "string", default: "8189" },
    opens: { type: "string", default: "21" },
  },
});
const transfers = Number(values.transfers);
const batch = Number(values.batch);
const callsUnderWay = 2;

const folder = mkdtempSync(join(tmpdir(), "pacioli-bench-"));
try {
  for (const kind of ["objects", "batches"]) {
    const ledger = await openLedger(join(folder, `${kind}.pacioli`), { largeJournal: true });
    await createAccounts(ledger);
    const figures = await runTransfers(transfers, batch, callsUnderWay, () =>
      kind === "objects" ? sendObjects(ledger) : sendBatches(ledger, batch),
    );
    await ledger.close();
    const { p50, p99 } = figures.latencyMs;
    console.log(
      `${kind}: ${formatCount(figures.transfersPerSecond)} transfers/s, p50 ${formatMilliseconds(p50)}, ` +
        `p99 ${formatMilliseconds(p99)}, CPU ${((figures.generatorCpuS * 1e6) / transfers).toFixed(2)} µs per transfer`,
    );
  }

  const small = join(folder, "small.pacioli");
  const made = await openLedger(small);
  await createAccounts(made);
  await made.close();
  const durations: number[] = [];
  for (let open = 0; open < Number(values.opens); open += 1) {
    const began = performance.now();
    const ledger = await openLedger(small);
    durations.push(performance.now() - began);
    await ledger.close();
  }
  durations.sort((a, b) => a - b);
  const [median, longest] = [durations[durations.length >> 1]!, durations[durations.length - 1]!];
  console.log(
    `opening a ledger of 10,000 accounts: ${formatMilliseconds(median)} at the median, ` +
      `${formatMilliseconds(longest)} at most`,
  );
} finally {
  rmSync(folder, { recursive: true, force: true });
}
