/**
 * The hosts of the large soak: a network namespace for each replica, and one for the soak and its clients. router.cc
 * connects them.
 *
 * Invariants:
 * - No namespace has a device of the machine, so no packet can leave, and the machine's network is never changed.
 * - The namespaces have no names. They end with their processes, however the soak ends.
 */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../../src/service/project-root.ts";
import { Program } from "../program.ts";
import { endSignals, type Run } from "../run.ts";

export const replicas = [0, 1, 2];
export const clientHost = replicas.length;
export const hosts = [...replicas, clientHost];

/** In the range that RFC 5737 reserves for examples. */
export const addressOf = (host: number): string => `192.0.2.${host + 1}`;

const marker = "PACIOLI_SOAK_ISOLATED";
export const isIsolated = process.env[marker] === `${process.ppid}`;

/** Runs this program again in a new network namespace. Resolves with its exit code. */
export async function runIsolated(script: string): Promise<number> {
  const unshare = process.getuid?.() === 0 ? ["--net"] : ["--net", "--map-root-user"];
  try {
    const probe = "ip link set lo up && nsenter --version && : </dev/net/tun";
    execFileSync("unshare", [...unshare, "sh", "-c", probe], { stdio: "ignore" });
  } catch {
    throw new Error("--large needs Linux with iproute2, /dev/net/tun, and root or user namespaces");
  }
  const child = spawn("unshare", [...unshare, process.execPath, script, ...process.argv.slice(2)], {
    env: { ...process.env, [marker]: `${process.pid}` },
    // The child ends when this channel closes (test/support/processes/server.ts).
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  for (const signal of endSignals) process.on(signal, () => child.kill(signal));
  const [code, signal] = await once(child, "exit");
  if (signal !== null) console.error(`soak: failed: the soak itself ended with ${signal}.`);
  return code ?? 1;
}

export class Network {
  /** Between any two replicas. Clients are next to every replica. */
  private roundTripMs = 0;

  private constructor(
    private readonly router: Program,
    private readonly namespaces: readonly string[],
  ) {}

  static async make({ folder, watch }: Run): Promise<Network> {
    const source = join(projectRoot, "test", "soak", "large", "router.cc");
    const binary = join(folder, "router");
    execFileSync(process.env["CXX"] ?? "c++", ["-std=c++17", "-O2", "-o", binary, source]);
    const router = new Program(watch, `${binary}.log`, [binary, `${hosts.length}`]);
    await watch.until("the router", () => router.serves);
    const network = new Network(router, router.stdout.split("\n"));
    for (const host of hosts) {
      const [program, ...args] = network.on(host, ["ip", "-batch", "-"]);
      const input = `address add ${addressOf(host)}/24 dev wire\nlink set wire up\nlink set lo up\n`;
      execFileSync(program!, args, { input });
    }
    return network;
  }

  /** It decides what a lost packet costs. */
  get congestionControl(): string {
    return readFileSync("/proc/sys/net/ipv4/tcp_congestion_control", "utf8").trim();
  }

  on(host: number, command: readonly string[]): string[] {
    return ["nsenter", `--net=${this.namespaces[host]}`, ...command];
  }

  /** Drops this share of the packets in one direction, without telling anybody. */
  lose(from: number, to: number, share: number): void {
    this.set(from, to, share, false);
  }

  private set(from: number, to: number, loss: number, onlyNew: boolean): void {
    const delayMs = from === clientHost || to === clientHost ? 0 : this.roundTripMs / 2;
    this.router.tell(`${from} ${to} ${Math.round(1000 * delayMs)} ${loss} ${Number(onlyNew)}`);
  }

  cut(host: number, others: readonly number[]): void {
    for (const other of others) {
      this.lose(host, other, 1);
      this.lose(other, host, 1);
    }
  }

  /** The present connections lose every packet, while new ones work: a firewall has lost its state. */
  abandon(host: number, others: readonly number[]): void {
    for (const other of others) {
      this.set(host, other, 0, true);
      this.set(other, host, 0, true);
    }
  }

  heal(roundTripMs = this.roundTripMs): void {
    this.roundTripMs = roundTripMs;
    for (const from of hosts) for (const to of hosts) this.lose(from, to, 0);
  }
}
