/** `pacioli recover --from`. The standby's file has the cluster's options; those that are given too must match. */

import { readU64 } from "../backup/prepares.ts";
import type { Terminal } from "../formats/terminal/terminal.ts";
import { isSame } from "../tools/restore/choose.ts";
import { promote } from "../tools/restore/promote.ts";
import { developmentPreset, type FormatOptions } from "../wal/data-file.ts";
import { CommandError } from "./command-error.ts";
import { checkNewFile, replicaIndex } from "./new-data-file.ts";
import { Progress } from "./progress.ts";

interface Settings {
  readonly from: string;
  readonly path: string;
  readonly replica: number;
  readonly levelMax: number | undefined;
  readonly cluster: bigint | undefined;
  readonly replicaCount: number | undefined;
  readonly clientsMax: number | undefined;
  readonly development: boolean;
}

export async function promoteStandby(settings: Settings, terminal: Terminal): Promise<void> {
  const { from, path, replica, levelMax } = settings;
  const inPlace = isSame(from, path);
  if (!inPlace) checkNewFile(path);
  const progress = new Progress(terminal);
  const { format } = await promote({
    from,
    path: inPlace ? null : path,
    replica,
    levelMax,
    check: (standby) => checkOptions(settings, standby.format),
    warn: (text) => {
      progress.clear();
      terminal.error(`warning: ${text}\n`);
    },
    onProgress: progress.step,
  }).finally(() => progress.clear());
  terminal.out(
    `promoted standby ${format.replica}: '${path}' is for replica ${replica} of ${format.replicaCount}, cluster ` +
      `${clusterOf(format)}; start it at that replica's address, and it votes once it has caught up\n`,
  );
}

function clusterOf({ cluster }: FormatOptions): bigint {
  return (readU64(cluster, 2) << 64n) | readU64(cluster, 0);
}

function checkOptions(settings: Settings, format: FormatOptions): void {
  const options = [
    ["cluster", settings.cluster, clusterOf(format)],
    ["replica-count", settings.replicaCount, format.replicaCount],
    ["clients-max", settings.clientsMax, format.clientsMax],
    [
      "development",
      settings.development || undefined,
      format.slotCount === developmentPreset.slotCount,
    ],
  ] as const;
  for (const [name, given, actual] of options) {
    if (given === undefined || given === actual) continue;
    const how = actual === false ? `without --${name}` : `with --${name}=${actual}`;
    throw new CommandError(
      `'${settings.from}' was formatted ${how}; check the path, or leave out --${name}.`,
    );
  }
  replicaIndex(settings.replica, format.replicaCount);
}
