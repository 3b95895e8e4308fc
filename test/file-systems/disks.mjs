// Small file systems on loop devices, servers on them, and a client. For programs that run as root in a mount namespace
// of their own: whatever becomes of them, no mount is left.
import { spawn, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const root = join(dirname(fileURLToPath(import.meta.url)), "..", "..");
/** PACIOLI_MAIN names the command of another build. */
const main = process.env.PACIOLI_MAIN ?? join(root, "dist", "cli", "main.js");
const { createClient } = await import(join(root, "dist", "client", "index.js"));

/** What a program ends with that cannot run here. */
export const cannotRun = 77;

const inside = "PACIOLI_TEST_MOUNTS";
const limitMs = 300_000;
const children = new Set();

/** Runs a command; throws with what it said when it fails. */
export function run(command, ...args) {
  const result = spawnSync(command, args, { encoding: "utf8" });
  if (result.status === 0) return result.stdout;
  const said = result.error?.message ?? result.stderr.trim();
  throw new Error(`${command} ${args.join(" ")}: ${said}`);
}

/** The kernel lets go of the files of a killed process's io_uring only after the process has gone. */
export function unmount(path) {
  for (let tries = 1; ; tries += 1) {
    try {
      run("umount", path);
      return;
    } catch (error) {
      if (!error.message.includes("busy") || tries === 1000) throw error;
      run("sleep", "0.1");
    }
  }
}

/** Runs `program` with a folder for mounts, again in a mount namespace of its own; ends the process. */
export async function withMounts(program) {
  if (process.env[inside] === undefined) {
    const trial = spawnSync("unshare", ["--mount", "losetup", "--find"], { encoding: "utf8" });
    if (trial.status !== 0) {
      const said = trial.error?.message ?? trial.stderr.trim().split("\n").at(-1);
      console.log(`cannot run here: it takes root and loop devices (${said})`);
      process.exit(cannotRun);
    }
    const folder = mkdtempSync(join(tmpdir(), "pacioli-disks-"));
    // Its own process ids, too: what still serves a mount (FUSE) ends with the program.
    const own = ["--mount", "--propagation", "private", "--pid", "--fork", "--mount-proc"];
    const args = [...own, process.execPath, ...process.argv.slice(1)];
    const env = { ...process.env, [inside]: folder };
    const { status } = spawnSync("unshare", args, { stdio: "inherit", env });
    rmSync(folder, { recursive: true, force: true });
    process.exit(status ?? 1);
  }
  try {
    await program(process.env[inside]);
  } catch (error) {
    console.log(error.stack);
    process.exitCode = 1;
  }
  for (const child of children) child.kill("SIGKILL");
  process.exit();
}

/** Mounts at `folder`, which is made. */
export function mount(folder, ...args) {
  mkdirSync(folder, { recursive: true });
  run("mount", ...args, folder);
  return folder;
}

/** Makes an ext4 file system in a new image, and mounts it. It reserves nothing for root. */
export function ext4(folder, image, mebibytes) {
  run("mkfs.ext4", "-q", "-F", "-m0", "-b4096", "-N64", "-Jsize=4", image, `${mebibytes}M`);
  return mount(folder, "-o", "loop", image);
}

/** Writes a file that takes all space but some. Bytes. */
export function fill(path, left = 0) {
  if (left > 0) appendFileSync(`${path}.left`, new Uint8Array(left));
  for (let size = 1024 * 1024; size >= 4096;) {
    try {
      appendFileSync(path, new Uint8Array(size));
    } catch (error) {
      if (error.code !== "ENOSPC") throw error;
      size /= 2;
    }
  }
  run("sync", "-f", path);
  rmSync(`${path}.left`, { force: true });
}

/** Runs `pacioli` to its end. */
export function pacioli(env, ...args) {
  const options = { encoding: "utf8", env: { ...process.env, ...env }, timeout: limitMs };
  const { status, stdout, stderr } = spawnSync(process.execPath, [main, ...args], options);
  return { status, stdout, stderr: stderr.trim() };
}

export class Server {
  log = "";
  port = 0;

  /** Resolves when the server listens or has ended. */
  static async start(path, options) {
    const server = Server.spawn(path, options);
    await Promise.race([server.listening, server.ended]);
    return server;
  }

  static spawn(path, { env = {}, args = [], addresses = "127.0.0.1:0" } = {}) {
    const server = new Server();
    const command = [main, "start", `--addresses=${addresses}`, "--development", ...args, path];
    const stdio = ["ignore", "pipe", "pipe"];
    const child = spawn(process.execPath, command, { stdio, env: { ...process.env, ...env } });
    children.add(child);
    server.child = child;
    server.ended = new Promise((resolve) => {
      child.on("close", (code) => {
        children.delete(child);
        resolve(code);
      });
    });
    server.listening = new Promise((resolve) => {
      const hear = (data) => {
        server.log += data;
        const found = /listening on \S+:(\d+)/.exec(server.log);
        if (found === null) return;
        server.port = Number(found[1]);
        resolve();
      };
      child.stdout.on("data", hear);
      child.stderr.on("data", hear);
    });
    return server;
  }

  /** The last line that it wrote. */
  get lastWords() {
    return this.log.trim().split("\n").at(-1);
  }

  async kill() {
    this.child.kill("SIGKILL");
    await this.ended;
  }

  async stop() {
    this.child.kill("SIGTERM");
    return this.ended;
  }

  /** A client, which the caller destroys. */
  connect() {
    return createClient({ cluster_id: 0n, replica_addresses: [this.port] });
  }

  /** Calls `use` with a client; it may fail, for example because the server ended. */
  async call(use) {
    const client = this.connect();
    const gone = this.ended.then(() =>
      Promise.reject(new Error(`server ended: ${this.lastWords}`)),
    );
    gone.catch(() => {});
    try {
      return await Promise.race([use(client), gone]);
    } finally {
      client.destroy();
    }
  }
}

const userData = { user_data_128: 0n, user_data_64: 0n, user_data_32: 0 };

export function account(id) {
  const balance = {
    debits_pending: 0n,
    debits_posted: 0n,
    credits_pending: 0n,
    credits_posted: 0n,
  };
  return { id, ...balance, ...userData, reserved: 0, ledger: 1, code: 1, flags: 0, timestamp: 0n };
}

/** `count` transfers of 1 from account 1 to account 2, with ids from `first` on. */
export function transfers(first, count) {
  return Array.from({ length: count }, (_, index) => ({
    id: BigInt(first + index),
    debit_account_id: 1n,
    credit_account_id: 2n,
    amount: 1n,
    pending_id: 0n,
    ...userData,
    timeout: 0,
    ledger: 1,
    code: 1,
    flags: 0,
    timestamp: 0n,
  }));
}
