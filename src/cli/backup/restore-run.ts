/** One run of `pacioli restore`: its settings, and what it prints whatever the source is. */

import type { Identity } from "../../backup/identity.ts";
import type { OnProgress, Until } from "../../backup/plan.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { memberText } from "../../formats/terminal/values.ts";
import { visible } from "../../formats/terminal/visible.ts";
import type { Targets } from "../../tools/restore/new-files.ts";
import type { IdSet } from "../../tools/restore/undo/id-set.ts";
import { CommandError } from "../command-error.ts";
import { replicaIndex } from "../new-data-file.ts";
import { Progress } from "../progress.ts";
import { type FormatChange, newFormat } from "./resize-format.ts";

export interface Without {
  readonly ids: IdSet;
  /** The code of the list of changes that the operator has read, or "all". */
  readonly accept: string | undefined;
}

export interface RestoreSettings {
  readonly from: readonly string[];
  readonly backupId: string | undefined;
  readonly paths: readonly string[];
  /** Only with a single path. */
  readonly replica: number | undefined;
  /** Null for a plain restore. */
  readonly resize: (FormatChange & { readonly replicaCount: number | undefined }) | null;
  readonly acceptsLoss: boolean;
  readonly until: Until | null;
  /** The file for the transfers after that; null: none. */
  readonly later: string | null;
  readonly damaged: boolean;
  readonly without: Without | null;
  readonly dryRun: boolean;
}

export class RestoreRun {
  readonly progress: Progress;
  readonly onProgress: OnProgress;

  constructor(
    readonly settings: RestoreSettings,
    readonly terminal: Terminal,
  ) {
    this.progress = new Progress(terminal);
    this.onProgress = this.progress.step;
  }

  readonly print = (line: string): void => {
    this.progress.clear();
    this.terminal.out(`${visible(line)}\n`);
  };

  readonly warn = (line: string): void => {
    this.progress.clear();
    this.terminal.error(`warning: ${visible(line)}\n`);
  };

  /** @throws {CommandError} unless the paths suit the new cluster. */
  targets(source: Identity): Targets {
    const { paths, replica, resize } = this.settings;
    const replicaCount = resize?.replicaCount ?? source.replicaCount;
    if (replica === undefined && paths.length !== replicaCount) {
      const names = Array.from({ length: replicaCount }, (_, index) => `${index}.pacioli`);
      const problem =
        paths.length === 1
          ? `which of the ${replicaCount} replicas is this file for?`
          : `${paths.length} files do not suit a cluster of ${replicaCount}.`;
      const orResize =
        resize?.replicaCount !== undefined || paths.length === 1
          ? ""
          : " To resize it, give --replica-count.";
      throw new CommandError(
        `${problem} Name one file for each replica, such as ${names.join(" ")}.${orResize}`,
      );
    }
    const format = newFormat(resize ?? {}, source, replicaCount);
    if (format !== undefined && paths.length !== replicaCount) {
      throw new CommandError(
        "an embedded ledger gets another journal in a cluster, which needs all new files in one run; leave out --replica.",
      );
    }
    const { onProgress, warn } = this;
    return {
      paths,
      replica: replicaIndex(replica ?? 0, replicaCount),
      replicaCount,
      resizes: resize !== null,
      format,
      onProgress,
      warn,
    };
  }

  printRestored({ paths, replica, replicaCount }: Targets, end: string): void {
    const verb = this.settings.dryRun ? "would restore" : "restored";
    for (const [index, path] of paths.entries()) {
      this.print(
        `${verb} '${path}': ${memberText(replica + index, replicaCount)}, with the log up to ${end}`,
      );
    }
    if (paths.length === replicaCount) return;
    this.print(
      `safer: name all ${replicaCount} files in one run, so that no file of another attempt can join them`,
    );
  }
}
