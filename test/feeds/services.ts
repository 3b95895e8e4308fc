/** Private PostgreSQL and RabbitMQ servers from scripts/download.mjs. All their ports are on loopback. */
import {
  type ChildProcess,
  execFile,
  execFileSync,
  type SpawnOptions,
  spawn,
} from "node:child_process";
import { chownSync, existsSync, readdirSync, writeFileSync } from "node:fs";
import { machine } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { type ChannelModel, connect } from "amqplib";
import pg from "pg";
import { projectRoot } from "../../src/service/project-root.ts";
import { makeAuthority, writeCredentials } from "../support/certificates.ts";
import { freePorts } from "../support/ports.ts";
import { until } from "../support/processes/cluster.ts";
import { killAtCleanUp, temporaryFolder } from "../support/processes/server.ts";

export const password = "s3cret-pw";
const run = promisify(execFile);

/** A process whose output is kept. */
export class Child {
  stdout = "";
  stderr = "";
  readonly process: ChildProcess;
  /** The exit code, or null after a signal. */
  readonly ended: Promise<number | null>;
  hasEnded = false;

  constructor(program: string, args: readonly string[], options: SpawnOptions) {
    this.process = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], ...options });
    killAtCleanUp(this.process);
    for (const name of ["stdout", "stderr"] as const) {
      this.process[name]?.setEncoding("utf8").on("data", (text: string) => {
        this[name] += text;
      });
    }
    this.ended = new Promise((resolve) => {
      this.process.on("close", (code) => {
        this.hasEnded = true;
        resolve(code);
      });
    });
  }

  /** Fails if the process ends first. */
  until(holds: () => boolean | Promise<boolean>): Promise<void> {
    const said = () => `${this.stdout.slice(-4000)}${this.stderr.slice(-4000)}`;
    return until(async () => {
      if (await holds()) return true;
      if (this.hasEnded) throw new Error(`the process has ended:\n${said()}`);
      return false;
    }, said);
  }

  says(text: string): Promise<void> {
    return this.until(() => this.stderr.includes(text) || this.stdout.includes(text));
  }

  /** Resolves when its children have ended too, because they share its output. */
  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    this.process.kill(signal);
    return this.ended;
  }
}

function unpacked(): string {
  const root = join(projectRoot, "build", "feed-sinks");
  if (!existsSync(root)) throw new Error("run 'node scripts/download.mjs feed-sinks' first");
  return root;
}

const libraries = ["usr/lib", "lib"].map((folder) => `${folder}/${machine()}-linux-gnu`);
const libraryPath = (root: string): string =>
  libraries.map((folder) => join(root, folder)).join(":");
const inside = (folder: string, prefix = ""): string =>
  join(folder, readdirSync(folder).find((name) => name.startsWith(prefix))!);

export class Postgres {
  private server!: Child;

  private constructor(
    readonly port: number,
    private readonly programs: string,
    private readonly options: SpawnOptions,
  ) {}

  /** PostgreSQL refuses to run as root. `nobody` may be unable to reach the project's folder, so it gets a copy. */
  static async create(): Promise<Postgres> {
    const isRoot = process.getuid?.() === 0;
    const folder = temporaryFolder(isRoot ? "/tmp" : undefined);
    const parts = ["usr/lib/postgresql", "usr/share/postgresql", ...libraries];
    const present = parts.filter((part) => existsSync(join(unpacked(), part)));
    await run("cp", ["-a", "--parents", ...present, folder], { cwd: unpacked() });
    writeFileSync(join(folder, "password"), password);
    const id = (option: string): number => Number(execFileSync("id", [option, "nobody"]));
    const owner = isRoot ? { uid: id("-u"), gid: id("-g") } : undefined;
    if (owner)
      for (const name of ["", "password"]) chownSync(join(folder, name), owner.uid, owner.gid);
    const options = { cwd: folder, env: { LD_LIBRARY_PATH: libraryPath(folder) }, ...owner };
    const programs = join(inside(join(folder, parts[0]!)), "bin");
    const init =
      "--auth=scram-sha-256 --pwfile=password --username=feed --locale=C --encoding=UTF8 --no-sync data";
    await run(join(programs, "initdb"), init.split(" "), options);
    const postgres = new Postgres((await freePorts(1))[0]!, programs, options);
    await postgres.start();
    return postgres;
  }

  url(port = this.port): string {
    return `postgres://feed:${password}@127.0.0.1:${port}/postgres`;
  }

  get folder(): string {
    return String(this.options.cwd);
  }

  /** Writes a file of the data directory, for the next start. */
  put(name: string, text: string): void {
    const path = join(this.folder, "data", name);
    writeFileSync(path, text, { mode: 0o600 });
    if (this.options.uid !== undefined) chownSync(path, this.options.uid, this.options.gid!);
  }

  async start(...more: string[]): Promise<void> {
    const args = `-D data -h 127.0.0.1 -p ${this.port} --unix_socket_directories= --jit=off`;
    this.server = new Child(
      join(this.programs, "postgres"),
      [...args.split(" "), ...more],
      this.options,
    );
    await this.server.says("ready to accept connections");
  }

