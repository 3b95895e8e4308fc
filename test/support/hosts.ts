/**
 * Test hosts: network namespaces on a bridge, each with its own addresses, /etc/hosts and /etc/resolv.conf. Unlike on
 * loopback, an address can change here, and a peer can die without a word. A test says `needs("testHosts")`.
 *
 *     const network = await TestNetwork.open();
 *     network.setNames({ ledger: "10.0.0.1" });
 *     const host = await network.host("ledger", "10.0.0.1");
 *     await host.pacioli("start", "--addresses=ledger", "--insecure", file).untilLog(/listening on/);
 *     await host.vanish();
 *
 * Invariants:
 * - The bridge is in a namespace too, and none has a device of the machine. No packet can leave, and the test's own
 *   process is not on this network: whatever uses a host's address must itself run on a host.
 * - The namespaces have no names, so they end with their processes. `cleanUp` ends those, and so does the kernel when
 *   this process ends in any way.
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { projectRoot } from "../../src/service/project-root.ts";
import { endOf, hasEnded } from "./children.ts";
import { killAtCleanUp, mainScript, temporaryFolder } from "./processes/server.ts";

/** In 10.0.0.0/24 or fd00::/64. */
type Addresses = string | readonly string[];

export interface HostOptions {
  /** Without any, the host has all names in its /etc/hosts. */
  readonly nameServers?: readonly string[];
  /** The first lines of its /etc/hosts after localhost, such as Debian's "127.0.1.1 NAME". */
  readonly etcHosts?: string;
}

const hangLimitMs = 300_000;
const endsWithUs = ["setpriv", "--pdeathsig=KILL"];
const shell = (script: string): string[] => ["sh", "-ec", `PATH=$PATH:/usr/sbin:/sbin; ${script}`];

export class HostProcess {
  /** Both stdout and stderr. */
  log = "";
  readonly child: ChildProcess;
  /** Resolves with the exit code or the signal. */
  readonly ended: Promise<number | string>;

  constructor([program, ...args]: readonly string[]) {
    this.child = spawn(program!, args);
    killAtCleanUp(this.child);
    const hear = (text: unknown): void => {
      this.log += text;
    };
    for (const stream of [this.child.stdout!, this.child.stderr!]) stream.on("data", hear);
    this.child.on("error", hear);
    this.ended = new Promise((resolve) => {
      this.child.on("close", (code, signal) => resolve(code ?? signal!));
    });
  }

  /** Throws if the process ends first, or hangs. @param from - An earlier length of `log`. */
  async untilLog(pattern: RegExp, from = 0): Promise<RegExpExecArray> {
    for (const endMs = performance.now() + hangLimitMs; ; await sleep(20)) {
      const match = pattern.exec(this.log.slice(from));
      if (match !== null) return match;
      if (hasEnded(this.child) || performance.now() > endMs)
        throw new Error(`a process on a test host never said ${pattern}, but:\n${this.log}`);
    }
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.ended;
  }
}

/** Returns the process that keeps new namespaces alive. */
async function hold(setup: string): Promise<HostProcess> {
  const unshare = ["unshare", "--net", "--mount", "--uts"];
  const holder = new HostProcess([
    ...endsWithUs,
    ...unshare,
    ...shell(`${setup}; echo made; read _`),
  ]);
  await holder.untilLog(/^made$/m);
  return holder;
}

class Namespace {
  constructor(
    protected readonly holder: HostProcess,
    private readonly folder: string,
  ) {}

  /** Turns a command into one that runs here. The caller starts and ends that process. */
  command(command: readonly string[]): string[] {
    const { child } = this.holder;
    // Another process may have that id by now.
    if (endOf(child) !== null) throw new Error("this test host has vanished");
    const enter = ["nsenter", `--target=${child.pid}`, "--net", "--mount", "--uts"];
    return [...endsWithUs, ...enter, "env", `--chdir=${this.folder}`, ...command];
  }

  /** Returns the script's output, and throws if it fails. */
  sh(script: string): string {
    const [program, ...args] = this.command(shell(script));
    return execFileSync(program!, args, { encoding: "utf8", stdio: "pipe", timeout: hangLimitMs });
  }
}

export class TestNetwork {
  /** Those that are plugged in. */
  readonly hosts = new Set<Host>();
  private readonly names: Record<string, readonly string[]> = {};
  private readonly hostsFiles = new Map<string, HostOptions>();
  private firewallEpoch = 0;

  private constructor(
    /** The working directory on every host. The hosts share the machine's files. */
    readonly folder: string,
    readonly bridge: Namespace,
  ) {}

  static async open(): Promise<TestNetwork> {
    const setup = "nft list ruleset; ip link add br0 up type bridge mcast_snooping 0";
    const holder = await hold(setup).catch(({ message }) => {
      throw new Error(
        `test hosts need root and 'node scripts/download.mjs test-hosts': ${message}`,
      );
    });
    const folder = temporaryFolder();
    return new TestNetwork(folder, new Namespace(holder, folder));
  }

  /** Changes what these names mean, at once and on every host. An empty list removes a name. */
  setNames(changes: Readonly<Record<string, Addresses>>): void {
    for (const [name, addresses] of Object.entries(changes)) this.names[name] = [addresses].flat();
    renameSync(this.file("names.new", JSON.stringify(this.names)), join(this.folder, "names.json"));
    const all = Object.entries(this.names).flatMap(([name, addresses]) =>
      addresses.map((address) => `${address} ${name}\n`),
    );
    for (const [file, { etcHosts = "", nameServers }] of this.hostsFiles)
      this.file(file, `127.0.0.1 localhost\n${etcHosts}\n${nameServers ? "" : all.join("")}`);
  }

