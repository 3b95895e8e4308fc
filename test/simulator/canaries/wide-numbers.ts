/** Bugs in arithmetic on 32-bit words. They show only near 2^128 or in the upper bits of a field. */

import { accountRecord, transferRecord } from "../../../src/protocol/records.ts";
import { TransferStatus } from "../../../src/protocol/status.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { replacing } from "./patch.ts";

const account = accountRecord.word;
const transfer = transferRecord.word;

const pendingIgnoresPosted: Canary = {
  name: "pending-ignores-posted",
  what: "a pending transfer checks only the pending balances for overflow",
  replicasMin: 1,
  install({ stateMachine }) {
    const creator = stateMachine["creates"]["transfers"];
    const checkOverflow = creator["checkOverflow"].bind(creator);
    creator["checkOverflow"] = (isPending, ...accounts) => {
      const status = checkOverflow(isPending, ...accounts);
      const ofPending =
        status === TransferStatus.overflowsDebitsPending ||
        status === TransferStatus.overflowsCreditsPending;
      return isPending && !ofPending ? 0 : status;
    };
  },
};

const signedBalanceLimit: Canary = {
  name: "signed-balance-limit",
  what: "balance limits compare signed 128-bit numbers",
  replicasMin: 1,
  install({ stateMachine }) {
    const creator = stateMachine["creates"]["transfers"];
    const exceeds = creator["exceeds"].bind(creator);
    creator["exceeds"] = (words, pending, posted, limit) => {
      const unsigned = exceeds(words, pending, posted, limit);
      const signsDiffer = (creator["sum"][3]! ^ words[limit + 3]!) < 0;
      return unsigned !== signsDiffer;
    };
  },
};

const signedBalancing: Canary = {
  name: "signed-balancing",
  what: "balancing treats funds of 2^127 or more as negative",
  replicasMin: 1,
  overrides: directed.vastAmounts,
  install({ stateMachine }) {
    const creator = stateMachine["creates"]["transfers"];
    const cap = creator["cap"].bind(creator);
    creator["cap"] = (...balances) => {
      cap(...balances);
      if (creator["sum"][3]! >>> 31 === 1) creator["amount"].fill(0);
    };
  },
};

const inheritByLowWord: Canary = {
  name: "inherit-by-low-word",
  what: "a post inherits user_data_64 if its lower half is zero",
  replicasMin: 1,
  overrides: directed.mistakes,
  install({ stateMachine }) {
    const twoPhase = stateMachine["creates"]["transfers"]["twoPhase"];
    const state = stateMachine["state"];
    const inherit = twoPhase["inherit"].bind(twoPhase);
    twoPhase["inherit"] = (...pending) => {
      const { tailWords, tailAt } = state.transfers;
      const at = tailAt + transfer.userData64;
      if (tailWords[at] === 0) tailWords[at + 1] = 0;
      inherit(...pending);
    };
  },
};

const existsByLowWord: Canary = {
  name: "exists-by-low-word",
  what: "duplicate accounts compare half of user_data_64",
  replicasMin: 1,
  install({ stateMachine }) {
    const accounts = stateMachine["creates"]["accounts"];
    const state = stateMachine["state"];
    const exists = accounts["exists"].bind(accounts);
    const high = account.userData64 + 1;
    accounts["exists"] = (words, at, row) => {
      const stored = state.accountWords(row)[state.accountAt(row) + high]!;
      return replacing(words, at + high, stored, () => exists(words, at, row));
    };
  },
};

export const wideNumberCanaries: readonly Canary[] = [
  pendingIgnoresPosted,
  signedBalanceLimit,
  signedBalancing,
  inheritByLowWord,
  existsByLowWord,
];