  async stop(): Promise<void> {
    await this.server.stop("SIGINT");
  }

  /** Ends all its processes at once, without a checkpoint. The next start recovers as after a crash. */
  async kill(): Promise<void> {
    await this.server.stop("SIGQUIT");
  }

  async connect(): Promise<pg.Client> {
    const client = new pg.Client(this.url()).on("error", () => {});
    await client.connect();
    return client;
  }
}

export class Rabbit {
  private server!: Child;

  private constructor(
    readonly port: number,
    /** This port demands a certificate. The files fit both sides, and name only 127.0.0.1. */
    readonly tls: { port: number; ca: string; cert: string; key: string },
    private readonly options: SpawnOptions,
  ) {}

  static async create(...moreSettings: string[]): Promise<Rabbit> {
    const [port, epmdPort, distributionPort, tlsPort] = (await freePorts(4)).map(String);
    const folder = temporaryFolder();
    const erlang = join(unpacked(), "usr/lib/erlang");
    const home = inside(join(unpacked(), "usr/lib/rabbitmq/lib"));
    const authority = await makeAuthority();
    const issued = await authority.issue({ name: "broker", ips: ["127.0.0.1"] });
    const files = writeCredentials(folder, "broker", { ca: authority.ca, ...issued });
    const vhosts = [
      { name: "/" },
      { name: "tidy" },
      { name: "quorum", default_queue_type: "quorum", metadata: { default_queue_type: "quorum" } },
    ];
    const rights = { user: "feed", configure: ".*", write: ".*", read: ".*" };
    const permissions = vhosts.map(({ name }) => ({ vhost: name, ...rights }));
    const users = [{ name: "feed", password, tags: "" }];
    const definition = { "message-ttl": 500 };
    const policies = [
      { vhost: "tidy", name: "tidy", pattern: ".*", "apply-to": "queues", definition },
    ];
    writeFileSync(
      join(folder, "definitions.json"),
      JSON.stringify({ vhosts, users, permissions, policies }),
    );
    const settings = [
      `listeners.tcp.1 = 127.0.0.1:${port}`,
      `listeners.ssl.1 = 127.0.0.1:${tlsPort}`,
      `ssl_options.cacertfile = ${files.ca}`,
      `ssl_options.certfile = ${files.cert}`,
      `ssl_options.keyfile = ${files.key}`,
      "ssl_options.verify = verify_peer",
      "ssl_options.fail_if_no_peer_cert = true",
      `load_definitions = ${join(folder, "definitions.json")}`,
      "distribution.listener.interface = 127.0.0.1",
      ...moreSettings,
    ];
    writeFileSync(join(folder, "rabbitmq.conf"), `${settings.join("\n")}\n`);
    const env = {
      PATH: `${erlang}/bin:${process.env["PATH"]}`,
      HOME: folder,
      LANG: "C.UTF-8",
      LD_LIBRARY_PATH: libraryPath(unpacked()),
      ERL_ROOTDIR: erlang,
      ERL_LIBS: join(home, "plugins"),
      ERL_EPMD_PORT: epmdPort,
      ERL_EPMD_ADDRESS: "127.0.0.1",
      // Without busy waiting, and with a small table of ports, whatever the limit of open files.
      ERL_AFLAGS:
        "+sbwt none +sbwtdcpu none +sbwtdio none +Q 4096 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
      RABBITMQ_HOME: home,
      RABBITMQ_NODENAME: "feed@localhost",
      RABBITMQ_DIST_PORT: distributionPort,
      RABBITMQ_CONFIG_FILE: join(folder, "rabbitmq.conf"),
      RABBITMQ_PLUGINS_DIR: join(home, "plugins"),
      RABBITMQ_LOGS: "-",
      // The root of all its other paths.
      SYS_PREFIX: folder,
    };
    const options = { cwd: folder, env };
    await new Child(join(inside(erlang, "erts-"), "bin/epmd"), ["-d"], options).says(
      "epmd running",
    );
    const rabbit = new Rabbit(Number(port), { port: Number(tlsPort), ...files }, options);
    await rabbit.start();
    return rabbit;
  }

  /** The options of `amqp` that name it, without the password. */
  get args(): string[] {
    return [`--host=127.0.0.1:${this.port}`, "--vhost=/", "--user=feed"];
  }

  async start(): Promise<void> {
    // Its start script would also keep the syslog application from looking for a server.
    const args =
      "-noinput -s rabbit boot -boot start_sasl -syslog logger [] -syslog syslog_error_logger false";
    this.server = new Child("erl", args.split(" "), this.options);
    await this.server.says("Server startup complete");
    await this.server.says("started TCP listener");
    await this.server.says("started TLS (SSL) listener");
  }

  async kill(): Promise<void> {
    await this.server.stop("SIGKILL");
  }

  async connect(vhost = ""): Promise<ChannelModel> {
    const model = await connect(`amqp://feed:${password}@127.0.0.1:${this.port}/${vhost}`, {
      noDelay: true,
    });
    return model.on("error", () => {});
  }
}
