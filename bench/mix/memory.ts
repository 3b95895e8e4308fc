/** Shows whether memory levels off under steady posting. The caches are small, so that they are full early. */
import { statSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { processUsage } from "../../src/tools/benchmark/process-usage.ts";
import { hundredBooks } from "./loads.ts";
import { Site } from "./site.ts";

const caches = ["--cache-grid=64MiB", "--cache-accounts=16MiB", "--cache-filters=16MiB"];
const mib = (bytes = Number.NaN): number => Math.round(bytes / 2 ** 20);
const resident = (pid: number): number => mib(processUsage(pid)?.residentBytes);

/** @param rateMax - Entries a second. It bounds the size of the data files. */
export async function watchMemory(build: string, minutes: number, rateMax: number): Promise<void> {
  const site = new Site(build, caches);
  await site.format();
  await site.start();
  const callers = await hundredBooks.callers(site);
  const startMs = performance.now();
  let entries = 0;
  for (let next = 0; next < minutes + 1; next += 1) {
    const minute = Math.min(next, minutes);
    while (performance.now() < startMs + 60_000 * minute) {
      const pause = sleep((1000 * callers.length) / rateMax);
      await Promise.all([pause, ...callers.map((call) => call())]);
      entries += callers.length;
    }
    const replicas = site.replicas.programs.map(({ pid }) => resident(pid!)).join(", ");
    console.log(
      `minute ${minute}: ${entries} entries; library ${resident(process.pid)} MiB; replicas ${replicas} MiB; ` +
        `each file ${mib(statSync(site.replicas.files[0]!).size)} MiB`,
    );
  }
  await site.finish();
}