  /** @param name - What the host calls itself. Only `setNames` gives it a meaning. */
  async host(name: string, given: Addresses, options: HostOptions = {}): Promise<Host> {
    const [port, addresses] = [`port${this.hostsFiles.size}`, [given].flat()];
    this.hostsFiles.set(`${port}.hosts`, options);
    this.setNames({});
    const servers = options.nameServers?.map((address) => `nameserver ${address}\n`).join("");
    this.file(`${port}.resolv.conf`, servers ?? "");
    this.file(`${port}.nsswitch.conf`, `passwd: files\nhosts: files ${servers ? "dns" : ""}\n`);
    const mounts = ["hosts", "resolv.conf", "nsswitch.conf"].map(
      (file) => `mount -n --bind '${join(this.folder, port)}.${file}' /etc/${file}`,
    );
    // The machine's cache of names would look them up outside.
    mounts.push("if [ -d /run/nscd ]; then mount -n -t tmpfs none /run/nscd; fi");
    const holder = await hold(`${mounts.join("; ")}; hostname ${name}; ip link set lo up`);
    // An address keeps its hardware address on another host, so that no ARP cache is ever stale.
    const digest = createHash("sha256").update(`${addresses[0]}`).digest("hex");
    const hardware = `02${digest.slice(0, 10).replace(/../g, ":$&")}`;
    const peer = `name eth0 address ${hardware} netns ${holder.child.pid}`;
    this.bridge.sh(`ip link add ${port} up master br0 type veth peer ${peer}`);
    const host = new Host(this, holder, port, name, addresses);
    const add = (address: string): string =>
      `ip address add ${address}/${isIPv6(address) ? "64 nodad" : "24"} dev eth0`;
    host.sh([...addresses.map(add), "ip link set eth0 up"].join("; "));
    this.hosts.add(host);
    return host;
  }

  /** A host that answers DNS questions about the names. To stop it, use `drop("udp dport 53")` or `vanish`. */
  async nameServer(address: string): Promise<Host> {
    const host = await this.host("name-server", address);
    const script = join(projectRoot, "test", "support", "name-server.mjs");
    await host.start(process.execPath, script, address, "names.json").untilLog(/listening/);
    return host;
  }

  /** The firewalls of these hosts lose their state: the present TCP connections are silent for good, and new ones work. */
  forgetConnections(...hosts: Host[]): void {
    // A connection is marked with the epoch of its handshake. Both ends drop the older ones.
    this.firewallEpoch += 1;
    const epoch = this.firewallEpoch;
    for (const each of this.hosts) {
      const rules = (hosts.includes(each) ? [""] : packetsFrom(...hosts)).flatMap((match) =>
        ["state invalid", `mark < ${epoch}`].map((old) => `${match} meta l4proto tcp ct ${old}`),
      );
      const mark = `insert rule inet test forgotten tcp flags & syn == syn ct mark set ${epoch} accept`;
      each.sh(`nft '${chain("forgotten")}; ${mark}; ${drops("forgotten", rules)}'`);
    }
  }

  private file(name: string, text: string): string {
    writeFileSync(join(this.folder, name), text);
    return join(this.folder, name);
  }
}

/** Packets are dropped where they arrive, because a sender's own filter would report an error to it. */
const chain = (name: string): string =>
  `add table inet test; add chain inet test ${name} { type filter hook prerouting priority 0; }`;
const drops = (name: string, matches: readonly string[]): string =>
  matches.map((match) => `add rule inet test ${name} iifname eth0 ${match} drop`).join("; ");

/** Matches for `Host.drop`. */
export function packetsFrom(...hosts: readonly Host[]): string[] {
  return hosts.flatMap(({ addresses }) =>
    addresses.map((address) => `${isIPv6(address) ? "ip6" : "ip"} saddr ${address}`),
  );
}

export class Host extends Namespace {
  private readonly processes: HostProcess[] = [];

  constructor(
    private readonly network: TestNetwork,
    holder: HostProcess,
    /** Its cable's end at the bridge. */
    private readonly port: string,
    readonly name: string,
    readonly addresses: readonly string[],
  ) {
    super(holder, network.folder);
  }

  start(...command: string[]): HostProcess {
    this.processes.push(new HostProcess(this.command(command)));
    return this.processes.at(-1)!;
  }

  pacioli(...args: string[]): HostProcess {
    return this.start(process.execPath, mainScript, ...args);
  }

  /** Runs the text of an ES module in the project's folder, so it can import "pacioli/client" and our dependencies. */
  node(source: string): HostProcess {
    const node = [process.execPath, "--input-type=module", "--eval", source];
    return this.start("env", `--chdir=${projectRoot}`, ...node);
  }

  /** From now on, silently drops the arriving packets that match one of these nftables expressions. `drop()` heals. */
  drop(...matches: string[]): void {
    this.sh(`nft '${chain("cut")}; flush chain inet test cut; ${drops("cut", matches)}'`);
  }

  /** Slows its cable in both directions, with a queue of 100 ms. */
  limitRate(megabitsPerSecond: number): void {
    const queue = `root tbf rate ${megabitsPerSecond}mbit burst 32k latency 100ms`;
    this.sh(`tc qdisc replace dev eth0 ${queue}`);
    this.network.bridge.sh(`tc qdisc replace dev ${this.port} ${queue}`);
  }

  /** A power cut: no packet says that its connections have ended. Its addresses are then free for a new host. */
  async vanish(): Promise<void> {
    this.network.hosts.delete(this);
    this.network.bridge.sh(`ip link delete ${this.port}`);
    await Promise.all([...this.processes, this.holder].map((each) => each.kill()));
  }
}
