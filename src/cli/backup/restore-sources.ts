/** `pacioli restore`: says what the sources hold and which one it takes, and restores from that one. */
import { readCatalog } from "../../backup/catalog.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { type Choice, isFolder, type Reach, withChoice } from "../../tools/restore/choose.ts";
import { checkStarts, restoreFromFile, type Targets } from "../../tools/restore/new-files.ts";
import { riskOfFork } from "../../tools/restore/resize.ts";
import { Refusal } from "../../wal/refusal.ts";
import { CommandError } from "../command-error.ts";
import { momentText } from "./backup-status.ts";
import { restoreBackup } from "./restore-backup.ts";
import { acceptedLossText, printFormat, resize } from "./restore-resize.ts";
import { RestoreRun, type RestoreSettings } from "./restore-run.ts";

export async function restore(settings: RestoreSettings, terminal: Terminal): Promise<void> {
  const { from, paths, backupId, damaged, until } = settings;
  const run = new RestoreRun(settings, terminal);
  const { onProgress, print } = run;
  const onReaches = (reaches: readonly Reach[]): void => {
    if (from.length > 1) for (const reach of reaches) print(reachText(reach));
  };
  try {
    // One backup needs no choice, and damage after --until must not be in the way.
    const needsProof = settings.resize !== null && !settings.acceptsLoss;
    if (from.length === 1 && isFolder(from[0]!) && !needsProof) {
      const catalog = await readCatalog(from[0]!, { id: backupId });
      const targets = run.targets(catalog.identity);
      await restoreBackup(catalog, targets, run);
      if (targets.resizes) {
        run.warn(acceptedLossText);
        printFormat(catalog.identity, targets, run);
      }
    } else {
      const options = { from, backupId, damaged, beside: paths[0]!, onProgress, onReaches };
      await withChoice({ ...options, hasUntil: until !== null }, (choice) =>
        restoreChoice(choice, run),
      );
    }
  } finally {
    run.progress.clear();
  }
}

const damagedText =
  "the new files get the damaged blocks, so a replica stops when it reads one; prefer a backup, and keep all sources.";

async function restoreChoice(choice: Choice, run: RestoreRun): Promise<void> {
  const { source } = choice;
  const { from, until } = run.settings;
  const targets = run.targets(source.identity);
  for (const reason of choice.passedOver) run.print(reason);
  if (from.length > 1) run.print(`the sources are of one history; taking '${source.path}'`);
  for (const line of borrowedText(choice)) run.print(line);
  if (targets.resizes) return resize(choice, targets, run, (next) => create(choice, next, run));
  const fork = riskOfFork(choice.sources, null);
  if (fork !== null) throw new CommandError(`${fork}.`);
  await create(choice, targets, run);
  if (until === null && (from.length > 1 || targets.replicaCount > 1))
    run.print(coverageText(choice));
}

async function create(choice: Choice, targets: Targets, run: RestoreRun): Promise<void> {
  const { source, op, log } = choice;
  if (source.kind === "backup") return restoreBackup(source.plan.catalog, targets, run);
  if (choice.isDamaged) {
    await checkStarts(source, log, targets);
    run.warn(damagedText);
  }
  if (!run.settings.dryRun) await restoreFromFile(source, log, targets);
  run.printRestored(targets, `op ${op}${leftOutText(choice)}`);
}

function leftOutText({ op, opDoubted, opKnown, sources }: Choice): string {
  const ops =
    opDoubted === op + 1
      ? `op ${opDoubted}, so it is`
      : `ops ${op + 1} to ${opDoubted}, so they are`;
  const doubted = opDoubted > op ? `; a later view may have discarded ${ops} left out` : "";
  if (opKnown <= opDoubted) return doubted;
  const lack = sources.length === 1 ? "the copy lacks" : "the files lack";
  const later = opKnown > opDoubted + 1 ? `, so later ops up to ${opKnown} are dropped` : "";
  return `${doubted}; ${lack} op ${opDoubted + 1}${later}`;
}

function borrowedText({ source, log }: Choice): string[] {
  const borrowed = log.filter(({ holder }) => holder !== source);
  return [...new Set(borrowed.map(({ holder }) => holder))].map((file) => {
    const ops = borrowed.filter(({ holder }) => holder === file).map(({ op }) => op);
    const what =
      ops.length === 1 ? `op ${ops[0]}` : `${ops.length} of the ops ${ops[0]} to ${ops.at(-1)}`;
    return `adding ${what} from the journal of '${file.path}'`;
  });
}

function reachText({ source, opOwn: op, isOverruled }: Reach): string {
  const parts = [
    source.kind === "backup"
      ? `a backup, reaches ${momentText(source.plan.last)}`
      : `replica ${source.content.format.replica} in view ${source.logView}, reaches op ${op}`,
  ];
  const lost = source.kind === "file" ? source.lostOpAfter(op) : null;
  if (op < source.op) {
    parts.push(
      `a later view ${isOverruled ? "" : "may have "}discarded its ops up to ${source.op}`,
    );
  } else if (lost !== null) parts.push(`op ${lost} is damaged`);
  else if (op < source.opKnown) parts.push(`a gap cuts off its ops up to ${source.opKnown}`);
  if (source.kind === "file" && source.mayHideOp) parts.push("damage may hide a later op");
  if (source.kind === "file" && source.content.refusal !== Refusal.none)
    parts.push("it was refused, so another file of its replica may have later ops");
  return `'${source.path}': ${parts.join("; ")}`;
}

function coverageText({ op, opKnown, voters, votersNeeded, isDamaged }: Choice): string {
  if (opKnown > op)
    return `ops ${op + 1} to ${opKnown} are missing, and may have been acknowledged`;
  if (isDamaged) return "acknowledged records may be lost with the damaged blocks";
  if (voters >= votersNeeded)
    return "every op that was acknowledged before these data files stopped is included";
  return (
    `acknowledged ops may be missing: ruling that out takes the intact logs of ${votersNeeded} of the ` +
    `replicas, and the sources have ${voters}`
  );
}
