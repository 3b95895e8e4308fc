/** `pacioli backup`. It claims a restorable range, which must cover every call since its first run. */
import type { Life } from "../life.ts";
import { type Kind, work } from "../workload.ts";
import type { Step } from "./step.ts";

type Backup = NonNullable<Life["backup"]>;

export async function backUp(life: Life): Promise<Backup> {
  const backup = life.backup ?? { folder: life.newPath("backup"), marks: [] };
  const { op } = life.cluster;
  const args = ["backup", ...life.cluster.options, backup.folder];
  if (life.random.chance(0.15)) {
    const { status, interrupted } = await life.attempt(args, { bySignal: true });
    life.reach("a backup is interrupted", interrupted && status !== 0);
  }
  const { stdout } = await life.command(args);
  const reached = Number(/^restorable .* to .*op (\d+)/m.exec(stdout)?.[1]);
  life.check(
    reached >= op && !stdout.includes("GAP"),
    "a backup reaches the last call",
    `op ${op}`,
  );
  life.backup = backup;
  life.mark();
  return backup;
}

/** Brings the backup up to date, with some calls in it that can be taken back. */
export async function backUpCalls(life: Life, favoured: readonly Kind[] = []): Promise<Backup> {
  if (life.backup === null) await backUp(life);
  await work(life, life.random.range(10, 20), favoured);
  return backUp(life);
}

/** A restart empties the replica's spool, so the backup comes first. */
export async function restart(life: Life, whileStopped = (): void => {}): Promise<void> {
  if (life.backup !== null) await backUp(life);
  await life.cluster.stop();
  whileStopped();
  await life.cluster.start(life.level);
}

export const backupStep: Step = {
  name: "backup",
  weight: 4,
  run: async (life) => void (await backUp(life)),
};
