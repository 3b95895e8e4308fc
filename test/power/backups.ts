/**
 * A server on one disk and its backup on another lose power together.
 *
 * A backup that has succeeded promises all that was acknowledged before it began, and no later cut may take that away.
 * An interrupted one leaves no damaged file, and can be continued.
 */
import { existsSync, rmSync } from "node:fs";
import { basename } from "node:path";
import { type Expected, Loss } from "./expected.ts";
import type { Ledger, Load } from "./ledger.ts";
import type { Process } from "./process.ts";
import type { Trial } from "./trial.ts";

const [ledgerDisk, backupDisk] = [0, 1];
const load: Load = { sizes: [1, 300], pauseMsMax: 150 };
const whole = Number.POSITIVE_INFINITY;
/** So that it also writes bases and removes files before the cut. */
const following = ["--follow", "--interval=100ms", "--base-every=1s", "--keep=1s"];

/** From `backup --json` and `backup verify --json`. */
interface Status {
  readonly latest: { readonly op: number } | null;
  readonly problems: readonly unknown[];
  readonly losses: readonly unknown[];
}

export async function cutBackups(trial: Trial): Promise<void> {
  const { random } = trial;
  const ledger = trial.served(1);
  const backup = new Backup(trial, ledger);
  await ledger.format(0).succeed();
  if (!trial.isControl) for (const most of [20, 40, 80]) await backup.run(random.range(1, most));
  await backup.run(whole);
  for (let round = 0; round < 2; round += 1) {
    await backup.run(random.range(1, 60));
    await backup.run(random.range(1, 200), following);
  }
  await backup.restore(random.range(1, 300));
  await backup.run(whole);
  await backup.restore(whole);
  await ledger.audit();
}

class Backup {
  private readonly folder: string;
  /** The options that a restore needs while the newest log lacks its base. */
  private until: readonly string[] = [];
  private promise: { readonly op: number; readonly expected: () => Expected } | null = null;

  constructor(
    private readonly trial: Trial,
    private readonly ledger: Ledger,
  ) {
    this.folder = trial.machine.pathOn(backupDisk, "backup");
  }

  /**
   * Cuts the power after at least so many requests, or as soon as the backup has succeeded. The cut counts as one
   * during a backup only if a request waits for the backup's own disk, while it has a draft or a folder open.
   */
  async run(stepsMin: number, options: readonly string[] = ["--json"]): Promise<void> {
    const { trial, ledger, folder } = this;
    const { machine } = trial;
    await trial.openAndLoad(ledger, load);
    if (trial.isControl) await machine.ignoreFlushes([backupDisk]);
    await machine.hold([backupDisk]);
    const expected = ledger.expected.ofBackup();
    const command = machine.pacioli("backup", ledger.addressOption, ...options, folder);
    if (options !== following) command.codes = [0];
    for (let steps = 1; await machine.step(command.ended); steps += 1) {
      if (steps >= stepsMin && this.isWrittenBy(command)) break;
    }
    await trial.cut(() => (command.result === 0 ? "other" : "backup"));
    if (command.result === 0) {
      this.promise = { op: (await command.report<Status>()).latest!.op, expected };
    }
    await this.verify(command.result === 0);
  }

  /** Cuts the power after so many requests, or as soon as the restore has succeeded. Its file is whole or absent. */
  async restore(stepsMax: number): Promise<void> {
    const { trial, folder } = this;
    const file = trial.machine.pathOn(ledgerDisk, "restored.pacioli");
    const options = [`--from=${folder}`, ...this.until];
    const restore = (): Process => trial.machine.pacioli("restore", ...options, file);
    const { succeeded } = await trial.interrupt("restore", restore, stepsMax);
    if (!existsSync(file)) {
      if (succeeded) throw new Loss("restore succeeded, and its file is gone");
      await restore().succeed();
    }
    await trial.embedded(file, this.promise!.expected()).audit();
    rmSync(file);
    await trial.machine.sync(ledgerDisk);
  }

  /** Only drafts and folders have names without an extension, apart from the lock. */
  private isWrittenBy(command: Process): boolean {
    return command.openPaths.some(
      (path) => path.startsWith(this.folder) && !/^writer|\./.test(basename(path)),
    );
  }

  /** @param isComplete - Otherwise the newest log may still lack its base, which `verify` reports with exit code 1. */
  private async verify(isComplete: boolean): Promise<void> {
    const { folder, promise } = this;
    const { machine } = this.trial;
    if (promise === null) return;
    if (!existsSync(folder)) throw new Loss("a backup succeeded, and its folder is gone");
    const scratch = `--scratch=${machine.folder}`;
    const verify = machine.pacioli("backup", "verify", "--json", scratch, folder);
    const { latest, problems, losses } = await verify.report<Status>();
    if (latest === null || latest.op < promise.op)
      throw new Loss(`a backup succeeded up to op ${promise.op}, and now ends at ${latest?.op}`);
    if (problems.length + losses.length > 0 || (isComplete && verify.result !== 0))
      throw verify.failure();
    this.until = verify.result === 0 ? [] : [`--until=${latest.op}`, "--later-transfers=none"];
  }
}
