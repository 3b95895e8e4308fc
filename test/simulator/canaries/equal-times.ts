/** Bugs that show only when two timestamps are exactly equal. */

import { u64CompareAt } from "../../../src/core/u128.ts";
import { transferRecord } from "../../../src/protocol/records.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { patchQueries } from "./patch.ts";

const pulseSkipsEqual: Canary = {
  name: "pulse-skips-equal",
  what: "a pulse skips a transfer that expires at the pulse's timestamp",
  replicasMin: 1,
  overrides: directed.exactExpiries,
  install({ stateMachine }) {
    const due = stateMachine["expiry"]["due"];
    const mayTake = due["mayTake"].bind(due);
    due["mayTake"] = (time, at) => mayTake(time, at) && u64CompareAt(time, at, due["time"], 0) < 0;
  },
};

/** `pulse-skips-equal` is found at later levels, where a pulse walks the expiry index instead of the queue. */
const queueSkipsEqual: Canary = {
  name: "queue-skips-equal",
  what: "at level 1 alone, a pulse skips a transfer that expires at the pulse's timestamp",
  replicasMin: 1,
  overrides: directed.exactExpiriesAtLevel1,
  install({ stateMachine, storage }) {
    const due = stateMachine["expiry"]["due"];
    const mayTake = due["mayTake"].bind(due);
    due["mayTake"] = (time, at) =>
      mayTake(time, at) &&
      (storage.settings.level.indexesExpiries || u64CompareAt(time, at, due["time"], 0) < 0);
  },
};

const importAtBatchTime: Canary = {
  name: "import-at-batch-time",
  what: "an imported event may have its batch's timestamp",
  replicasMin: 1,
  overrides: directed.importsAtOneTime,
  install({ stateMachine }) {
    const creates = stateMachine["creates"];
    const check = creates["checkTimestamp"].bind(creates);
    creates["checkTimestamp"] = (words, at, imported, imports) => {
      const status = check(words, at, imported, imports);
      if (status !== imports.mustNotAdvance) return status;
      const timeAt = at + transferRecord.word.timestamp;
      return u64CompareAt(words, timeAt, creates["lastTime"], 0) === 0 ? 0 : status;
    };
  },
};

const importAtLastTime: Canary = {
  name: "import-at-last-time",
  what: "an imported transfer reuses the last transfer's timestamp",
  replicasMin: 1,
  install({ stateMachine }) {
    const state = stateMachine["state"];
    const prefetches = stateMachine["prefetches"];
    const regresses = prefetches.timeRegresses.bind(prefetches);
    prefetches.timeRegresses = (event, words, at) =>
      regresses(event, words, at) && u64CompareAt(words, at, state.lastTransferTime, 0) !== 0;
  },
};

const importAtTransferTime: Canary = {
  name: "import-at-transfer-time",
  what: "an imported account reuses a transfer's timestamp",
  replicasMin: 1,
  install({ stateMachine }) {
    stateMachine["creates"]["accounts"]["prefetch"].timeTaken = () => false;
  },
};

const emptyInstant: Canary = {
  name: "empty-instant",
  what: "a filter with equal minimum and maximum timestamps is invalid",
  replicasMin: 1,
  overrides: directed.queries,
  install({ stateMachine }) {
    patchQueries(stateMachine, (run) => {
      for (const { filter } of [run["transfers"]["scan"], run["accounts"]["scan"]]) {
        const rangeValid = filter["rangeValid"].bind(filter);
        filter["rangeValid"] = () =>
          rangeValid() && !(filter.hasMax && u64CompareAt(filter.min, 0, filter.max, 0) === 0);
      }
    });
  },
};

const changesExcludeMax: Canary = {
  name: "changes-exclude-max",
  what: "change events omit the event at the maximum timestamp",
  replicasMin: 1,
  install({ stateMachine }) {
    patchQueries(stateMachine, (run) => {
      const search = run["changes"]["search"];
      search.lastAtOrBelow = (index) => search.firstAtOrAbove(index) - 1;
    });
  },
};

export const equalTimeCanaries: readonly Canary[] = [
  pulseSkipsEqual,
  queueSkipsEqual,
  importAtBatchTime,
  importAtLastTime,
  importAtTransferTime,
  emptyInstant,
  changesExcludeMax,
];
