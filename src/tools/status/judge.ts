/**
 * Turns the replicas' answers into the facts that `status` shows. The result is its JSON, so a field is never renamed
 * or removed.
 *
 * Invariant: what no replica said is null, not a guess.
 */
import { conditionText } from "../../consensus/health.ts";
import type {
  Ailment,
  BookUsage,
  Condition,
  Role,
  WaitingRaise,
} from "../../wire/status-message.ts";
import { clusterSize, leaderOf, type ReplicaAnswer } from "./cluster-status.ts";
import { type RefusedFile, refusedFilesOf } from "./refused-files.ts";

export interface ReplicaStatus extends Pick<ReplicaAnswer, "address" | "answer" | "trouble"> {
  /** The IP addresses of its host name, first the one that has answered. Null if it was given by IP address. */
  readonly resolved: readonly string[] | null;
  /** The index that it reports. */
  readonly replica: number | null;
  readonly role: Role | null;
  readonly view: number | null;
  readonly op: number | null;
  readonly commit: number | null;
  /** Ops that any of the asked replicas knows to be committed, and that this one has not executed. */
  readonly lag: number | null;
  readonly level: number | null;
  readonly books: BookUsage | null;
  /** The version of Pacioli. */
  readonly version: string | null;
  /** The earliest of its chains and CAs, in ISO 8601. */
  readonly certificateExpiry: string | null;
  /** A move or an import has not finished. */
  readonly copyUnfinished: boolean | null;
  /** The native addon is loaded. */
  readonly addon: boolean | null;
  /** The sessions whose client is connected, and the limit. */
  readonly sessions: { readonly connected: number; readonly max: number } | null;
  readonly health: Condition | "unknown" | "unsupported" | "refused" | "unreachable";
  /** Why it is not ready, as a clause about the replica; "" if it is. */
  readonly reason: string;
  /** What has made it slow within the last 30 s. */
  readonly ailment: Ailment | null;
  /** How much of the checkpoint a state sync has fetched. */
  readonly syncPercent: number | null;
  readonly reaches: readonly number[] | null;
}

export interface ClusterStatus {
  /** The exit code is 0. */
  readonly healthy: boolean;
  readonly leader: ReturnType<typeof leaderOf>;
  /** Null if no raise of the format level waits. */
  readonly raise: WaitingRaise | null;
  /** The files that replicas have refused within the last ten minutes. */
  readonly refusedFiles: readonly RefusedFile[];
  readonly replicas: readonly ReplicaStatus[];
}

/** Whether fewer addresses were given than the cluster has voting replicas. */
export function asksSome(replies: readonly ReplicaAnswer[]): boolean {
  return votersOf(replies).length < clusterSize(replies);
}

export function votersOf(replies: readonly ReplicaAnswer[]): readonly ReplicaAnswer[] {
  return replies.filter(({ report }) => report?.role !== "standby");
}

export function judge(replies: readonly ReplicaAnswer[]): ClusterStatus {
  const leader = leaderOf(replies);
  const known = replies.map(({ report }) => (report ? report.commit + report.lag : 0));
  const replicas = replies.map((reply) => judgeReplica(reply, Math.max(...known)));
  const primary = replicas.find(({ replica }) => leader !== null && replica === leader.replica);
  const allReady = replicas.every(({ health }) => health === "ready");
  const healthy = primary?.health === "ready" || (asksSome(replies) && allReady);
  return {
    healthy,
    leader,
    raise: raiseOf(replies),
    refusedFiles: refusedFilesOf(replies),
    replicas,
  };
}

/** The primary decides. It reports no raise if its own release or option is the obstacle, but a follower then does. */
function raiseOf(replies: readonly ReplicaAnswer[]): WaitingRaise | null {
  const reports = replies.flatMap(({ report }) => report ?? []);
  const reached = Math.max(...reports.map(({ level }) => level));
  const waiting = reports.filter(({ raise }) => raise && raise.level > reached);
  return (waiting.find(({ role }) => role === "primary") ?? waiting[0])?.raise ?? null;
}

function judgeReplica(reply: ReplicaAnswer, committed: number): ReplicaStatus {
  const { address, answer, trouble, report } = reply;
  return {
    address,
    resolved: reply.resolved ?? null,
    replica: report?.replica ?? answer?.replica ?? null,
    role: report?.role ?? null,
    view: report?.view ?? answer?.view ?? null,
    op: report?.op ?? null,
    commit: report?.commit ?? null,
    lag: report === undefined ? null : committed - report.commit,
    level: report?.level ?? answer?.levels.level ?? null,
    books: report?.books ?? null,
    version: report?.version ?? null,
    certificateExpiry: report?.expiryMs ? new Date(report.expiryMs).toISOString() : null,
    copyUnfinished: report?.copyUnfinished ?? null,
    addon: report?.addon ?? null,
    sessions: report?.sessions ?? null,
    ...healthOf(reply),
    ailment: report?.ailment ?? null,
    syncPercent: report?.syncPercent ?? null,
    reaches: report?.reaches ?? null,
    // `--level-max` does not take a level back.
    answer: answer && {
      ...answer,
      levels: { ...answer.levels, max: Math.max(answer.levels.max, answer.levels.level) },
    },
    trouble,
  };
}

function healthOf(reply: ReplicaAnswer): Pick<ReplicaStatus, "health" | "reason"> {
  const { answer, report, refused, unsupported, trouble } = reply;
  if (unsupported) return { health: "unsupported", reason: trouble };
  if (report === undefined) {
    if (answer === null) {
      return { health: refused ? "refused" : "unreachable", reason: explainTrouble(reply) };
    }
    return { health: "unknown", reason: "was too busy to report its health; ask again" };
  }
  const { condition } = report;
  if (condition === null) {
    return { health: "unknown", reason: "reports a state that only a later release knows" };
  }
  // Only a primary also reports the disks of others.
  if (condition === "disk_full" && report.role !== "primary") {
    return { health: condition, reason: "has a full disk; free some space there" };
  }
  return { health: condition, reason: condition === "ready" ? "" : conditionText[condition] };
}

/** The client's texts name no options, because programs read them too. */
const remedies: readonly (readonly [RegExp, string])[] = [
  [/^requires TLS.*/, "requires TLS; give --tls-ca, and --tls-cert with --tls-key or a token"],
  [/^(requires a client certificate);.*/, "$1; give --tls-cert and --tls-key"],
  [
    /^has a certificate from an unknown CA;.*/,
    "has a certificate from an unknown CA; give the CA that signed it as --tls-ca",
  ],
  [/^(has a certificate for the wrong name: .*) the server name$/, "$1 --tls-server-name"],
  [/^does not use TLS;.*/, "does not use TLS; omit the --tls options, or check the address"],
  [/^(closed the connection .* serves another cluster)$/, "$1 (see --cluster)"],
];

/** A connection's error without the address, which has its own column. */
function explainTrouble({ address, resolved, trouble }: ReplicaAnswer): string {
  if (resolved?.length === 0 && !trouble.startsWith(`${address} `))
    return trouble.replace(/^.*?: /, "");
  if (!trouble.startsWith(`${address} `)) {
    const code = /\bE[A-Z_]{3,}\b/.exec(trouble);
    return code === null ? trouble.replace(`${address} `, "") : `no connection (${code[0]})`;
  }
  // What a replica did or said is kept whole. It may name a certificate that looks like an error code.
  const text = trouble.slice(address.length + 1);
  const remedy = remedies.find(([pattern]) => pattern.test(text));
  return remedy === undefined ? text : text.replace(...remedy);
}
