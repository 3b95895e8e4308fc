/** `pacioli restore --replica-count`: refuses a resize that could lose acknowledged ops, and retires the old files. */
import type { Choice } from "../../restore/choose.ts";
import type { Targets } from "../../restore/new-files.ts";
import { filesAmong, retireSource, riskOfFork, riskOfLoss } from "../../restore/resize.ts";
import { CommandError } from "../command-error.ts";
import type { RestoreRun } from "./restore-run.ts";

/** @param create - Makes the new files. @throws {CommandError} */
export async function resize(
  { sources, source, op }: Choice,
  targets: Targets,
  { settings, print, warn }: RestoreRun,
  create: (targets: Targets) => Promise<void>,
): Promise<void> {
  const { acceptsLoss, dryRun } = settings;
  const files = filesAmong(sources);
  const writable = files.filter(({ file }) => file.writableFd !== null);
  const readOnly = files.find((file) => !writable.includes(file));
  const risk =
    riskOfFork(sources, targets) ??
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

export const acceptedLossText =
  "acknowledged ops may be missing, and the old cluster may still be able to serve; stop it, and run " +
  "'pacioli retire' on its files.";
