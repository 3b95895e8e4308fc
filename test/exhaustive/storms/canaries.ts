/**
 * Each canary takes out one rule about repeated losses, clusters of two, lagging checkpoints, handovers or reads.
 * Seeds do not reach these situations, so storms have to find them.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import { u64ReadNumber } from "../../../src/core/u128.ts";
import { frame } from "../../../src/wire/header.ts";
import { pongHeader, Verdict, viewHeader } from "../../../src/wire/replica-headers.ts";
import type { Canary } from "../../simulator/canaries/canary.ts";
import type { FamilyName } from "./families.ts";

type Replica = ReplicaParts["replica"];

export interface StormCanary extends Canary {
  /** The storms that have its faults. */
  readonly family: FamilyName;
  /** A part of the failure that it causes. Any other failure may be a mistake in the canary. */
  readonly reason: string;
}

function canary(
  family: FamilyName,
  name: string,
  what: string,
  reason: string,
  install: (replica: Replica) => void,
): StormCanary {
  return { family, name, what, reason, replicasMin: 2, install: ({ replica }) => install(replica) };
}

/** Also the pings that a replica would leave unanswered until its view is durable. */
function answerEveryPing({ watch, peers }: Replica): void {
  const onPing = watch.onPing.bind(watch);
  const pong = peers.pong.bind(peers);
  let hasAnswered = false;
  peers.pong = (...call) => {
    hasAnswered = true;
    pong(...call);
  };
  watch.onPing = (ping) => {
    hasAnswered = false;
    onPing(ping);
    const from = ping.bytes[frame.at.replica]!;
    if (!hasAnswered && watch.isKnown(from)) pong(ping, watch["wall"], Verdict.accepted, null);
  };
}

/** One of two replicas also changes views alone while its peer has no vote and `hasSeen` holds. */
function aloneIf({ watch, replica }: Replica, hasSeen: () => boolean): void {
  const prototype = Object.getPrototypeOf(watch);
  const get = (): number =>
    watch.isVoteless(1 - replica) && hasSeen()
      ? 1
      : Reflect.get(prototype, "viewChangeQuorum", watch);
  Object.defineProperty(watch, "viewChangeQuorum", { get });
}

/** Returns the view of the last pong to any ping of this start, or −1 if none has come for 3 s. */
function hearPongs({ watch }: Replica): () => number {
  const stamps = watch["stamps"];
  const unforgetting = Object.assign(Object.create(stamps), {
    openedAt: stamps["openedAt"].slice(),
  });
  let last = { view: -1, ticks: 0 };
  const onPong = watch.onPong.bind(watch);
  watch.onPong = (pong) => {
    const counts = unforgetting.sentAt(pong.words, pongHeader.word.monotonic) !== null;
    if (counts) last = { view: pong.words[frame.word.view]!, ticks: watch["ticks"] };
    return onPong(pong);
  };
  return () => (watch["ticks"] - last.ticks > 300 ? -1 : last.view);
}

