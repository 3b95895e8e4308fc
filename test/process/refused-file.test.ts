/** What an operator sees after a replica has started with a file that its peers refuse. */
import { renameSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { Refusal, refusalText } from "../../src/wal/refusal.ts";
import { scrape, startWithMetrics } from "../monitoring/scrape.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { ClusterProcesses, freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { cleanUp, pacioli } from "../support/processes/server.ts";

afterAll(cleanUp);

const jsonOf = async (...args: string[]) =>
  JSON.parse((await pacioliHere([...args, "--json"])).stdout);

test("status, a metric and inspect name the cause and the way out", async () => {
  const cluster = await ClusterProcesses.format(3);
  const metrics = await freePorts(2);
  await Promise.all([
    startWithMetrics(cluster, 0, metrics[0]!),
    startWithMetrics(cluster, 1, metrics[1]!),
    cluster.startReplica(2),
  ]);
  const at = `--addresses=${cluster.addresses}`;
  const untilAllReady = () =>
    until(
      async () => (await pacioliHere(["status", at])).stdout.match(/ ready /g)?.length === 3,
      () => cluster.logs,
    );
  await untilAllReady();
  const file = cluster.files[2]!;
  await cluster.end(2, "stop");
  renameSync(file, `${file}.old`);
  const recover = ["recover", "--cluster=0", "--replica=2", "--replica-count=3", "--development"];
  expect(await pacioliHere([...recover, file])).toMatchObject({ status: 0 });
  await cluster.startReplica(2);
  await untilAllReady();
  expect((await jsonOf("status", at)).refusedFiles).toEqual([]);
  await cluster.end(2, "stop");

  renameSync(`${file}.old`, file);
  await cluster.spawn(2).untilEnded();
  const series = 'pacioli_peer_file_refused{peer="2",cause="replaced"}';
  // The first refusal ends the process, so the other peer may never have met it.
  const scraped = await Promise.all(metrics.map((port) => scrape(port)));
  const samples = scraped.find((each) => each[series] === 1);
  expect(samples?.["pacioli_files_refused_total"]).toBe(1);
  expect((await jsonOf("status", at)).refusedFiles).toEqual([
    { replica: 2, cause: "replaced", reason: expect.stringContaining("run 'pacioli recover'") },
  ]);
  const earlier = pacioli(["status", at], undefined, releasedMain(lastRelease));
  expect(earlier.stdout).toContain("2 of 3 replicas answer");
  await cluster.stop();

  const text = refusalText(Refusal.replaced);
  expect((await jsonOf("inspect", file)).superblock).toMatchObject({
    refusal: "replaced",
    refusalText: text,
  });
  expect(await jsonOf("inspect", "integrity", file)).toMatchObject({
    intact: true,
    startWouldRefuse: text,
  });
  for (const topic of [[], ["superblock"], ["wal"], ["integrity"]]) {
    const { stdout } = await pacioliHere(["inspect", ...topic, file]);
    expect(stdout).toMatch(/^start +would refuse: the other replicas expect/m);
  }
});
