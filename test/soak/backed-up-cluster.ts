/** A cluster with a following backup, from which alone it starts again at its end. */
import { renameSync } from "node:fs";
import { join } from "node:path";
import type { Program } from "./program.ts";
import { WatchedCluster } from "./watched-cluster.ts";

export abstract class BackedUpCluster extends WatchedCluster {
  readonly replicas: Program[] = [];
  readonly services = new Map<string, Program>();

  /** Runs `pacioli`. @param name - Of its log. */
  protected abstract run(name: string, args: readonly string[]): Program;

  abstract start(replica: number): void;

  protected get backupFolder(): string {
    return join(this.folder, "backup");
  }

  /** Ends every process, once the backup has all that is committed now. */
  async stop(): Promise<void> {
    await this.untilReady();
    await this.watch.until(`the backup to reach op ${this.commit}`, async () => {
      const status = this.run("backup-status", ["backup", "status", "--json", this.backupFolder]);
      if ((await status.untilEnded()) !== 0) return false;
      return Number(JSON.parse(status.stdout).latest?.op) >= this.commit;
    });
    // A disaster would give the backup no time for a clean stop either.
    await Promise.all([...this.services.values()].map((service) => service.kill()));
    await Promise.all(this.replicas.map((replica) => replica.stop()));
  }

  /** Verifies the backup, and starts the stopped cluster from it alone. */
  async restore(): Promise<void> {
    const files = this.indexes.map((replica) => this.fileOf(replica));
    for (const file of files) renameSync(file, `${file}.before-restore`);
    await this.run("backup-verify", [
      "backup",
      "verify",
      `--scratch=${this.folder}`,
      this.backupFolder,
    ]).succeed();
    await this.run("restore", ["restore", `--from=${this.backupFolder}`, ...files]).succeed();
    for (const replica of this.indexes) this.start(replica);
  }
}
