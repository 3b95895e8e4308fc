/** Mistakes of the state machine. */

import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import {
  u64AddNumber,
  u64CompareAt,
  u128Add,
  u128Equal,
  u128IsMax,
} from "../../../src/core/u128.ts";
import type { Filter } from "../../../src/ledger/filter.ts";
import type { QueryRun } from "../../../src/ledger/query-run.ts";
import type { TransferCreator } from "../../../src/ledger/transfers.ts";
import { Operation } from "../../../src/protocol/operations.ts";
import { accountRecord, transferRecord } from "../../../src/protocol/records.ts";
import { TransferStatus } from "../../../src/protocol/status.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";

export const wallClockExpiry: Canary = {
  name: "wall-clock-expiry",
  what: "pending transfers expire by the replica's own clock instead of the log's timestamps",
  replicasMin: 1,
  install(parts, { place }) {
    const { stateMachine } = parts;
    const prefetch = stateMachine.prefetch.bind(stateMachine);
    const wall = new Uint32Array(2);
    stateMachine.prefetch = (operation, low, high, ...rest) => {
      if (operation !== Operation.pulse) return prefetch(operation, low, high, ...rest);
      place.clock.wallNs(wall, 0);
      return prefetch(operation, wall[0]!, wall[1]!, ...rest);
    };
  },
};

interface UndoParts {
  accountCopyCount: number;
  rollBack(): void;
}

export const shortRollback: Canary = {
  name: "short-rollback",
  what: "a broken chain of linked events leaves its last change of an account",
  replicasMin: 1,
  install(parts) {
    const { state } = parts.stateMachine as unknown as { state: { undo: UndoParts } };
    const { undo } = state;
    const rollBack = undo.rollBack.bind(undo);
    undo.rollBack = () => {
      if (undo.accountCopyCount > 0) undo.accountCopyCount -= 1;
      rollBack();
    };
  },
};

export const kernelKeepsChain: Canary = {
  name: "kernel-keeps-chain",
  what: "when the kernel undoes a chain, its first amount stays in the posted debits",
  replicasMin: 2,
  overrides: directed.brokenChains,
  install({ stateMachine }) {
    const state = stateMachine["state"];
    const { kernel } = stateMachine["prefetches"];
    if (kernel === null) return;
    const createRun = kernel["createRun"].bind(kernel);
    kernel["createRun"] = (request, prefetched, event, row, count) => {
      const { reply } = request;
      const resultAt = (index: number): number => request.replyWordAt + 4 * (event + index);
      reply.fill(0, resultAt(0), resultAt(count));
      const kept = createRun(request, prefetched, event, row, count);
      // Only an event that was undone has a result beyond those that were kept.
      if (kept === count || reply[resultAt(kept) + 2] === 0) return kept;
      const debit = prefetched.accountRows[2 * (event + kept - prefetched.blockFirst)]!;
      const account = state.accountWords(debit);
      const at = state.accountAt(debit) + accountRecord.word.debitsPosted;
      const amountAt = request.wordAt + 32 * (event + kept) + words.amount;
      u128Add(account, at, account, at, request.words, amountAt);
      return kept;
    };
  },
};

export const chainGoesOn: Canary = {
  name: "chain-goes-on",
  what: "the fast path executes the rest of a broken chain",
  replicasMin: 1,
  install({ stateMachine }) {
    const plain = stateMachine["creates"]["plain"];
    const breakChain = plain["breakChain"].bind(plain);
    plain["breakChain"] = (request, first, failed) => {
      breakChain(request, first, failed);
      return failed;
    };
  },
};

// ── Order and edges of the checks of transfers ─────────────────────────────────────────────────

const words = transferRecord.word;

/** Gives a status that is checked later, where both would be right but for the order. */
export const codeBeforeLedger: Canary = {
  name: "code-before-ledger",
  what: "of a post with another ledger and another code, the code is named",
  replicasMin: 1,
  overrides: directed.mistakes,
  install(parts) {
    const twoPhase = creatorOf(parts)["twoPhase"];
    const mismatch = twoPhase["mismatch"].bind(twoPhase);
    twoPhase["mismatch"] = (event, at, p, pAt) => {
      const status = mismatch(event, at, p, pAt);
      if (status !== TransferStatus.pendingTransferHasDifferentLedger) return status;
      const code = event[at + words.code]! & 0xffff;
      const differs = code !== 0 && code !== (p[pAt + words.code]! & 0xffff);
      return differs ? TransferStatus.pendingTransferHasDifferentCode : status;
    };
  },
};

