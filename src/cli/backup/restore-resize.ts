/** `pacioli restore --replica-count`: refuses a resize that could lose acknowledged ops, and retires the old files. */
import type { Identity } from "../../backup/identity.ts";
import { type Choice, filesAmong } from "../../tools/restore/choose.ts";
import type { Targets } from "../../tools/restore/new-files.ts";
import { retireSource, riskOfFork, riskOfLoss } from "../../tools/restore/resize.ts";
import { developmentPreset } from "../../wal/data-file.ts";
import { CommandError } from "../command-error.ts";
import type { RestoreRun } from "./restore-run.ts";

/** @param create - Makes the new files. @throws {CommandError} */
export async function resize(
  { sources, source, op }: Choice,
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
  if (risk && !acceptsLoss) {
    throw new CommandError(
      `a resize could lose acknowledged ops: ${risk} (after a disaster, --accept-loss goes ahead).`,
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
  else print("every op that was acknowledged before these data files stopped is included");
  if (fork !== null) warn(acceptedForkText);
  printSmallFormat(source.identity, targets, run);
  if (dryRun) {
    for (const { path } of writable) print(`would retire '${path}'`);
    return;
  }
  print(
    "run 'pacioli retire' on every other file of the old ledger, above all the originals of copies",
  );
  print(
    `give replicas and clients the new address list; the cluster id stays ${source.identity.cluster}`,
  );
}

/** The owner of an embedded ledger never chose this format, and must name it to replace a file. */
export function printSmallFormat(
  { slotCount, clientsMax }: Identity,
  { replicaCount }: Targets,
  { print }: RestoreRun,
): void {
  if (replicaCount === 1 || slotCount !== developmentPreset.slotCount) return;
  print(
    `the files keep the small format, for light loads: ${slotCount} journal slots and ${clientsMax} sessions; ` +
      "give --development to 'recover' and 'format --standby'",
  );
}

const acceptedForkText =
  "an earlier resize made another cluster of this ledger, whose ops are missing here; stop that one too, and " +
  "retire its files.";

export const acceptedLossText =
  "acknowledged ops may be missing, and the old cluster may still be able to serve; stop it, and run " +
  "'pacioli retire' on its files.";
