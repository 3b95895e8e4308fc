/**
 * A replica with a production file rehearses before it is ready. When it may do so is decided in
 * src/server/rehearsal/rehearsal.test.ts. Here, a real process shows that nothing is left behind.
 */
import { createHash } from "node:crypto";
import { createReadStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterEach, expect, test } from "vitest";
import { sectorSize } from "../../src/core/limits.ts";
import { superblockCopies, superblockCopySpacing } from "../../src/wal/data-file.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  format,
  mainScript,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";

afterEach(cleanUp);

/** A member of a new cluster whose peers never start. */
async function loneMember() {
  const path = join(temporaryFolder(), "1.pacioli");
  format(path, { replica: 1, replicaCount: 3, development: false });
  const [metricsPort, ...ports] = await freePorts(4);
  const args = [`--metrics=127.0.0.1:${metricsPort}`, "--log-level=debug"];
  return { path, metricsPort, options: { addresses: ports.join(), args, development: false } };
}

/** Every start may write the superblock, and adds zeros as headroom. So both are left out. */
async function digestOf(path: string): Promise<string> {
  const hash = createHash("sha1");
  const zeros = Buffer.alloc(sectorSize);
  let at = superblockCopies * superblockCopySpacing;
  for await (const chunk of createReadStream(path, { start: at, highWaterMark: 2 ** 22 })) {
    for (let from = 0; from < chunk.length; from += sectorSize, at += sectorSize) {
      const sector: Buffer = chunk.subarray(from, from + sectorSize);
      if (!sector.equals(zeros)) hash.update(`${at}`).update(sector);
    }
  }
  return hash.digest("hex");
}

test("a rehearsal leaves nothing of its cluster in the file, the metrics or the log", async () => {
  const { path, metricsPort, options } = await loneMember();
  const before = await digestOf(path);
  const server = await ServerProcess.start(path, options);
  const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
  await server.stop();
  expect(await digestOf(path)).toBe(before);

  const counters = metrics.split("\n").filter((line) => /^pacioli_\w+_(total|count)\b/.test(line));
  expect(counters.length).toBeGreaterThan(20);
  // The member has read its own journal, and has tried to reach its peers.
  const own = /kind="(read|sync)"|system_calls|not_connected/;
  expect(counters.filter((line) => !line.endsWith(" 0") && !own.test(line))).toEqual([]);

  // Each replica of the rehearsal has said which one it is, entered a view and admitted clients.
  expect(server.log.match(/this is replica \d/g)).toEqual(["this is replica 1"]);
  expect(server.log).not.toMatch(/view 1|session|checkpoint|format level/);
});

test("SIGTERM ends a rehearsal, and the process exits with 0 without inviting clients", async () => {
  const { path, options } = await loneMember();
  const server = ServerProcess.spawn(path, options);
  await until(
    () => server.log.includes("warming up"),
    () => server.log,
  );
  expect(await server.stop()).toEqual({ code: 0, signal: null });
  expect(server.log).not.toContain("listening on");
});

test("a member in a small container starts cold instead of outgrowing its limit", async () => {
  const limitBytes = 192 * 2 ** 20;
  const { path, metricsPort, options } = await loneMember();
  const main = join(temporaryFolder(), "limited.mjs");
  const script = JSON.stringify(pathToFileURL(mainScript).href);
  writeFileSync(main, `process.constrainedMemory = () => ${limitBytes};\nawait import(${script});`);
  await ServerProcess.start(path, { ...options, main });
  const metrics = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text();
  const resident = /^process_resident_memory_bytes (.+)$/m.exec(metrics)![1];
  expect(Number(resident)).toBeLessThan(limitBytes);
});
