/**
 * What a client can learn about a cluster without a session. Each replica gets a ping, a `status` question and a second
 * ping. The pong has its index, its latest log view and its format levels; the status answer has its health.
 *
 * A replica answers in order, so the second pong ends the wait even if the question was dropped. A standby, and a
 * replica that is opening, send the status answer alone.
 *
 * Invariant: nothing that TigerBeetle or a release before 0.6.0 says is passed on. Such a server is only `unsupported`.
 */
import { randomFillSync } from "node:crypto";
import { Connection } from "../../client/connection.ts";
import { allocateMemory, type Memory } from "../../client/fields.ts";
import type { LinkOwner } from "../../client/link.ts";
import { securityOf } from "../../client/security.ts";
import { quorumsFor } from "../../consensus/membership/quorums.ts";
import { levelServed } from "../../core/format-level.ts";
import { headerSize, replicasMax } from "../../core/limits.ts";
import { firstLookups } from "../../dial/first-lookups.ts";
import { ownRelease } from "../../protocol/release.ts";
import { formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { writePingClient } from "../../wire/build.ts";
import { clusterSizeQuestion, readPongLevels } from "../../wire/cluster-size.ts";
import { Command, frame, pongClientHeader } from "../../wire/header.ts";
import type { LevelRange } from "../../wire/levels-message.ts";
import {
  type HandoverRequest,
  isStatusQuestion,
  isUnsupportedAnswer,
  readStatusAnswer,
  type StatusReport,
  statusCommand,
  writeHandoverRequest,
  writeStatusQuestion,
} from "../../wire/status-message.ts";

/** A replica that has not answered by then counts as not answering. Milliseconds. */
export const patienceMs = 3000;

const timedOutText =
  "does not answer: the connection timed out, so it is down or frozen, or the network drops packets, perhaps only large ones";

const unsupportedText =
  "runs Pacioli 0.5.0 or earlier, or TigerBeetle; use that program's own tools, or upgrade it";

/** The result of asking one address. */
export interface ReplicaAnswer {
  readonly address: string;
  /** If the address has a host name: the IP addresses of that name, first the one that has answered. */
  resolved?: readonly string[];
  /** The pong, or null if none came. */
  answer: {
    /** The index that the replica reports. */
    readonly replica: number;
    readonly view: number;
    readonly release: number;
    readonly replicaCount: number;
    readonly levels: LevelRange;
    /** Round-trip time of the ping. */
    readonly latencyMs: number;
  } | null;
  /** Why there is no answer, as text for users. */
  trouble: string;
  /** The answer to the `status` question, if one came. */
  report?: StatusReport;
  /** The TLS settings or the identity were not accepted, by either side. */
  refused?: boolean;
  /** It was the identity. */
  unidentified?: true;
  /** The server has answered, but it is not Pacioli 0.6.0 or later. */
  unsupported?: true;
}

/**
 * Resolves when all have answered or failed, or three seconds after the lookups of their names.
 * @param addresses - By index.
 * @param handover - Makes the question a request for it.
 */
export function askCluster(
  addresses: readonly SocketAddress[],
  cluster: bigint,
  options: Parameters<typeof securityOf>[0] | null = null,
  handover: HandoverRequest | null = null,
): Promise<readonly ReplicaAnswer[]> {
  const security = securityOf(options ?? {});
  const clusterWords = new Uint32Array(BigUint64Array.of(cluster, cluster >> 64n).buffer);
  const ping = allocateMemory(headerSize);
  const client = randomFillSync(new Uint32Array(4));
  client[0] = client[0]! | 1; // Never zero.
  const session = clusterSizeQuestion;
  writePingClient(ping.bytes, ping.words, 0, client, clusterWords, ownRelease, session, 0, 0);
  const question = allocateMemory(headerSize);
  if (handover === null) writeStatusQuestion(question, clusterWords);
  else writeHandoverRequest(question, clusterWords, handover);
  const answers = addresses.map(({ host, port }): ReplicaAnswer => {
    return { address: formatAddress(host, port), answer: null, trouble: "" };
  });
  const askedAtMs = addresses.map(() => 0);
  const pongs = addresses.map(() => 0);
  return new Promise((resolve) => {
    let links: readonly Connection[] = [];
    let timer: NodeJS.Timeout | undefined;
    let isOver = false;
    const finish = (): void => {
      isOver = true;
      clearTimeout(timer);
      for (const [index, reply] of answers.entries()) {
        const { address, cause, open } = links[index]!;
        links[index]!.close();
        if (!address.name.isNumeric) reply.resolved = address.hosts;
        if (reply.unsupported) reply.trouble = unsupportedText;
        // A request for a handover is refused after the first pong.
        if (handover !== null && reply.report === undefined && reply.trouble !== "") continue;
        if (reply.answer !== null) reply.trouble = "";
        else if (reply.report !== undefined) reply.trouble = "does not serve clients";
        else reply.trouble ||= cause || (open ? silentText(security !== undefined) : timedOutText);
      }
      resolve(answers);
    };
    void firstLookups(addresses).then(() => {
      if (!isOver) timer = setTimeout(finish, patienceMs);
    });
    const settle = (): void => {
      if (answers.every((reply, index) => isComplete(reply, pongs[index]!))) finish();
    };
    const owner: LinkOwner = {
      opened(link) {
        askedAtMs[link.index] = performance.now();
        // One write: a server that wants TLS closes after the first, and a failed second would discard its alert.
        link.send(Buffer.concat([ping.bytes, question.bytes, ping.bytes]));
      },
      arrived({ index }, memory: Memory) {
        const { bytes } = memory;
        const reply = answers[index]!;
        const command = bytes[frame.at.command];
        if (command === statusCommand && !isStatusQuestion(memory)) {
          if (isUnsupportedAnswer(memory)) reply.unsupported = true;
          else reply.report = readStatusAnswer(memory);
        } else if (command === Command.pongClient) {
          pongs[index]! += 1;
          const pong = readPong(memory, performance.now() - askedAtMs[index]!);
          if (pong.levels.supported < levelServed.number) reply.unsupported = true;
          else reply.answer ??= pong;
        }
        settle();
      },
      lost({ index, attempts }) {
        answers[index]!.trouble = links[index]!.cause;
        answers[index]!.refused = (attempts?.refusal ?? null) !== null;
        if (attempts?.refusal === "ERR_UNAUTHENTICATED") answers[index]!.unidentified = true;
        settle();
      },
    };
    links = addresses.map(
      (address, index) =>
        new Connection(index, address, clusterWords, owner, undefined, undefined, security),
    );
    for (const link of links) {
      link.hold(true);
      link.connect();
    }
  });
}

function readPong({ bytes, words }: Memory, latencyMs: number) {
  return {
    replica: bytes[frame.at.replica]!,
    view: words[frame.word.view]!,
    release: words[frame.word.release]!,
    replicaCount: words[pongClientHeader.word.pingTimestampMonotonic]!,
    levels: readPongLevels(words),
    latencyMs,
  };
}

/** With TLS, a connection looks open before the server has received this side's certificate. */
function silentText(isSecure: boolean): string {
  const text = "does not answer, or is still opening";
  return isSecure ? `${text}, or the network drops large packets (check the MTU)` : text;
}

function isComplete({ trouble, report, unsupported }: ReplicaAnswer, pongs: number): boolean {
  if (pongs >= 2 || trouble !== "" || unsupported) return true;
  if (report === undefined) return false;
  const { role, condition } = report;
  const closed = condition === "opening" || condition === "syncing" || condition === "stopping";
  return closed || role === "standby";
}

/** The number of replicas in the cluster as they report it. If none does, the number of addresses stands in. */
export function clusterSize(replies: readonly ReplicaAnswer[]): number {
  const counts = replies.map(({ answer, report }) => (report ?? answer)?.replicaCount ?? 0);
  return Math.max(0, ...counts) || replies.length;
}

/** Index of the replica that was elected last, if it and enough others answer; otherwise null. */
export function leaderOf(
  replies: readonly ReplicaAnswer[],
): { readonly replica: number; readonly view: number } | null {
  const answers = replies.flatMap(({ answer }) => (answer === null ? [] : [answer]));
  const size = clusterSize(replies);
  const view = Math.max(-1, ...answers.map((answer) => answer.view));
  // An address that is given twice is one replica.
  const following = new Set(
    answers.filter((answer) => answer.view === view).map(({ replica }) => replica),
  );
  // A follower whose state is not open answers no client, but acknowledges.
  for (const { answer, report } of replies) {
    if (answer === null && report?.role === "follower" && report.view === view)
      following.add(report.replica);
  }
  if (size > replicasMax) return null; // No replica would say so.
  if (following.size < quorumsFor(size).replication) return null;
  const replica = view % size;
  return following.has(replica) ? { replica, view } : null;
}
