/**
 * PostgreSQL as a contender: a temporary cluster with the ledger of ledger.sql. It listens only on a Unix socket in its
 * private folder. Commits are as durable as by default; the other settings are the usual ones for a dedicated server.
 */
import { execFileSync, type SpawnOptions } from "node:child_process";
import { chownSync, existsSync, readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import pg from "pg";
import { projectRoot } from "../../src/service/project-root.ts";
import { postgresSession, runLoad } from "./postgres-load.ts";
import { Program, temporaryFolder } from "./processes.ts";
import type { Contender, Database } from "./scenarios.ts";

const durability = { fsync: "on", synchronous_commit: "on", full_page_writes: "on" };
const settings = {
  ...durability,
  listen_addresses: "",
  port: "5432",
  // The transfers and indexes of all but the long run fit, and no checkpoint interrupts those runs.
  shared_buffers: "2GB",
  max_wal_size: "8GB",
  checkpoint_timeout: "30min",
  wal_buffers: "64MB",
  work_mem: "64MB",
  random_page_cost: "1.1",
  // Compiling a statement takes longer than running it.
  jit: "off",
  // The benchmark waits for a line of the log.
  lc_messages: "C",
};

/** The folder of the server's programs: from the PATH, or the newest of Debian's packages. */
export function findPostgres(): string | undefined {
  const debian = "/usr/lib/postgresql";
  const versions = existsSync(debian) ? readdirSync(debian) : [];
  return [
    ...(process.env["PATH"] ?? "").split(delimiter),
    ...versions.sort((a, b) => Number(b) - Number(a)).map((each) => join(debian, each, "bin")),
  ].find((folder) => ["initdb", "postgres"].every((name) => existsSync(join(folder, name))));
}

export function postgresContender(programs: string): Contender {
  const about = execFileSync(join(programs, "postgres"), ["--version"], { encoding: "utf8" });
  return {
    name: `PostgreSQL ${/[0-9][0-9.]*/.exec(about)?.[0]}`,
    isPeer: true,
    replicasMax: 1,
    limitsCache: false,
    create: (directory) =>
      createPostgres(programs, directory, ["peers/ledger.sql", "peers/rules.sql"]),
  };
}

/** PostgreSQL refuses to run as root, so root hands the folder to the user `nobody`. */
function ownerOf(folder: string): SpawnOptions {
  if (process.getuid?.() !== 0) return { cwd: folder };
  const id = (option: string): number => Number(execFileSync("id", [option, "nobody"]).toString());
  const [uid, gid] = [id("-u"), id("-g")];
  chownSync(folder, uid, gid);
  return { cwd: folder, uid, gid };
}

/** @param scripts - Files in bench/ that the first start runs. */
export async function createPostgres(
  programs: string,
  directory: string,
  scripts: readonly string[],
): Promise<Database & { readonly address: pg.ClientConfig }> {
  const folder = temporaryFolder(directory);
  const owner = ownerOf(folder);
  const data = join(folder, "data");
  const user = "benchmark";
  const initdb = [join(programs, "initdb"), "--auth=trust", "--locale=C", `--username=${user}`];
  await new Program([...initdb, data], owner).output();

  const port = Number(settings.port);
  const address = { host: folder, port, user, database: "postgres", ssl: false };
  const connect = async (): Promise<pg.Client> => {
    const client = new pg.Client(address);
    // The query in flight reports a lost connection.
    client.on("error", () => {});
    await client.connect();
    return client;
  };

  let server: Program | undefined;
  let isEmpty = true;
  let loads = 0;
  return {
    address,
    connect: async () => postgresSession(await connect()),
    // A crash fails the queries in flight.
    watch: (work) => work,
    async start() {
      const options = Object.entries({ ...settings, unix_socket_directories: folder });
      const command = [join(programs, "postgres"), "-D", data];
      command.push(...options.map(([name, value]) => `--${name}=${value}`));
      server = new Program(command, owner, "SIGQUIT");
      await server.printed("ready to accept connections");
      const client = await connect();
      await checkDurable(client);
      for (const name of isEmpty ? scripts : []) {
        await client.query(readFileSync(join(projectRoot, "bench", name), "utf8"));
      }
      isEmpty = false;
      await client.query("select from accounts limit 1");
      await client.end();
    },
    load(load, withQueries) {
      loads += 1;
      return runLoad(connect, load, loads - 1, withQueries);
    },
    // A "fast" shutdown, which ends with a checkpoint.
    stop: () => server!.stop("SIGINT"),
  };
}

/** The environment can change a session's settings (PGOPTIONS). */
async function checkDurable(client: pg.Client): Promise<void> {
  for (const [name, wanted] of Object.entries(durability)) {
    const { rows } = await client.query<Record<string, string>>(`show ${name}`);
    if (rows[0]![name] !== wanted)
      throw new Error(`PostgreSQL runs with ${name}=${rows[0]![name]}`);
  }
}
