/** `pacioli resize`: refuses a resize that could lose acknowledged ops, and retires the old files. */
import type { Identity } from "../../backup/identity.ts";
import { type Choice, filesAmong } from "../../tools/restore/choose.ts";
import type { Targets } from "../../tools/restore/new-files.ts";
import { retireSource, riskOfFork, riskOfLoss } from "../../tools/restore/resize.ts";
import { CommandError } from "../command-error.ts";
import { formatLines } from "./resize-format.ts";
import type { RestoreRun } from "./restore-run.ts";

/** @param create - Makes the new files. @throws {CommandError} */
export async function resize(
  { sources, source, op, isDamaged }: Choice,
  targets: Targets,
  run: RestoreRun,
  create: (targets: Targets) => Promise<void>,
): Promise<void> {
  const { settings, print, warn } = run;
  const { acceptsLoss, dryRun } = settings;
  const files = filesAmong(sources);
  const writable = files.filter(({ file }) => file.writableFd !== null);
  const readOnly = files.find((file) => !writable.includes(file));
  const fork = riskOfFork(sources, targets);
  const risk =
    fork ??
    riskOfLoss(sources, op) ??
    (readOnly && `'${readOnly.path}' is read-only and cannot be retired; make it writable`);
  const damage =
    isDamaged &&
    `the new files would get the damaged blocks of '${source.path}'; add an intact source that reaches as far`;
  // --accept-loss accepts both, so the refusal names both.
  const risks = [risk, damage].filter(Boolean).join("; also, ");
  if (risks && !acceptsLoss) {
    throw new CommandError(
      `a resize could lose acknowledged ops: ${risks} (after a disaster, --accept-loss goes ahead).`,
    );
  }
  const beforeNaming = async (): Promise<void> => {
    for (const file of writable) {
      await retireSource(file, targets);
      print(`retired '${file.path}'`);
    }
  };
  await create({ ...targets, beforeNaming });
  if (risk) warn(acceptedLossText);
  if (damage) warn(acceptedDamageText);
  if (!risks) print("every op that was acknowledged before these data files stopped is included");
  if (fork !== null) warn(acceptedForkText);
  printFormat(source.identity, targets, run);
  if (dryRun) {
    for (const { path } of writable) print(`would retire '${path}'`);
    return;
  }
  print(
    "run 'pacioli retire' on every other file of the old ledger, above all the originals of copies",
  );
  const cluster = `${settings.resize?.cluster ?? source.identity.cluster}`;
  const verb = cluster === source.identity.cluster ? "stays" : "is now";
  print(`give replicas and clients the new address list; the cluster id ${verb} ${cluster}`);
  print("start the backup in a new folder; feeds stop once, and say how to resume");
}

export function printFormat(old: Identity, { replicaCount }: Targets, run: RestoreRun): void {
  for (const line of formatLines(run.settings.resize ?? {}, old, replicaCount)) run.print(line);
}

const acceptedDamageText =
  "acknowledged records may be lost with the damaged blocks; to go back to the old files, remove the new ones before " +
  "they serve, and run 'pacioli retire --undo' on the old ones.";

const acceptedForkText =
  "an earlier resize made another cluster of this ledger, whose ops are missing here; stop that one too, and " +
  "retire its files.";

export const acceptedLossText =
  "acknowledged ops may be missing, and the old cluster may still be able to serve; stop it, and run " +
  "'pacioli retire' on its files.";