export const codeBeforeTimeout: Canary = {
  name: "code-before-timeout",
  what: "of a transfer without a code and with a timeout that it must not have, the code is named",
  replicasMin: 1,
  install(parts) {
    const creator = creatorOf(parts);
    const checkFields = creator["checkFields"].bind(creator);
    creator["checkFields"] = (event, at, flags) => {
      const status = checkFields(event, at, flags);
      if (status !== TransferStatus.timeoutReservedForPendingTransfer) return status;
      const missing = (event[at + words.code]! & 0xffff) === 0;
      return missing ? TransferStatus.codeMustNotBeZero : status;
    };
  },
};

export const ledgerBeforeUserData: Canary = {
  name: "ledger-before-user-data",
  what: "of a transfer that exists with another user_data_32 and another ledger, the ledger is named",
  replicasMin: 1,
  overrides: directed.mistakes,
  install(parts) {
    const existing = creatorOf(parts)["existing"];
    const compare = existing["compareOrdinary"].bind(existing);
    existing["compareOrdinary"] = (event, at, e, eAt) => {
      const status = compare(event, at, e, eAt);
      if (status !== TransferStatus.existsWithDifferentUserData32) return status;
      const differs = event[at + words.ledger] !== e[eAt + words.ledger];
      return differs ? TransferStatus.existsWithDifferentLedger : status;
    };
  },
};

/** Changes what the checks for overflows conclude. */
function overflows(
  name: string,
  what: string,
  conclude: (status: number, amount: Uint32Array, debit: Uint32Array, debitAt: number) => number,
): Canary {
  return {
    name,
    what,
    replicasMin: 1,
    install(parts) {
      const creator = creatorOf(parts);
      const checkOverflow = creator["checkOverflow"].bind(creator);
      creator["checkOverflow"] = (isPending, debit, debitAt, credit, creditAt) => {
        const status = checkOverflow(isPending, debit, debitAt, credit, creditAt);
        return conclude(status, creator["amount"], debit, debitAt);
      };
    },
  };
}

export const creditsOverflow = {
  ...overflows(
    "credits-overflow",
    "pending and posted credits together may exceed 128 bits",
    (status) => (status === TransferStatus.overflowsCredits ? 0 : status),
  ),
  overrides: directed.vastAmounts,
};

export const fullOverflows = overflows(
  "full-overflows",
  "posted debits of 2^128 − 1 count as too many",
  (status, amount, debit, debitAt) => {
    if (status !== 0) return status;
    u128Add(sum, 0, amount, 0, debit, debitAt + accountRecord.word.debitsPosted);
    return u128IsMax(sum, 0) ? TransferStatus.overflowsDebitsPosted : status;
  },
);
const sum = new Uint32Array(4);

export const shortWayTooFar: Canary = {
  name: "short-way-too-far",
  what: "sums are not checked as long as all amounts are below 2^127",
  replicasMin: 1,
  overrides: directed.vastAmounts,
  install(parts) {
    const creator = creatorOf(parts);
    const checkOverflow = creator["checkOverflow"].bind(creator);
    const { debitsPending, debitsPosted, creditsPending, creditsPosted } = accountRecord.word;
    creator["checkOverflow"] = (isPending, debit, debitAt, credit, creditAt) => {
      const tops =
        creator["amount"][3]! |
        debit[debitAt + debitsPending + 3]! |
        debit[debitAt + debitsPosted + 3]! |
        credit[creditAt + creditsPending + 3]! |
        credit[creditAt + creditsPosted + 3]!;
      if (tops >>> 31 === 0) return 0;
      return checkOverflow(isPending, debit, debitAt, credit, creditAt);
    };
  },
};

