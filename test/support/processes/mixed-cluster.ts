/** Three replicas and perhaps a standby, each of which runs either a release or this build. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import type { Release } from "../../releases/released.ts";
import { freePorts } from "./cluster.ts";
import { copyTemplate } from "./data-file-template.ts";
import { checkpointOf } from "./file-damage.ts";
import { mainScript, ServerProcess, temporaryFolder } from "./server.ts";

export const replicaCount = 3;

/** What a member runs: the release, this build, or this build with `--level-max=1`. */
export type Program = "old" | "new" | "held";

export class MixedCluster {
  readonly programs: Program[];
  private readonly servers: (ServerProcess | null)[];
  /** The end of what earlier processes of each member have logged. */
  private readonly formerLogs: string[];
  /** The id of each checkpoint that a member has had, by op. */
  private readonly checkpoints = new Map<number, { id: string; members: Set<number> }>();

  private constructor(
    private readonly oldMain: string,
    readonly files: readonly string[],
    /** Of all members. */
    readonly ports: readonly number[],
  ) {
    this.programs = files.map(() => "old");
    this.servers = files.map(() => null);
    this.formerLogs = files.map(() => "");
  }

  /** Lets the release format the files; starts nothing. */
  static async format(release: Release, oldMain: string, standbys: number): Promise<MixedCluster> {
    const folder = temporaryFolder();
    const ports = await freePorts(replicaCount + standbys);
    const files = ports.map((_, member) => {
      const path = join(folder, `${member}.pacioli`);
      const role = `--${member < replicaCount ? "replica" : "standby"}=${member}`;
      const args = ["format", "--cluster=0", `--replica-count=${replicaCount}`, role];
      copyTemplate(path, mainScript, `${release} ${args}`, (draft) => {
        execFileSync(process.execPath, [oldMain, ...args, "--development", draft]);
      });
      return path;
    });
    return new MixedCluster(oldMain, files, ports);
  }

  get replicaPorts(): readonly number[] {
    return this.ports.slice(0, replicaCount);
  }

  spawn(member: number, program: Program): ServerProcess {
    const standbys = this.ports.slice(replicaCount);
    return ServerProcess.spawn(this.files[member]!, {
      main: program === "old" ? this.oldMain : mainScript,
      addresses: this.replicaPorts.join(),
      args: [
        ...(standbys.length > 0 ? [`--standbys=${standbys}`] : []),
        ...(program === "held" ? ["--level-max=1"] : []),
      ],
    });
  }

  async start(member: number, program: Program): Promise<void> {
    const server = this.spawn(member, program);
    this.servers[member] = server;
    this.programs[member] = program;
    await server.untilListening();
  }

  async end(member: number, how: "kill" | "stop"): Promise<void> {
    const server = this.servers[member]!;
    await server[how]();
    this.servers[member] = null;
    const log = `${this.formerLogs[member]}${server.log}--- ${how} (${this.programs[member]})\n`;
    this.formerLogs[member] = log.slice(-8192);
  }

  /** Whether the member has logged the line that an operator waits for, and has begun no state sync since. */
  saysUpToDate(member: number): boolean {
    const { log } = this.servers[member]!;
    return (
      log.lastIndexOf("up to date with the cluster") > log.lastIndexOf("moving to the cluster")
    );
  }

  /** Reads each member's checkpoint. @throws when two members have had different ones at the same op. */
  compareCheckpoints(): void {
    for (const [member, file] of this.files.entries()) {
      const { op, id } = checkpointOf(file);
      const known = this.checkpoints.get(op) ?? { id, members: new Set() };
      if (known.id !== id) {
        throw new Error(`members ${[...known.members]} and ${member} differ at checkpoint ${op}`);
      }
      known.members.add(member);
      this.checkpoints.set(op, known);
    }
  }

  /** Checkpoints that were seen on several members. */
  get checkpointsCompared(): number {
    return [...this.checkpoints.values()].filter(({ members }) => members.size > 1).length;
  }

  get logs(): string {
    return this.servers
      .map((server, member) => {
        return `member ${member}:\n${this.formerLogs[member]}${server?.log ?? "not running"}`;
      })
      .join("\n");
  }
}
