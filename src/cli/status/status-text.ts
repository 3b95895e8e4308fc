/**
 * The status for people: a table of short cells, then whatever needs a sentence, then the verdict. Long texts stay out
 * of the table, so that its width depends only on the addresses and numbers.
 */

import { ailmentText } from "../../consensus/fitness/fitness.ts";
import { obstacleText } from "../../consensus/levels/peer-levels.ts";
import { levelLatest } from "../../core/format-level.ts";
import { replicasText } from "../../core/log.ts";
import { formatCount, formatMilliseconds, formatTable } from "../../formats/terminal/output.ts";
import { addonCost, addonRemedy } from "../../native/addon-advice.ts";
import { releaseText } from "../../protocol/release.ts";
import { clusterSize, type ReplicaAnswer } from "../../tools/status/cluster-status.ts";
import {
  asksSome,
  type ClusterStatus,
  type ReplicaStatus,
  votersOf,
} from "../../tools/status/judge.ts";

const head = "replica,address,role,view,op,lag,level,health,reaches,answered in".split(",");
const lineWidth = 100;
const addonNote = `has no native addon, so ${addonCost}; ${addonRemedy}`;
const unfinishedNote =
  "has an unfinished move or import, so plain holds do not expire; " +
  "run 'pacioli move --finish' or 'pacioli import --resume'";

/** @param status - Of these replies. */
export function statusText(status: ClusterStatus, replies: readonly ReplicaAnswer[]): string {
  const { replicas } = status;
  // A position in the list is a replica's index only if the list has all replicas.
  const some = asksSome(replies) || (replies.length === 1 && replicas[0]!.replica === null);
  const indexes = replicas.map(({ replica }, at) => replica ?? (some ? null : at));
  const rows = replicas.map((one, at) => [`${indexes[at] ?? "?"}`, ...cells(one)]);
  const releases = new Set(replicas.map(releaseNote).filter((note) => note !== ""));
  const lines = [
    ...(releases.size === 1 ? releases : grouped(replicas, releaseNote)),
    ...grouped(replicas, ({ version }) => (version === null ? "" : `version ${version}`)),
    ...grouped(replicas, ({ certificateExpiry: end }) =>
      end ? `earliest certificate expiry ${end}` : "",
    ),
    ...grouped(replicas, ({ resolved }) =>
      resolved?.length ? `resolves to ${resolved.join(" and ")}` : "",
    ),
    ...grouped(replicas, (one, at) => (some ? "" : orderNote(one, at))),
    ...grouped(replicas, ({ reason }) => reason),
    ...status.refusedFiles.map(({ replica, reason }) => `replica ${replica}: ${reason}`),
    ...grouped(replicas, ({ ailment }) => (ailment === null ? "" : ailmentText[ailment])),
    ...grouped(replicas, (one) => reachNote(one, replicas)),
    ...raiseNotes(status),
    ...booksNote(replicas),
    ...grouped(replicas, ({ copyUnfinished }) => (copyUnfinished ? unfinishedNote : "")),
    ...grouped(replicas, ({ addon }) => (addon === false ? addonNote : "")),
    ...sessionsNote(replicas),
    verdict(status, replies),
  ];
  return `${formatTable(head, rows)}${lines.map(wrap).join("\n")}\n`;
}

/** One line per cause. */
function raiseNotes({ raise }: ClusterStatus): string[] {
  if (raise === null) return [];
  return [...new Set(raise.waitsFor.map(({ cause }) => cause))].map((cause) => {
    const members = raise.waitsFor.filter((one) => one.cause === cause);
    const bits = members.reduce((all, { replica }) => all | (1 << replica), 0);
    const why = cause === null ? "see the primary's log" : obstacleText[cause];
    return `format level ${raise.level} waits for ${replicasText(bits)} (${why})`;
  });
}

/** From 80 % of either limit on, by the replica that has executed the most. */
function booksNote(replicas: readonly ReplicaStatus[]): string[] {
  const [newest] = replicas.filter(({ books }) => books).sort((a, b) => b.commit! - a.commit!);
  if (!newest?.books) return [];
  const { count, max, chartsBytes, chartsBytesMax } = newest.books;
  if (5 * count < 4 * max && 5 * chartsBytes < 4 * chartsBytesMax) return [];
  const remedy =
    max < levelLatest.booksMax
      ? `raise the format level to ${levelLatest.number}`
      : "keep further tenants as branches of one book, or in another ledger";
  return [
    `the ledger has ${formatCount(count)} of ${formatCount(max)} books, and their charts take ` +
      `${Math.floor((100 * chartsBytes) / chartsBytesMax)} % of their limit; ${remedy}`,
  ];
}

