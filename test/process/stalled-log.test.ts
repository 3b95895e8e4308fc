/** A server whose log nobody reads: it serves, and a signal ends it all the same. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import {
  cleanUp,
  freshDataFile,
  mainScript,
  temporaryFolder,
} from "../support/processes/server.ts";

const started: ChildProcess[] = [];
afterEach(() => {
  // The shell leads a group of its own, with the readers that stall.
  for (const { pid } of started.splice(0)) {
    try {
      process.kill(-pid!, "SIGKILL");
    } catch {
      // It has ended, with all of its processes.
    }
  }
});
afterAll(cleanUp);

function alive(processId: number): boolean {
  try {
    process.kill(processId, 0);
    return true;
  } catch {
    return false;
  }
}

/**
 * Runs a line of shell in which `$SERVE` starts the server.
 * @returns The server's process.
 */
async function launch(line: string, args: readonly string[]): Promise<number> {
  const note = join(temporaryFolder(), "pid");
  const command = [process.execPath, mainScript, ...args].map((word) => `'${word}'`).join(" ");
  // A shell of its own, whose number the server takes over.
  const serve = `sh -c "echo \\$\\$ > '${note}'; exec ${command}"`;
  const child = spawn("sh", ["-c", line], {
    env: { ...process.env, SERVE: serve },
    stdio: "ignore",
    detached: true,
  });
  started.push(child);
  await until(
    () => existsSync(note) && readFileSync(note, "utf8").endsWith("\n"),
    () => "no server was started",
  );
  return Number(readFileSync(note, "utf8"));
}

/** Resolves when the server has answered a client. */
async function answered(port: number): Promise<void> {
  const client = createClient({ cluster_id: 0n, replica_addresses: [String(port)] });
  expect(await client.lookupAccounts([1n])).toEqual([]);
  client.destroy();
}

const pipe = `{ head -c 65536 /dev/zero; eval "$SERVE"; } 2>&1 | sleep 600`;
const terminal = `script -qfc 'timeout 2 cat /dev/zero; eval "$SERVE"' /dev/null | sleep 600`;

test.each([
  ["a full pipe", pipe, "SIGTERM", "--log=json"],
  ["a full pipe", pipe, "SIGHUP", "--log=pretty"],
  ["a stopped terminal", terminal, "SIGTERM", "--log=pretty"],
] as const)("beside $0 a server answers, and $2 ends it ($3)", async (_, line, signal, log) => {
  const [port] = await freePorts(1);
  const args = ["start", `--addresses=${port}`, "--development", log, freshDataFile()];
  const server = await launch(line, args);
  await answered(port!);
  process.kill(server, signal);
  await until(
    () => !alive(server),
    () => "the server waits for the reader of its log",
  );
});

test("a server whose output is on a full disk serves", async () => {
  const [port] = await freePorts(1);
  const args = ["start", `--addresses=${port}`, "--development", freshDataFile()];
  const server = await launch('eval "$SERVE" > /dev/full 2>&1', args);
  let served = false;
  const client = createClient({ cluster_id: 0n, replica_addresses: [String(port)] });
  client.lookupAccounts([1n]).then(
    () => {
      served = true;
    },
    () => {},
  );
  await until(
    () => served || !alive(server),
    () => "the server neither answers nor ends",
  );
  client.destroy();
  expect(served).toBe(true);
});

test("a server whose terminal is closed stops cleanly", async () => {
  const log = join(temporaryFolder(), "log");
  const line = `exec script -qfc 'eval "$SERVE" 2> "${log}"' /dev/null`;
  const [port] = await freePorts(1);
  const args = ["start", `--addresses=${port}`, "--development", freshDataFile()];
  const server = await launch(line, args);
  await answered(port!);
  process.kill(started.at(-1)!.pid!, "SIGKILL");
  await until(
    () => !alive(server),
    () => "the server goes on",
  );
  expect(readFileSync(log, "utf8").trim().split("\n").at(-1)).toMatch(
    / info {2}stopping on SIGHUP$/,
  );
});

test("a cluster whose log nobody reads ends with all of its replicas", async () => {
  const folder = temporaryFolder();
  const [port] = await freePorts(1);
  const args = ["development", "--replicas=2", `--port=${port}`, `--directory=${folder}/files`];
  const server = await launch(pipe, args);
  const holder = (replica: number): number => {
    const lock = join(folder, "files", `${replica}.pacioli.lock`);
    return existsSync(lock) ? Number(/^pid (\d+)/m.exec(readFileSync(lock, "utf8"))?.[1] ?? 0) : 0;
  };
  await until(
    () => holder(0) > 0 && holder(1) > 0,
    () => "the replicas do not start",
  );
  const processes = [server, holder(0), holder(1)];
  process.kill(server, "SIGTERM");
  await until(
    () => !processes.some(alive),
    () => "some wait for the reader of the log",
  );
});
