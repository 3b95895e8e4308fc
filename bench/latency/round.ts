/** One round of one build, on new files. Each load is a turn (mix/turns.ts), and the last message is `Figures[]`. */
import { Latencies } from "../../src/tools/benchmark/latencies.ts";
import { type FaultyLink, Way } from "../../test/support/processes/fault-proxy.ts";
import { times } from "../mix/shop.ts";
import { Site } from "../mix/site.ts";
import { nextTurn } from "../mix/turns.ts";
import type { Figures } from "./figures.ts";
import { loads, type Scene, type Slow } from "./loads.ts";
import { Wallets } from "./wallets.ts";

export interface RoundOptions extends Pick<Scene, "unitMs" | "rate" | "seconds"> {
  readonly folder: string;
  readonly names: readonly string[];
  readonly iops: number;
}

const warmUpMs = 4000;

const { folder, names, iops, unitMs, rate, seconds }: RoundOptions = JSON.parse(process.argv[2]!);
const site = new Site(folder, ["--cache-grid=128MiB"], {
  volumes: { writeMs: 0, iops },
  proxies: true,
});
const figures: Figures[] = [];

process.on("disconnect", () => process.exit());

async function makeSlow(slow: readonly Slow[]): Promise<void> {
  const msOf = (what: Slow): number => (slow.includes(what) ? unitMs : 0);
  const delay = (links: Iterable<FaultyLink>, roundTripMs: number): void => {
    for (const link of links)
      for (const way of Object.values(Way)) link.set(way, { delayMs: roundTripMs / 2 });
  };
  delay(site.network!.peerLinks.values(), msOf("replicas"));
  delay(site.network!.clientLinks, msOf("client"));
  await site.limitVolumes({ writeMs: msOf("disk"), iops });
}

async function measure(load: string, calls: () => Promise<number[]>): Promise<void> {
  const [writesBefore, fromMs] = [await site.writes(), performance.now()];
  const latencies = new Latencies();
  for (const ms of await calls()) latencies.add(ms);
  const writesPerSecond =
    (1000 * ((await site.writes()) - writesBefore)) / (performance.now() - fromMs);
  const [p50, p99] = latencies.percentiles([0.5, 0.99]);
  figures.push({ load, p50: p50! / unitMs, p99: p99! / unitMs, writesPerSecond });
}

await site.format();
await site.start();
await nextTurn();
const wallets = new Wallets();
const near = await site.open("main");
await wallets.create(near);
await wallets.hold(near, 1);
const distant = await site.open("main", site.newClient(site.network!.clientPorts));
const many = await Promise.all(times(40, () => site.open("main", site.newClient())));
const warmAtMs = performance.now() + warmUpMs;
await Promise.all(
  [near, distant, ...many].map(async (books) => {
    while (performance.now() < warmAtMs)
      await wallets.post(books, false).then(() => wallets.read(books));
  }),
);

let taken = 0;
const shared = {
  site,
  wallets,
  unitMs,
  rate,
  seconds,
  another: () => many[taken++ % many.length]!,
};
for (const name of names) {
  const { slow, run } = loads[name]!;
  const books = slow.includes("client") ? distant : near;
  await nextTurn();
  await makeSlow(slow);
  await run({ ...shared, books, measure: (calls) => measure(name, calls) });
  await makeSlow([]);
}
await nextTurn();
await wallets.check(near);
await site.finish();
process.send!(figures);