function cells(one: ReplicaStatus): string[] {
  const { address, role, view, op, lag, level, ailment, reaches, answer, syncPercent } = one;
  const hasProgress = one.health === "syncing" && syncPercent !== null;
  const health = hasProgress ? `syncing ${syncPercent}%` : one.health;
  return [
    address,
    ...[role, view, op, lag, level].map((value) => `${value ?? ""}`),
    ailment === null ? health : `${health}, ${ailment}`,
    reaches === null ? "" : reaches.join(", ") || "none",
    answer === null ? "" : formatMilliseconds(answer.latencyMs),
  ];
}

/** One line per distinct text, after the addresses that it applies to. */
function grouped(
  replicas: readonly ReplicaStatus[],
  textOf: (one: ReplicaStatus, at: number) => string,
): string[] {
  const groups = new Map<string, string[]>();
  for (const [at, one] of replicas.entries()) {
    const text = textOf(one, at);
    if (text !== "") groups.set(text, [...(groups.get(text) ?? []), one.address]);
  }
  return [...groups].map(([text, addresses]) => {
    const all = addresses.length === replicas.length && replicas.length > 1;
    return `${all ? "each replica" : addresses.join(", ")}: ${text}`;
  });
}

function releaseNote({ answer }: ReplicaStatus): string {
  if (answer === null) return "";
  const { levelMin, supported, max } = answer.levels;
  const range = levelMin === supported ? `${supported}` : `${levelMin} to ${supported}`;
  return `client protocol ${releaseText(answer.release)}, level max ${max}, supports ${range}`;
}

/** Sessions without a connection do not count: they fill every table sooner or later, and make way first. */
function sessionsNote(replicas: readonly ReplicaStatus[]): string[] {
  const all = replicas.flatMap(({ sessions }) => sessions ?? []);
  const [most] = all.sort((a, b) => b.connected - a.connected);
  if (most === undefined || 5 * most.connected < 4 * most.max) return [];
  return [
    `connected clients hold ${most.connected} of ${most.max} sessions, and beyond that they evict each other; ` +
      "share one client per process, or raise --clients-max with 'pacioli resize'",
  ];
}

function orderNote({ replica, role, resolved }: ReplicaStatus, at: number): string {
  if (replica === null || replica === at || role === "standby") return "";
  const outdated = resolved === null ? "" : ", or the name is outdated";
  return `is replica ${replica}: --addresses is in the wrong order${outdated}`;
}

/** Only for peers that are running: that nobody reaches a stopped one needs no sentence. */
function reachNote({ replica, reaches }: ReplicaStatus, all: readonly ReplicaStatus[]): string {
  if (reaches === null) return "";
  const peers = all.flatMap(({ replica: peer, role }) =>
    peer === null || peer === replica || role === "standby" || reaches.includes(peer) ? [] : [peer],
  );
  const names = [...new Set(peers)].join(" or ");
  // No answer tells whether the two have had time to connect.
  const remedy =
    "that is normal just after a start, but if it lasts, check the network between them, and the --addresses of both";
  return names === ""
    ? ""
    : `does not reach replica ${names}, although this command does; ${remedy}`;
}

function verdict(
  { healthy, leader, replicas }: ClusterStatus,
  replies: readonly ReplicaAnswer[],
): string {
  const voters = votersOf(replies);
  const answering = voters.filter(({ answer, report }) => answer ?? report).length;
  if (answering === 0 && replicas.some(({ health }) => health === "refused")) {
    return "the connection was refused, so the cluster's state is unknown";
  }
  if (answering === 0 && replicas.some(({ health }) => health === "unsupported")) {
    return "no replica of a supported release answers, so the cluster's state is unknown";
  }
  const size = clusterSize(replies);
  const unready = healthy ? "" : ", but is not ready";
  const elected = leader && `replica ${leader.replica} was elected last${unready}`;
  if (!asksSome(replies)) {
    return `${elected ?? "no primary answers"}; ${answering} of ${size} replicas answer`;
  }
  const of = `${voters.length} of ${size}`;
  const asked = `${of} replicas ${voters.length === 1 ? "was" : "were"} asked`;
  if (elected !== null || healthy) return `${elected ?? "ready"}; ${asked}`;
  return `${asked}; give every replica's address with --addresses`;
}

function wrap(text: string): string {
  const lines = [""];
  for (const word of text.split(" ")) {
    const last = lines.at(-1)!;
    if (last === "") lines[0] = word;
    else if (last.length + 1 + word.length > lineWidth) lines.push(`  ${word}`);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines.join("\n");
}
