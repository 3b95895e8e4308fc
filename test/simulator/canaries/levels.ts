/** Mistakes about format levels, the raise from one to the next, and what level 2 adds. */

import {
  levelFirst,
  levelLatest,
  levelServed,
  settingsFirst,
  settingsOf,
} from "../../../src/core/format-level.ts";
import { frame } from "../../../src/wire/header.ts";
import * as directed from "../seeds/directed.ts";
import { type Canary, later } from "./canary.ts";
import { replacing } from "./patch.ts";

/** The last word of the ledger's snapshot at level 1, which is reserved. */
const reservedWord = 7;

/** Today's replicas all agree on the new layout and read it back, so only the old release's code can object. */
const layoutWithoutLevel: Canary = {
  name: "layout-without-level",
  what: "the ledger's snapshot gains a field without a new level",
  replicasMin: 3,
  overrides: directed.oldPrimary,
  install({ stateMachine, storage }) {
    const { snapshot, restore } = stateMachine;
    stateMachine.snapshot = (target, at) => {
      const result = snapshot.call(stateMachine, target, at);
      if (storage.settings.level === levelFirst) target[at + reservedWord] = storage.accounts.count;
      return result;
    };
    stateMachine.restore = (source, at, ...rest) => {
      const copy = source.slice();
      if (storage.settings.level === levelFirst) copy[at + reservedWord] = 0;
      return restore.call(stateMachine, copy, at, ...rest);
    };
  },
};

const raiseWithoutStandbys: Canary = {
  name: "raise-without-standbys",
  what: "the primary raises the level without asking standbys",
  replicasMin: 3,
  install({ replica }) {
    const poll = replica.levels["poll"];
    const { onMessage } = poll;
    poll.onMessage = (message, report) => {
      poll["unanswered"] &= (1 << replica.replicaCount) - 1;
      const fromStandby = message.bytes[frame.at.replica]! >= replica.replicaCount;
      if (!fromStandby) onMessage.call(poll, message, report);
    };
  },
};

const staleLevelReport: Canary = {
  name: "stale-level-report",
  what: "a member that has once allowed a level is not waited for again",
  objection: /is not ready for it/,
  replicasMin: 3,
  install({ replica }) {
    const poll = replica.levels["poll"];
    const { onMessage } = poll;
    let allowed = 0;
    poll.onMessage = (message, report) => {
      const bit = 1 << message.bytes[frame.at.replica]!;
      allowed = report.max === levelLatest.number ? allowed | bit : allowed & ~bit;
      if (poll["askedReady"] === 0) poll["unanswered"] &= ~allowed;
      onMessage.call(poll, message, report);
    };
  },
};

const raiseBeforeDurable: Canary = {
  name: "raise-before-durable",
  what: "the raise is journaled while the file's new version is still being written",
  objection: /in a file that an earlier release opens/,
  replicasMin: 1,
  install({ superblock }, context) {
    const { updateFileVersion } = superblock;
    superblock.updateFileVersion = (value, onDone) => {
      updateFileVersion.call(superblock, value, () => {});
      Object.defineProperty(superblock, "fileVersion", { value });
      later(context, onDone);
    };
  },
};

const servesOldLog: Canary = {
  name: "serves-old-log",
  what: "a replica takes requests before its log has reached the level that it serves",
  objection: /(prepares op \d+|answers a request) at level/,
  replicasMin: 3,
  overrides: directed.oldPrimary,
  install({ replica }) {
    replica.requests["awaitsRaise"] = () => false;
  },
};

const raiseWaitsForAll: Canary = {
  name: "raise-waits-for-all",
  what: "the raise of an old log waits for absent members",
  objection: /no progress|has waited|no answer/,
  replicasMin: 3,
  overrides: directed.raiseByCore,
  install({ replica: { levels } }) {
    const own = Object.getPrototypeOf(levels);
    Object.defineProperty(levels, "due", {
      get: () => (levels["poll"].agreed === null ? null : Reflect.get(own, "due", levels)),
    });
  },
};

