/**
 * Counts the steps of view changes, repair, state sync and recovery from outside: the methods of the classes that take
 * them, each with its outcomes if it answers yes or no, or with one of a few numbers. Their branches are mostly
 * methods of their own. What is added to a class later on is counted without a word here.
 *
 * The classes of this process are changed once, for all replicas; nothing that they do is. Left out is what every
 * tick calls.
 */

import { Checkpointer } from "../../../src/consensus/checkpointer.ts";
import { ClientRequests } from "../../../src/consensus/clients/client-requests.ts";
import { Verdict } from "../../../src/consensus/clients/request-checks.ts";
import { Follower } from "../../../src/consensus/follower.ts";
import { HeaderChain } from "../../../src/consensus/log/header-chain.ts";
import { PeerFormats } from "../../../src/consensus/membership/peer-formats.ts";
import { PeerWatch } from "../../../src/consensus/membership/peer-watch.ts";
import { BlockRepair } from "../../../src/consensus/repair/block-repair.ts";
import { BlockServing } from "../../../src/consensus/repair/block-serving.ts";
import { CheckpointFetching } from "../../../src/consensus/repair/checkpoint-fetching.ts";
import { LogRepair } from "../../../src/consensus/repair/log-repair.ts";
import { ReplyRepair } from "../../../src/consensus/repair/reply-repair.ts";
import { StateSync } from "../../../src/consensus/repair/state-sync.ts";
import { LogEnds } from "../../../src/consensus/view/log-ends.ts";
import { LogDecision, NewLog } from "../../../src/consensus/view/new-log.ts";
import { TakingOver } from "../../../src/consensus/view/taking-over.ts";
import { ViewAnswers } from "../../../src/consensus/view/view-answers.ts";
import { ViewChange } from "../../../src/consensus/view/view-change.ts";
import { ViewQuestions } from "../../../src/consensus/view/view-questions.ts";
import { EvictionReason } from "../../../src/protocol/status.ts";
import { CheckpointFetch } from "../../../src/storage/checkpoint/checkpoint-fetch.ts";
import { RepairQueue } from "../../../src/storage/grid/repair-queue.ts";
import { hit, situation } from "./hits.ts";

const watched = [
  Follower,
  BlockRepair,
  RepairQueue,
  BlockServing,
  CheckpointFetch,
  CheckpointFetching,
  HeaderChain,
  LogEnds,
  LogRepair,
  NewLog,
  PeerFormats,
  PeerWatch,
  ReplyRepair,
  StateSync,
  TakingOver,
  ViewAnswers,
  ViewChange,
  ViewQuestions,
];

/** Methods that answer with a number, and what it means. */
const answers: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "NewLog.decide": LogDecision,
};

type Method = (this: unknown, ...args: unknown[]) => unknown;

function watchFollowerVerdicts(): void {
  const { evict, ...others } = Verdict;
  const verdicts = { ...others, ended: evict + EvictionReason.noSession };
  const outcomes: number[] = [];
  for (const [name, verdict] of Object.entries(verdicts)) {
    outcomes[verdict] = situation(`request at a backup: ${name}`);
  }
  const judge = ClientRequests.prototype["judge"];
  ClientRequests.prototype["judge"] = function (this: ClientRequests, request) {
    const verdict = judge.call(this, request);
    if (!this["state"].isNormalPrimary) hit(outcomes[verdict]!);
    return verdict;
  };
}

function watchEarlyCheckpoints(): void {
  const early = situation("a checkpoint finishes before its deadline");
  const isDue = Checkpointer.prototype["isDue"];
  Checkpointer.prototype["isDue"] = function (this: Checkpointer, op) {
    const due = isDue.call(this, op);
    if (due && op - this.frozenOp < Math.floor((this["options"].interval * 3) / 4)) hit(early);
    return due;
  };
}

export function watchMethods(): void {
  watchEarlyCheckpoints();
  watchFollowerVerdicts();
  for (const part of watched) {
    const { prototype } = part;
    // The keys of `coverage` are released, and `--add-to` sums by them.
    const name = part === Follower ? "Backup" : part.name;
    for (const [key, { value }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      if (
        typeof value !== "function" ||
        key === "constructor" ||
        /^(tick|assertInvariants)/.test(key)
      )
        continue;
      Object.defineProperty(prototype, key, {
        value: counting(`${name}.${key}`, value as Method),
        configurable: true,
        writable: true,
      });
    }
  }
}

function counting(name: string, method: Method): Method {
  const called = situation(name);
  const numbered = answers[name];
  if (numbered !== undefined) {
    const outcomes: number[] = [];
    for (const [answer, number] of Object.entries(numbered)) {
      outcomes[number] = situation(`${name}: ${answer}`);
    }
    return function (...args) {
      const result = method.apply(this, args);
      hit(called);
      hit(outcomes[result as number]!);
      return result;
    };
  }
  /** Known when it has answered for the first time. */
  let yes = -1;
  let no = -1;
  return function (...args) {
    const result = method.apply(this, args);
    hit(called);
    if (typeof result === "boolean") {
      if (yes === -1) {
        yes = situation(`${name}: yes`);
        no = situation(`${name}: no`);
      }
      hit(result ? yes : no);
    }
    return result;
  };
}
