/** The options of `format` that `pacioli resize` changes, and what it says about the result. */
import { clusterWords, type Identity } from "../../backup/identity.ts";
import type { NewFormat } from "../../backup/reformat.ts";
import { compactPreset, defaultPreset, developmentPreset, isCompact } from "../../wal/data-file.ts";

/** What the operator has given. The rest stays as it was. */
export interface FormatChange {
  readonly cluster?: bigint | undefined;
  readonly clientsMax?: number | undefined;
  readonly journal?: keyof typeof journals | undefined;
}

const journals = { small: developmentPreset, large: defaultPreset };

function applied(change: FormatChange, old: Identity, replicaCount: number) {
  const { cluster = BigInt(old.cluster), clientsMax = old.clientsMax } = change;
  // Only a single server can have the compact journal of an embedded ledger.
  const { journal = replicaCount > 1 && isCompact(old) ? "small" : undefined } = change;
  const { slotCount, checkpointInterval, barOps } = journal === undefined ? old : journals[journal];
  return { cluster, clientsMax, slotCount, checkpointInterval, barOps };
}

/** Undefined if nothing changes. */
export function newFormat(
  change: FormatChange,
  old: Identity,
  replicaCount: number,
): NewFormat | undefined {
  const next = applied(change, old, replicaCount);
  const isSame =
    `${next.cluster}` === old.cluster &&
    next.clientsMax === old.clientsMax &&
    next.slotCount === old.slotCount;
  return isSame ? undefined : { ...next, cluster: clusterWords(next.cluster) };
}

/** The owner of an embedded ledger never chose its format, and must name it to replace a file. */
export function formatLines(change: FormatChange, old: Identity, replicaCount: number): string[] {
  const { cluster, clientsMax, slotCount } = applied(change, old, replicaCount);
  const isSmall =
    slotCount === developmentPreset.slotCount || slotCount === compactPreset.slotCount;
  const lines = [
    `the new format: cluster ${cluster}, ${slotCount} journal slots and ${clientsMax} sessions`,
  ];
  const unfit = (why: string, option: string) =>
    lines.push(`unfit for a production server: ${why}; resize with ${option}`);
  if (isSmall) unfit("the small journal suits only light loads", "--journal=large");
  if (cluster === 0n) unfit("every test ledger has the cluster id 0 too", "--cluster=N");
  if (change.clientsMax === undefined && clientsMax <= developmentPreset.clientsMax)
    unfit(`more than ${clientsMax} clients evict each other`, "--clients-max=N");
  if (`${cluster}` !== old.cluster) {
    lines.push(
      "if you run 'pacioli amqp', give it --timestamp-last once, or it publishes everything again under the new id",
    );
  }
  if (replicaCount > 1) {
    lines.push(
      `give 'recover' and 'format --standby' these options: --cluster=${cluster} --replica-count=${replicaCount} ` +
        `--clients-max=${clientsMax}${isSmall ? " --development" : ""}`,
    );
  }
  return lines;
}
