/**
 * What `--metrics` costs: a single server without the option, and with it while it is scraped every second. Each run has
 * a fresh server, and the order rotates so that a drift of the machine affects all alike. The medians are printed. The
 * difference is smaller than most machines' noise, so the meter and a scrape are also timed alone.
 *
 * Usage: node scripts/bench.mjs metrics [--rounds=N] [--before=MAIN]
 *   --before  also runs the dist/command/main.js of another build, without the option
 */
import { parseArgs } from "node:util";
import type { Message } from "../src/bus/message-pool.ts";
import { formatCount, formatTable } from "../src/cli/output.ts";
import { headerSize } from "../src/core/limits.ts";
import { systemTime } from "../src/native/clocks.ts";
import { Operation } from "../src/protocol/operations.ts";
import { ReplicaMeter } from "../src/server/metrics/replica-meter.ts";
import { frame, replyHeader, requestHeader } from "../src/wire/header.ts";
import { ask, scrape } from "../test/monitoring/scrape.ts";
import { cleanUp, freshDataFile, removeDataFile, ServerProcess } from "../test/process/server.ts";
import { freePorts } from "../test/support/ports.ts";
import { benchmark, median } from "./cluster/load.ts";

const { values } = parseArgs({
  options: { rounds: { type: "string", default: "5" }, before: { type: "string" } },
});
const rounds = Number(values.rounds);
if (!Number.isSafeInteger(rounds) || rounds < 1 || rounds % 2 === 0) {
  throw new Error("'--rounds' takes an odd number, whose middle is the median");
}

const loads = [
  ["--batch=8189", "--transfers=2000000"],
  ["--batch=1", "--clients=32", "--transfers=40000"],
  ["--batch=1", "--transfers=5000"],
];
const modes = [...(values.before === undefined ? [] : ["before"]), "off", "on"];
const port = (await freePorts(1))[0]!;

/** Transfers per second. */
async function measure(mode: string, load: readonly string[]): Promise<number> {
  const path = freshDataFile({ development: false });
  const server = await ServerProcess.start(path, {
    development: false,
    args: mode === "on" ? [`--metrics=${port}`] : [],
    ...(mode === "before" && { main: values.before! }),
  });
  let scraped: Promise<unknown> = Promise.resolve();
  const scraper = setInterval(() => {
    if (mode === "on") scraped = ask(port, "/metrics");
  }, 1000);
  const figures = await benchmark([`--addresses=${server.port}`, ...load]);
  clearInterval(scraper);
  await scraped;
  await server.stop();
  removeDataFile(path);
  return figures.transfersPerSecond;
}

/** All calls for one request in an op of its own. */
function meterNs(): number {
  const meter = new ReplicaMeter(systemTime());
  const [request, reply] = [0, 1].map(() => {
    const words = new Uint32Array(headerSize);
    return { words, bytes: new Uint8Array(words.buffer) } as Message;
  }) as [Message, Message];
  request.words[frame.word.size] = headerSize + 128;
  request.bytes[requestHeader.at.operation] = Operation.createTransfersUnbatched;
  reply.bytes[replyHeader.at.operation] = Operation.createTransfersUnbatched;
  const ops = 2_000_000;
  const startMs = performance.now();
  for (let op = 0; op < ops; op += 1) {
    meter.requested(request, 0);
    meter.prepared(op, 1);
    meter.writeStarted(0);
    meter.writeEnded(0);
    meter.committed(op, 1);
    meter.replied(reply, 0);
  }
  return ((performance.now() - startMs) * 1e6) / ops;
}

/** The round trip of a scrape of an idle server, which bounds the time that it takes from the replica. */
async function scrapeMs(): Promise<number> {
  const server = await ServerProcess.start(freshDataFile(), { args: [`--metrics=${port}`] });
  const times: number[] = [];
  for (let count = 0; count < 21; count += 1) {
    await new Promise((resolve) => setTimeout(resolve, 110));
    const startMs = performance.now();
    await scrape(port);
    times.push(performance.now() - startMs);
  }
  await server.stop();
  return median(times);
}

try {
  const rows: string[][] = [];
  for (const load of loads) {
    const rates = modes.map((): number[] => []);
    for (let run = 0; run < rounds * modes.length; run += 1) {
      const index = (run + Math.floor(run / modes.length)) % modes.length;
      rates[index]!.push(await measure(modes[index]!, load));
    }
    const range = (all: number[]) =>
      [Math.min(...all), Math.max(...all)].map(formatCount).join("–");
    rows.push([
      load.join(" "),
      ...rates.map((all) => `${formatCount(median(all))} (${range(all)})`),
    ]);
  }
  process.stdout.write(formatTable([`transfers/s, medians of ${rounds}`, ...modes], rows));
  console.log(`the meter: ${meterNs().toFixed(0)} ns for a request in an op of its own`);
  console.log(`a scrape: ${(await scrapeMs()).toFixed(1)} ms`);
} finally {
  await cleanUp();
}