export const limitIsTooMuch: Canary = {
  name: "limit-is-too-much",
  what: "an account with a limit cannot give all that it has",
  replicasMin: 1,
  install(parts) {
    const creator = creatorOf(parts);
    const exceeds = creator["exceeds"].bind(creator);
    creator["exceeds"] = (account, pending, posted, limit) => {
      if (exceeds(account, pending, posted, limit)) return true;
      return u128Equal(creator["sum"], 0, account, limit);
    };
  },
};

export const expiresLate: Canary = {
  name: "expires-late",
  what: "what expires at the very time of a post can be posted",
  replicasMin: 1,
  overrides: directed.exactExpiries,
  install(parts) {
    const twoPhase = creatorOf(parts)["twoPhase"];
    const state = parts.stateMachine["state"];
    const create = twoPhase.create.bind(twoPhase);
    const computeExpiry = state.computeExpiry.bind(state);
    let settles = false;
    twoPhase.create = (...event) => {
      settles = true;
      const status = create(...event);
      settles = false;
      return status;
    };
    state.computeExpiry = (...args) => {
      computeExpiry(...args);
      const { expiresAt } = state;
      if (settles) u64AddNumber(expiresAt, 0, expiresAt[0]!, expiresAt[1]!, 1);
    };
  },
};

export const endlessTimeout: Canary = {
  name: "endless-timeout",
  what: "a timeout may end after the last time that there is",
  replicasMin: 1,
  install(parts) {
    const state = parts.stateMachine["state"];
    const computeExpiry = state.computeExpiry.bind(state);
    state.computeExpiry = (...args) => {
      computeExpiry(...args);
      state.expiresAt[1] = Math.min(state.expiresAt[1]!, 0x7fff_ffff);
    };
  },
};

export const importAtAccountTime: Canary = {
  name: "import-at-account-time",
  what: "a transfer may be imported at the time of an account",
  replicasMin: 1,
  install(parts) {
    const state = parts.stateMachine["state"];
    parts.stateMachine["prefetches"].timeRegresses = (_number, event, at) =>
      u64CompareAt(event, at, state.lastTransferTime, 0) <= 0;
  },
};

// ── Filters ────────────────────────────────────────────────────────────────────────────────────

/** Changes every filter of accounts and transfers that has been read. */
function filters(name: string, what: string, change: (filter: Filter) => void): Canary {
  const changed = new WeakSet<Filter>();
  const mistake = (filter: Filter): void => {
    if (changed.has(filter)) return;
    changed.add(filter);
    for (const read of ["readAccountFilter", "readQueryFilter"] as const) {
      const right = filter[read].bind(filter);
      filter[read] = (event, at) => {
        const valid = right(event, at);
        if (valid) change(filter);
        return valid;
      };
    }
  };
  const listen = (run: QueryRun): QueryRun => {
    const begin = run.begin.bind(run);
    run.begin = (request) => {
      mistake(run["transfers"]["scan"].filter);
      mistake(run["accounts"]["scan"].filter);
      begin(request);
    };
    return run;
  };
  return {
    name,
    what,
    replicasMin: 1,
    install({ stateMachine }) {
      listen(stateMachine["queries"]);
      const createQueryRun = stateMachine.createQueryRun.bind(stateMachine);
      stateMachine.createQueryRun = (onFetched) => listen(createQueryRun(onFetched));
    },
  };
}

export const halfUserData = filters(
  "half-user-data",
  "filters look at the lower half of user_data_64 alone",
  (filter) => {
    filter.userData64High = 0;
  },
);

export const shortLimit = filters("short-limit", "the limits of filters have 16 bits", (filter) => {
  filter.limit &= 0xffff;
});

export const oneMore = filters("one-more", "a query finds one more than its limit", (filter) => {
  filter.limit += 1;
});

function creatorOf(parts: ReplicaParts): TransferCreator {
  return parts.stateMachine["creates"]["transfers"];
}

/** Those of this file. */
export const ledgerCanaries: readonly Canary[] = [
  wallClockExpiry,
  shortRollback,
  kernelKeepsChain,
  chainGoesOn,
  codeBeforeLedger,
  codeBeforeTimeout,
  ledgerBeforeUserData,
  creditsOverflow,
  fullOverflows,
  shortWayTooFar,
  limitIsTooMuch,
  expiresLate,
  endlessTimeout,
  importAtAccountTime,
  halfUserData,
  shortLimit,
  oneMore,
];
