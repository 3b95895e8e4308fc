/** Bugs at the borders between the words of a wide number: a lost carry or borrow, a sign bit, a word left out. */

import { u64CompareAt, u128Compare } from "../../../src/core/u128.ts";
import { accountRecord, TransferFlag, transferRecord } from "../../../src/protocol/records.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { replacing } from "./patch.ts";

const account = accountRecord.word;
const transfer = transferRecord.word;
const wordMax = 0xffff_ffff;

/** A pending transfer with a timeout of 2^31 seconds or more expires at once, or fails with `overflows_timeout`. */
const signedTimeout: Canary = {
  name: "signed-timeout",
  what: "a timeout is read as a signed number",
  replicasMin: 1,
  install({ stateMachine }) {
    const state = stateMachine["state"];
    const computeExpiry = state.computeExpiry.bind(state);
    state.computeExpiry = (time, timeAt, words, at) => {
      computeExpiry(time, timeAt, words, at);
      // 2^32 seconds earlier.
      if (words[at]! >>> 31 === 1) state.expiresAt[1] = state.expiresAt[1]! - 1_000_000_000;
    };
  },
};

/**
 * The timestamps of a batch cross a multiple of 2^32 ns. Its first events are dated 4.3 s ahead, so timestamps no
 * longer ascend with the rows, and every replica stops at that op.
 */
const eventTimeNoBorrow: Canary = {
  name: "event-time-no-borrow",
  what: "an event's timestamp does not borrow from the upper word of its request's",
  replicasMin: 1,
  install({ stateMachine }) {
    const request = stateMachine["request"];
    const copyEventTime = request.copyEventTime.bind(request);
    request.copyEventTime = (event, target) => {
      copyEventTime(event, target);
      target[1] = request.timestamp[1]!;
    };
  },
};

/** The same for the expiries of one pulse. */
const expiryTimeNoBorrow: Canary = {
  name: "expiry-time-no-borrow",
  what: "an expiry's timestamp does not borrow from the upper word of its pulse's",
  replicasMin: 1,
  overrides: directed.pulsesOnBorder,
  install({ stateMachine }) {
    const expiry = stateMachine["expiry"];
    const expire = expiry.expire.bind(expiry);
    expiry.expire = (row) => {
      stateMachine["state"].eventTime[1] = stateMachine["request"].timestamp[1]!;
      expire(row);
    };
  },
};

/** A post of 2^128 − 2 posts the whole pending amount instead of failing with `exceeds_pending_transfer_amount`. */
const maxIgnoresLowWord: Canary = {
  name: "max-ignores-low-word",
  what: "a post recognizes AMOUNT_MAX by its upper three words",
  replicasMin: 1,
  overrides: directed.mistakes,
  install({ stateMachine }) {
    const twoPhase = stateMachine["creates"]["transfers"]["twoPhase"];
    const create = twoPhase.create.bind(twoPhase);
    twoPhase.create = (words, at, event, flags) => {
      const low = at + transfer.amount;
      const posts = (flags & TransferFlag.postPendingTransfer) !== 0;
      const nearMax = words.subarray(low + 1, low + 4).every((word) => word === wordMax);
      if (!posts || !nearMax) return create(words, at, event, flags);
      return replacing(words, low, wordMax, () => create(words, at, event, flags));
    };
  },
};

/** A post takes a posted balance across a multiple of 2^64, and 2^64 units vanish from that account. */
const postDropsCarry: Canary = {
  name: "post-drops-carry",
  what: "a post adds the two halves of its amount without the carry between them",
  replicasMin: 1,
  overrides: directed.vastAmounts,
  install({ stateMachine }) {
    const twoPhase = stateMachine["creates"]["transfers"]["twoPhase"];
    const state = stateMachine["state"];
    const post = twoPhase["post"].bind(twoPhase);
    const dropCarry = (row: number, field: number): void => {
      const words = state.accountWords(row);
      const at = state.accountAt(row) + field;
      // A sum that has wrapped is below what was added.
      if (u64CompareAt(words, at, twoPhase["amount"], 0) >= 0) return;
      if (words[at + 2] === 0) words[at + 3] = words[at + 3]! - 1;
      words[at + 2] = words[at + 2]! - 1;
    };
    twoPhase["post"] = (debitRow, creditRow) => {
      post(debitRow, creditRow);
      dropCarry(debitRow, account.debitsPosted);
      dropCarry(creditRow, account.creditsPosted);
    };
  },
};

/** A balancing transfer from an overdrawn account moves its full amount instead of 0. */
const balancingWraps: Canary = {
  name: "balancing-wraps",
  what: "balancing ignores the borrow, so negative funds wrap to almost 2^128",
  replicasMin: 1,
  install({ stateMachine }) {
    const creator = stateMachine["creates"]["transfers"];
    const cap = creator["cap"].bind(creator);
    creator["cap"] = (...balances) => {
      const amount = creator["amount"];
      const wanted = amount.slice();
      cap(...balances);
      const funds = creator["sum"];
      amount.set(u128Compare(funds, 0, wanted, 0) < 0 ? funds : wanted);
    };
  },
};

export const carryCanaries: readonly Canary[] = [
  signedTimeout,
  eventTimeNoBorrow,
  expiryTimeNoBorrow,
  maxIgnoresLowWord,
  postDropsCarry,
  balancingWraps,
];