const raiseWaitsForNobody: Canary = {
  name: "raise-waits-for-nobody",
  what: "the raise to the latest level is logged without the agreement of the other members",
  objection: /nobody has asked for it|is not ready for it/,
  replicasMin: 3,
  install({ replica }) {
    const { levels } = replica;
    Object.defineProperty(levels["poll"], "agreed", {
      get() {
        if (levels.level < levelServed.number || levels.max < levelLatest.number) return null;
        levels.guard.prepareFor(levelLatest.number);
        return replica.superblock.isReadyFor(levelLatest.number) ? levelLatest : null;
      },
    });
  },
};

const marksFileAlone: Canary = {
  name: "marks-file-alone",
  what: "a member raises the version of its file before any peer is known to follow",
  objection: /nobody has asked for it/,
  replicasMin: 3,
  overrides: directed.upgradeOfOne,
  install({ replica }) {
    const { levels } = replica;
    const { tick } = levels;
    levels.tick = () => {
      if (replica.stateOpen) levels.guard.prepareFor(levelServed.number);
      tick.call(levels);
    };
  },
};

const syncKeepsVersion: Canary = {
  name: "sync-keeps-version",
  what: "a replacement syncs to a raised cluster without raising the version of its file",
  replicasMin: 3,
  install({ superblock }) {
    if (superblock.recovering) superblock.isReadyFor = () => true;
  },
};

const raiseUnasked: Canary = {
  name: "raise-unasked",
  what: "a single server is raised although its file holds it back",
  replicasMin: 1,
  install({ replica }, { place }) {
    if (place.launch.levelMax !== undefined) return;
    Object.assign(replica.levels, { max: levelLatest.number });
  },
};

const forgetLevel: Canary = {
  name: "forget-level",
  what: "a restart returns to level 1",
  replicasMin: 1,
  install({ stateMachine, storage }) {
    const { open } = stateMachine;
    stateMachine.open = (onDone) => {
      storage.settings = settingsFirst;
      return open.call(stateMachine, onDone);
    };
  },
};

const ownBudget: Canary = {
  name: "own-budget",
  what: "a restart takes the budget of changed pages from its flag, not from the checkpoint",
  replicasMin: 3,
  install({ stateMachine, storage }, { place }) {
    const { open } = stateMachine;
    stateMachine.open = (onDone) => {
      storage.settings = settingsOf(storage.settings.level, place.launch.changedPagesMax);
      return open.call(stateMachine, onDone);
    };
  },
};

const raiseDropsHolds: Canary = {
  name: "raise-drops-holds",
  what: "pending transfers from before the raise never expire",
  replicasMin: 1,
  overrides: directed.holdsAtRaise,
  install({ stateMachine }) {
    const state = stateMachine["state"];
    const { closeQueue } = state;
    state.closeQueue = () => {
      while (state.expiryQueue.count > 0) state.expiryQueue.pop();
      closeQueue.call(state);
    };
  },
};

const pulseSkipsEntry: Canary = {
  name: "pulse-skips-entry",
  what: "a pulse resumes behind its position in the expiry index",
  replicasMin: 1,
  install({ stateMachine }) {
    const cursor = stateMachine["expiry"]["due"]["cursor"];
    const { open } = cursor;
    cursor.open = (index, key, at, row) => open.call(cursor, index, key, at, row + 1);
  },
};

const handSurvivesFreeze: Canary = {
  name: "hand-survives-freeze",
  what: "the choice of early pages continues across a checkpoint, but not across a restart",
  replicasMin: 3,
  install({ storage }) {
    const early = storage["early"];
    early.frozen = () => {
      early.pagesSinceFreeze = 0;
    };
  },
};

const earlyKeepsOldPage: Canary = {
  name: "early-keeps-old-page",
  what: "a page that is written early stays live in its old block",
  replicasMin: 1,
  install({ storage }) {
    const early = storage["early"];
    const { place } = early;
    early.place = () => {
      replacing(
        early["space"],
        "kill",
        () => {},
        () => place.call(early),
      );
    };
  },
};

export const levelCanaries: readonly Canary[] = [
  layoutWithoutLevel,
  raiseWithoutStandbys,
  staleLevelReport,
  raiseBeforeDurable,
  servesOldLog,
  raiseWaitsForAll,
  raiseWaitsForNobody,
  marksFileAlone,
  syncKeepsVersion,
  raiseUnasked,
  forgetLevel,
  ownBudget,
  raiseDropsHolds,
  pulseSkipsEntry,
  handSurvivesFreeze,
  earlyKeepsOldPage,
];
