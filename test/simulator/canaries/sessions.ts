/** Mistakes about clients and the promise that each request is executed once. */
import { Verdict } from "../../../src/consensus/clients/request-checks.ts";
import { u64ReadNumber } from "../../../src/core/u128.ts";
import { EvictionReason } from "../../../src/protocol/status.ts";
import { requestHeader } from "../../../src/wire/header.ts";
import type { Canary } from "./canary.ts";

export const forgetSessions: Canary = {
  name: "forget-sessions",
  what: "a restart begins with an empty session table",
  replicasMin: 1,
  install(parts) {
    parts.sessions.restore = () => true;
  },
};

export const loseRepeatedReply: Canary = {
  name: "lose-repeated-reply",
  what: "a request that comes again is not answered",
  objection: /client \d+ for [0-9a-f]{8}\/\d+ \w+|[0-9a-f]{8}\/\d+ \w+.* of client \d+ has/,
  replicasMin: 1,
  install(parts) {
    const { port } = parts.replica as unknown as { port: { repeatReply(slot: number): void } };
    port.repeatReply = () => {};
  },
};

export const evictYoungest: Canary = {
  name: "evict-youngest",
  what: "a new session pushes out the one that was used last",
  replicasMin: 1,
  install({ sessions }) {
    const isOlder = sessions["isOlder"].bind(sessions);
    sessions["isOlder"] = (slot, other) => !isOlder(slot, other);
  },
};

export const evictConnected: Canary = {
  name: "evict-connected",
  what: "a new session pushes out the idlest, even if that is connected and another is not",
  objection: /evicts the connected client/,
  replicasMin: 1,
  overrides: { streams: true },
  install({ replica }) {
    replica.presence.compare = () => 0;
  },
};

export const endUnknownSessions: Canary = {
  name: "end-unknown-sessions",
  what: "a follower says of a session that it has not seen begin that it has ended",
  replicasMin: 3,
  install({ replica }) {
    const { requests } = replica;
    const judge = requests["judge"].bind(requests);
    requests["judge"] = (request) => {
      const verdict = judge(request);
      if (replica.isNormalPrimary) return verdict;
      const session = u64ReadNumber(request.words, requestHeader.word.session);
      const unseen = verdict === Verdict.drop && session > replica.commitMin;
      return unseen ? Verdict.evict + EvictionReason.noSession : verdict;
    };
  },
};
