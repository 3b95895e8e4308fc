/** The process of an agent (agent.ts). It has at most one client, and runs each task as soon as it arrives. */
import { get } from "node:http";
import { createRequire } from "node:module";
import { text } from "node:stream/consumers";
import { RequestError } from "../../../src/client/index.ts";
import { askCluster } from "../../../src/tools/status/cluster-status.ts";
import { type Caller, type OwnOptions, ownCaller } from "../caller.ts";
import type { Request, Row } from "../history.ts";

let caller: Omit<Caller, "close">;

/** Not `fetch`, which takes much longer to load, and reuses connections to hosts that have vanished. */
function httpGet(url: string, limitMs: number, headers = {}): Promise<[number, string]> {
  return new Promise((resolve, reject) => {
    get(url, { agent: false, headers, signal: AbortSignal.timeout(limitMs) }, (answer) => {
      text(answer).then((body) => resolve([answer.statusCode!, body]), reject);
    }).on("error", reject);
  });
}

async function askGateway(origin: string, token: string, request: Request): Promise<Row[]> {
  if (request.method !== "queryAccounts" && request.method !== "queryTransfers")
    throw new Error(`${request.method} cannot go through the gateway`);
  const { flags, ...filter } = request.argument;
  const query = new URLSearchParams(flags === 0 ? {} : { order: "newest" });
  for (const [field, value] of Object.entries(filter)) if (value) query.set(field, `${value}`);
  const url = `${origin}/v1/${request.method === "queryAccounts" ? "accounts" : "transfers"}?${query}`;
  const [status, body] = await httpGet(url, 600_000, { authorization: `Bearer ${token}` });
  if (status === 503) throw new RequestError("ERR_TIMEOUT", "none", body);
  if (status !== 200) throw new Error(`the gateway answered ${status}: ${body}`);
  return JSON.parse(body, (_, value) => (typeof value === "string" ? BigInt(value) : value)).items;
}

const tasks = {
  useOwn(options: OwnOptions): void {
    caller = ownCaller(options);
  },
  useOfficial(replica_addresses: string[]): void {
    const { createClient } = createRequire(import.meta.url)("tigerbeetle-node");
    const client = createClient({ cluster_id: 0n, replica_addresses });
    caller = { send: ({ method, argument }) => client[method](argument) };
  },
  useGateway(origin: string, token: string): void {
    caller = { send: (request) => askGateway(origin, token, request) };
  },
  send: (request: Request) => caller.send(request),
  defineBook: (book: string) => caller.defineBook!(book),
  askCluster,
  httpGet,
};
export type Tasks = typeof tasks;

process.on("message", async ([id, task, args]: [number, keyof Tasks, unknown[]]) => {
  try {
    process.send!({ id, result: await Reflect.apply(tasks[task], null, args) });
  } catch (error) {
    const { code, outcome, message } = error as RequestError;
    process.send!({ id, error: { code, outcome, message } });
  }
});
