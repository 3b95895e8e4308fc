/** Reads what a process serves with `--metrics`, and starts replicas that do. */
import { get } from "node:http";
import { type ClusterProcesses, until } from "../support/processes/cluster.ts";
import { ServerProcess } from "../support/processes/server.ts";

export interface Answer {
  readonly status: number;
  readonly text: string;
}

export function ask(port: number, path: string): Promise<Answer> {
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path, agent: false }, (response) => {
      let text = "";
      response.setEncoding("utf8").on("data", (chunk: string) => {
        text += chunk;
      });
      response.on("end", () => resolve({ status: response.statusCode!, text }));
      response.on("error", reject);
    }).on("error", reject);
  });
}

/** Values by series, written as in the exposition: `name{label="value"}`. */
export type Samples = Record<string, number | undefined>;

export function samplesIn(text: string): Samples {
  const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
  return Object.fromEntries(
    lines.map((line) => {
      const space = line.lastIndexOf(" ");
      return [line.slice(0, space), Number(line.slice(space + 1))];
    }),
  );
}

export async function scrape(port: number): Promise<Samples> {
  return samplesIn((await ask(port, "/metrics")).text);
}

/** Resolves with the first scrape that meets the condition. */
export async function untilScraped(
  port: number,
  holds: (samples: Samples) => boolean,
): Promise<Samples> {
  let samples: Samples = {};
  await until(
    async () => {
      samples = await scrape(port);
      return holds(samples);
    },
    () => `${holds} in ${JSON.stringify(samples)}`,
  );
  return samples;
}

export function untilReady(port: number): Promise<Samples> {
  return untilScraped(port, (samples) => samples["pacioli_ready"] === 1);
}

export async function startWithMetrics(
  cluster: ClusterProcesses,
  replica: number,
  port: number,
  addresses = cluster.addresses,
): Promise<ServerProcess> {
  const args = [`--metrics=${port}`];
  const server = await ServerProcess.start(cluster.files[replica]!, { addresses, args });
  cluster.servers[replica] = server;
  return server;
}
