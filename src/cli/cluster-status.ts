/**
 * What a client can learn about a cluster without a session. Each replica answers a ping with its index, its latest
 * log view and its format levels. This does not show whether replicas reach each other or answer requests.
 */
import { randomFillSync } from "node:crypto";
import { Connection } from "../client/connection.ts";
import { allocateMemory, type Memory } from "../client/fields.ts";
import type { Link, LinkOwner } from "../client/link.ts";
import { securityOf } from "../client/security.ts";
import { quorumsFor } from "../consensus/membership/quorums.ts";
import { headerSize } from "../core/limits.ts";
import { ownRelease, releaseText } from "../protocol/release.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import { writePingClient } from "../wire/build.ts";
import { clusterSizeQuestion, readPongLevels } from "../wire/cluster-size.ts";
import { Command, frame, pongClientHeader } from "../wire/header.ts";
import type { LevelRange } from "../wire/levels-message.ts";
import type { ClientSecurity } from "./client-tls-options.ts";
import { formatJson, formatMilliseconds, formatTable } from "./output.ts";

/** A replica that has not answered by then counts as not answering. Milliseconds. */
const patienceMs = 3000;

/** The result of pinging one address. */
export interface ReplicaAnswer {
  readonly address: string;
  /** Null: no answer came. */
  answer: {
    /** The index that the replica reports. */
    readonly replica: number;
    readonly view: number;
    readonly release: number;
    /** Number of replicas in the cluster; 0 from an older server, which does not report it. */
    readonly replicaCount?: number;
    readonly levels: LevelRange;
    /** Round-trip time of the ping. */
    readonly latencyMs: number;
  } | null;
  /** Why there is no answer, as text for users. */
  trouble: string;
}

/** Resolves when all have answered or failed, or after three seconds. @param addresses - By index. */
export function askCluster(
  addresses: readonly SocketAddress[],
  cluster: bigint,
  options: ClientSecurity | null = null,
): Promise<readonly ReplicaAnswer[]> {
  const security = securityOf(options ?? {});
  const clusterWords = new Uint32Array(BigUint64Array.of(cluster, cluster >> 64n).buffer);
  const ping = allocateMemory(headerSize);
  const client = randomFillSync(new Uint32Array(4));
  client[0] = client[0]! | 1; // Never zero.
  const session = clusterSizeQuestion;
  writePingClient(ping.bytes, ping.words, 0, client, clusterWords, ownRelease, session, 0, 0);
  const answers = addresses.map(({ host, port }): ReplicaAnswer => {
    return { address: formatAddress(host, port), answer: null, trouble: "" };
  });
  const askedAtMs = addresses.map(() => 0);
  return new Promise((resolve) => {
    let links: readonly Link[] = [];
    const finish = (): void => {
      clearTimeout(timer);
      for (const link of links) link.close();
      for (const reply of answers) {
        if (reply.answer === null) reply.trouble ||= "does not answer, or is still opening";
      }
      resolve(answers);
    };
    const timer = setTimeout(finish, patienceMs);
    const settle = (): void => {
      if (answers.every(({ answer, trouble }) => answer !== null || trouble !== "")) finish();
    };
    const owner: LinkOwner = {
      opened(link) {
        askedAtMs[link.index] = performance.now();
        link.send(ping.bytes);
      },
      arrived({ index }, { bytes, words }: Memory) {
        if (bytes[frame.at.command] !== Command.pongClient) return;
        answers[index]!.answer = {
          replica: bytes[frame.at.replica]!,
          view: words[frame.word.view]!,
          release: words[frame.word.release]!,
          replicaCount: words[pongClientHeader.word.pingTimestampMonotonic]!,
          levels: readPongLevels(words),
          latencyMs: performance.now() - askedAtMs[index]!,
        };
        settle();
      },
      lost({ index, trouble }) {
        answers[index]!.trouble = trouble;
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

/** The number of replicas in the cluster: as they report it, or else inferred from those that answer. */
function clusterSize(replies: readonly ReplicaAnswer[]): number {
  const answers = replies.flatMap(({ answer }) => (answer === null ? [] : [answer]));
  const told = Math.max(0, ...answers.map(({ replicaCount }) => replicaCount ?? 0));
  if (told > 0) return told;
  return Math.max(replies.length, ...answers.map(({ replica }) => replica + 1));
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
  if (following.size < quorumsFor(size).replication) return null;
  const replica = view % size;
  return following.has(replica) ? { replica, view } : null;
}

/** Shortens a connection's error for a table cell, next to the address column. */
function inShort(trouble: string, address: string): string {
  // What a replica did or said is kept whole. It may name a certificate that looks like an error code.
  if (trouble.startsWith(`${address} `)) return trouble.slice(address.length + 1);
  const code = /\bE[A-Z]{3,}\b/.exec(trouble);
  return code === null ? trouble.replace(`${address} `, "") : `no connection (${code[0]})`;
}

const levelHead = ["level", "level max", "supports"];

function levelCells({ level, levelMin, supported, max }: LevelRange): string[] {
  const range = levelMin === supported ? `${supported}` : `${levelMin} to ${supported}`;
  return [`${level}`, `${Math.max(level, max)}`, range];
}

/** The status as text and as JSON, and whether enough replicas answer. */
export function clusterView(replies: readonly ReplicaAnswer[]): {
  readonly text: string;
  readonly json: string;
  readonly enough: boolean;
} {
  const leader = leaderOf(replies);
  const size = clusterSize(replies);
  // A position in the list is a replica's index only if the list has all replicas.
  const some = replies.length < size;
  const rows = replies.map(({ address, answer, trouble }, index) => {
    if (answer === null) {
      return [some ? "?" : `${index}`, address, inShort(trouble, address)];
    }
    const { replica, view, release, levels, latencyMs } = answer;
    let state = "behind";
    if (!some && replica !== index)
      state = `is replica ${replica}: --addresses is in the wrong order`;
    else if (leader?.replica === replica) state = "primary";
    else if (leader === null) state = "answers";
    else if (view === leader.view) state = "follows";
    return [
      `${some ? replica : index}`,
      address,
      state,
      `${view}`,
      releaseText(release),
      formatMilliseconds(latencyMs),
      ...levelCells(levels),
    ];
  });
  const head = ["replica", "address", "state", "view", "release", "answered in", ...levelHead];
  return {
    text: `${formatTable(head, rows)}${verdict(replies, size, leader)}\n`,
    json: formatJson({ leader, replicas: replies }),
    enough: leader !== null,
  };
}

function verdict(
  replies: readonly ReplicaAnswer[],
  size: number,
  leader: ReturnType<typeof leaderOf>,
): string {
  const answering = replies.filter(({ answer }) => answer !== null).length;
  if (replies.length < size) {
    const told = replies.some(({ answer }) => (answer?.replicaCount ?? 0) > 0);
    const asked = `${replies.length} of ${told ? "" : "at least "}${size} replicas ${replies.length === 1 ? "was" : "were"} asked`;
    const elected = leader === null ? "" : `replica ${leader.replica} was elected last; `;
    return `${elected}${asked}; give every replica's address with --addresses`;
  }
  return leader === null
    ? `no primary answers; ${answering} of ${size} replicas answer`
    : `replica ${leader.replica} was elected last; ${answering} of ${size} replicas answer`;
}
