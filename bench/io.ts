/**
 * The I/O backends alone, without a replica: files with Direct I/O, and TCP over loopback to a second process on the
 * same backend. The backends alternate; the medians over the rounds are printed.
 *
 * Usage: node scripts/bench.mjs io [--backends=uring,uring-guest,portable] [--rounds=3] [--directory=PATH] [--json]
 *   uring is the backend of a server, and uring-guest that of an embedded ledger
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { closeSync, fsyncSync, mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { formatCount, formatJson, formatTable } from "../src/formats/terminal/output.ts";
import { median } from "./cluster/load.ts";
import { applies, backends, cases, type Figures } from "./io/cases.ts";

const fileBytes = 128 * 2 ** 20;

const { values } = parseArgs({
  options: {
    backends: { type: "string", default: Object.keys(backends).join(",") },
    rounds: { type: "string", default: "3" },
    directory: { type: "string", default: tmpdir() },
    json: { type: "boolean", default: false },
  },
});
const names = values.backends.split(",");
if (!names.every((name) => Object.hasOwn(backends, name))) {
  throw new Error(`'--backends' takes some of ${Object.keys(backends).join(", ")}`);
}
const rounds = Number(values.rounds);
if (!Number.isSafeInteger(rounds) || rounds < 1 || rounds % 2 === 0) {
  throw new Error("'--rounds' takes an odd number, whose middle is the median");
}

/** By backend, round and case. */
const results = names.map((): Figures[][] => []);
const folder = mkdtempSync(join(values.directory, "pacioli-io-"));
// Ctrl-C ends the child, and this process then removes the folder.
process.on("SIGINT", () => {});
try {
  // Space that was only allocated is slower to write, and is read without the disk.
  const path = join(folder, "file");
  const fd = openSync(path, "w");
  writeFileSync(fd, randomBytes(fileBytes));
  fsyncSync(fd);
  closeSync(fd);
  const script = fileURLToPath(new URL("io/measure.js", import.meta.url));
  for (let round = 0; round < rounds; round += 1) {
    for (const [index, name] of names.entries()) {
      const text = execFileSync(process.execPath, [script, name, path], { encoding: "utf8" });
      results[index]!.push(JSON.parse(text) as Figures[]);
    }
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}

const medians = cases.flatMap((item, index) =>
  names.flatMap((backend, at) => {
    if (!applies(item, backend)) return [];
    const { name, sizeBytes } = item;
    const of = (field: keyof Figures): number =>
      median(results[at]!.map((round) => round[index]![field]));
    return {
      name,
      backend,
      bytesPerSecond: of("perSecond") * sizeBytes,
      perSecond: of("perSecond"),
      operationsPerCall: of("operationsPerCall"),
      p50Us: of("p50Us"),
      p99Us: of("p99Us"),
      cpuUs: of("cpuUs"),
    };
  }),
);

if (values.json) {
  process.stdout.write(formatJson(medians));
} else {
  const head = ["in flight × size", "backend", "MB/s", "per second", "per call"];
  const rows = medians.map((row, at) => [
    row.name === medians[at - 1]?.name ? "" : row.name,
    row.backend,
    formatCount(row.bytesPerSecond / 1e6),
    formatCount(row.perSecond),
    row.operationsPerCall.toFixed(1),
    formatCount(row.p50Us),
    formatCount(row.p99Us),
    row.cpuUs.toFixed(1),
  ]);
  process.stdout.write(formatTable([...head, "p50, µs", "p99, µs", "CPU, µs"], rows));
  console.log(
    "per call: operations per system call of the backend; an exchange is a send and a receive.\n" +
      "The calls with which libuv waits and wakes its threads are not counted.",
  );
}