export const stormCanaries: readonly StormCanary[] = [
  canary(
    "replacements",
    "recover-runs-ahead",
    "each `recover` asks for a view beyond the highest that any one peer is in",
    "a replacement would assume view",
    (replica) => {
      const { watch, superblock } = replica;
      answerEveryPing(replica);
      const get = (): number => {
        const highest = watch["highestHeard"]();
        if (highest === -1 || highest > superblock.lostView) return -1;
        if (watch["votersThere"](replica.replica) < watch.viewChangeQuorum) return -1;
        const present = replica.primaryOf(highest);
        const fits = (primary: number): boolean =>
          watch["isThere"](present) ? primary === present : watch["isThere"](primary);
        let view = superblock.lostView + 1;
        while (!fits(replica.primaryOf(view))) view += 1;
        return view;
      };
      Object.defineProperty(watch, "viewToAskFor", { get });
    },
  ),
  canary(
    "handovers",
    "handover-too-far",
    "a primary hands over to its successor's next view but one",
    "a replacement would assume view",
    ({ viewChange, questions, replicaCount }) => {
      viewChange.summon = (view, why) => {
        viewChange.enter(view + replicaCount, why);
        questions.askVoters();
      };
    },
  ),
  canary(
    "pairs",
    "alone-on-any-pong",
    "one of two changes views alone as long as its peer answers",
    "a replacement would assume view",
    (replica) => {
      const pongView = hearPongs(replica);
      aloneIf(replica, () => pongView() >= 0);
    },
  ),
  canary(
    "pairs",
    "alone-on-passing-view",
    "one of two vouches for a view that it would forget in a power cut",
    "a replacement would assume view",
    answerEveryPing,
  ),
  canary(
    "pairs",
    "alone-on-first-pong",
    "one of two takes a pong of view 0 as proof that its peer has seen any view",
    "a replacement would assume view",
    (replica) => {
      const pongView = hearPongs(replica);
      aloneIf(replica, () => pongView() === 0);
    },
  ),
  canary(
    "checkpoints",
    "rely-on-executed",
    "a stuck replica relies on a peer that has executed more, although a restart undoes that",
    "relies on it in turn",
    (replica) => {
      const { peers, superblock } = replica;
      const view = peers.view.bind(peers);
      peers.view = (to, fields, ...headers) => {
        if (fields.checkpointOnly) fields.commitMax = Math.min(replica.commitMin, fields.op);
        view(to, fields, ...headers);
      };
      const { peerCheckpoints } = replica.stateSync;
      const learn = peerCheckpoints.learn.bind(peerCheckpoints);
      peerCheckpoints.learn = (message) => {
        learn(message);
        const read = (word: number): number => u64ReadNumber(message.words, word);
        const lead = read(viewHeader.word.commitMax) - replica.commitMin;
        if (read(viewHeader.word.checkpointOp) !== superblock.checkpointOp || lead === 0) return;
        const bit = 1 << message.bytes[frame.at.replica]!;
        peerCheckpoints["ahead"] = (peerCheckpoints["ahead"] & ~bit) | (lead > 0 ? bit : 0);
      };
    },
  ),
  canary(
    "checkpoints",
    "rely-on-lost-file",
    "an answer about a checkpoint still counts after its sender's file was replaced",
    "which is older than its own",
    ({ watch }) => Object.assign(watch["files"], { onReplaced: () => {} }),
  ),
  canary(
    "checkpoints",
    "commit-past-checkpoint",
    "a primary commits two intervals or more above its own checkpoint",
    "a checkpoint within two intervals",
    ({ primary }) =>
      Object.assign(primary, { options: { ...primary["options"], checkpointInterval: 1000 } }),
  ),
  canary(
    "absences",
    "damaged-gives-up",
    "a replica that waits for a block gives up its checkpoint for any newer one",
    "gives up its checkpoint",
    (replica) => {
      const { stateSync } = replica;
      const mustKeep = stateSync["mustKeepCheckpoint"].bind(stateSync);
      stateSync["mustKeepCheckpoint"] = (view) => !replica.lacksBlocks && mustKeep(view);
    },
  ),
  canary(
    "absences",
    "sync-without-replies",
    "a state sync ends before the stored replies have arrived",
    "without the reply of op",
    (replica) => {
      const { replies } = replica["blocks"]!;
      const { sessions } = replica;
      replies.fetchAll = (onFetched) => {
        for (let slot = 0; slot < sessions.clientsMax; slot += 1) {
          if (sessions.replyMissing(slot)) sessions.forgoReply(slot);
        }
        onFetched();
      };
    },
  ),
  canary(
    "checkpoints",
    "fetched-reply-unsaved",
    "a reply that a peer has sent stays in memory",
    "had a stored reply only in memory",
    (replica) => Object.assign(replica["checkpointer"], { saveReplies: () => {} }),
  ),
  canary(
    "replacements",
    "late-rejection-counts",
    "a rejection of a file's earlier time still counts after the time was corrected",
    "other replicas expect another data file",
    ({ watch }) => Object.assign(watch["stamps"], { forget: () => {} }),
  ),
  canary(
    "deposed",
    "read-without-quorum",
    "a primary answers reads without asking whether it still leads",
    "a read misses",
    ({ primary }) =>
      Object.defineProperty(primary["parts"].readIndex, "hasQuorum", { value: true }),
  ),
  canary(
    "reads",
    "confirmation-serves-later",
    "a confirmation counts for rounds that began after its question",
    "a read misses",
    ({ readIndex }) => {
      const onConfirmation = readIndex["onConfirmation"].bind(readIndex);
      readIndex["onConfirmation"] = (_, from) => onConfirmation(readIndex["begun"], from);
    },
  ),
  canary(
    "reads",
    "index-serves-later",
    "a follower uses an index for rounds that began after its question",
    "a read misses",
    ({ readIndex }) => {
      const onIndex = readIndex["onIndex"].bind(readIndex);
      readIndex["onIndex"] = (_, op) => onIndex(readIndex["begun"], op);
    },
  ),
  canary(
    "reads",
    "asker-joins-open-round",
    "a primary answers a question with a round that had begun before it arrived",
    "a read misses",
    ({ readIndex }) => {
      const noteAsker = readIndex["noteAsker"].bind(readIndex);
      readIndex["noteAsker"] = (next, ...question) =>
        noteAsker(readIndex["isOpen"] ? next - 1 : next, ...question);
    },
  ),
];
