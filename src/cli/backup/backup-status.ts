/** What a backup can restore, as text and as JSON. Every gap has its own line, so none passes for a complete backup. */

import { type Catalog, reachesEnd, troubleOf } from "../../backup/catalog.ts";
import { backupIdText } from "../../backup/identity.ts";
import { isBeginning, type Moment, whenText } from "../../backup/names.ts";
import { formatTimestamp } from "../../core/format-timestamp.ts";
import { formatBytes, formatCount, formatFacts } from "../../formats/terminal/output.ts";
import { visible } from "../../formats/terminal/visible.ts";

/** More would bury the summary. JSON has all of them. */
const linesMax = 20;

export function momentText(moment: Moment): string {
  return `${whenText(moment)} (op ${moment.op})`;
}

export function problemLines(problems: readonly string[]): string {
  const lines = problems.slice(0, linesMax).map((problem) => `problem: ${visible(problem)}\n`);
  if (problems.length > linesMax) lines.push(`and ${problems.length - linesMax} more problems\n`);
  return lines.join("");
}

/** @param writtenBytes - By the run that has just ended, if any. */
export function backupView(catalog: Catalog, writtenBytes?: number) {
  const { identity, ranges, problems, losses, otherIds, sizeBytes, bases } = catalog;
  const latest = ranges.at(-1)?.last;
  const periods = ranges.flatMap(({ first, last }, index): [string, string][] => {
    const next = ranges[index + 1]?.first;
    const range: [string, string] = ["restorable", `${momentText(first)} to ${momentText(last)}`];
    if (next === undefined && reachesEnd(catalog)) return [range];
    const end =
      next === undefined
        ? ", because the later log has no base yet"
        : ` and before ${whenText(next)}`;
    return [range, ["GAP", `nothing after ${whenText(last)}${end}`]];
  });
  const facts: [string, string][] = [
    [
      "cluster",
      `${identity.cluster}, with ${identity.replicaCount === 1 ? "1 replica" : `${identity.replicaCount} replicas`}`,
    ],
    [
      "size",
      `${formatBytes(sizeBytes)}, with ${formatCount(bases.length)} ${bases.length === 1 ? "base" : "bases"}`,
    ],
  ];
  if (otherIds.length > 0) {
    facts.push(["backup id", backupIdText(identity.backupId)]);
    for (const id of otherIds.slice(-linesMax))
      facts.push(["also here", `--backup-id=${backupIdText(id)}`]);
  }
  if (losses.length > 0)
    facts.push(["lost", `${formatCount(losses.length)} missing or damaged; --json lists them`]);
  if (writtenBytes !== undefined) facts.push(["copied", formatBytes(writtenBytes)]);
  if (periods.length > linesMax) facts.push(["earlier", "more ranges and gaps; --json lists all"]);
  facts.push(...periods.slice(-linesMax));
  facts.push([
    "latest",
    latest === undefined
      ? "nothing is restorable"
      : isBeginning(latest)
        ? "the beginning, when the ledger was empty"
        : `${formatTimestamp(latest.time)}, ${ageText(latest.time)}`,
  ]);
  const json = {
    ...identity,
    latest: latest === undefined ? null : momentJson(latest),
    ranges: ranges.map(({ first, last }) => ({ first: momentJson(first), last: momentJson(last) })),
    gaps: periods.length - ranges.length,
    bases: bases.length,
    sizeBytes,
    writtenBytes,
    problems,
    losses,
    otherBackupIds: otherIds,
  };
  const isSound = troubleOf(catalog) === null;
  return { text: `${formatFacts(facts)}${problemLines(problems)}`, json, isSound };
}

/** The last words of `verify`. A folder cannot show what the ledger has done since, so they say where it ends. */
export function verdictText(verified: Catalog, isOutdated: boolean): string {
  const latest = verified.ranges.at(-1)?.last;
  if (latest === undefined || troubleOf(verified) !== null) return "the backup is NOT complete";
  if (isOutdated) return "the backup is NOT healthy";
  const age = isBeginning(latest) ? "" : `, ${ageText(latest.time)}`;
  const gaps = verified.ranges.length - 1;
  const but = gaps === 0 ? "" : `, but has ${formatCount(gaps)} ${gaps === 1 ? "gap" : "gaps"}`;
  return `the backup is intact up to ${momentText(latest)}${age}${but}`;
}

export function momentJson({ op, time }: Moment) {
  return { op, time: formatTimestamp(time), timestamp: time };
}

function ageText(time: bigint): string {
  const seconds = Math.max(0, Math.round(Date.now() / 1000 - Number(time / 1_000_000n) / 1000));
  if (seconds < 120) return `${seconds} s ago`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} minutes ago`;
  return seconds < 172_800
    ? `${Math.floor(seconds / 3600)} hours ago`
    : `${Math.floor(seconds / 86_400)} days ago`;
}
