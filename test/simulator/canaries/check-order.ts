/** Bugs in the order of checks, which show only in an event with two errors, and in the limits of queries. */

import { accountRecord, PendingStatus, transferRecord } from "../../../src/protocol/records.ts";
import { AccountStatus, TransferStatus } from "../../../src/protocol/status.ts";
import * as directed from "../seeds/directed.ts";
import type { Canary } from "./canary.ts";
import { patchQueries } from "./patch.ts";

const creditClosedFirst: Canary = {
  name: "credit-closed-first",
  what: "a closed credit account is reported before a closed debit account",
  replicasMin: 1,
  install({ stateMachine }) {
    const creator = stateMachine["creates"]["transfers"];
    const state = stateMachine["state"];
    const create = creator["createOrdinary"].bind(creator);
    creator["createOrdinary"] = (words, at, hash, flags, event) => {
      const status = create(words, at, hash, flags, event);
      if (status !== TransferStatus.debitAccountAlreadyClosed) return status;
      const closed = state.accountIsClosed(creator["prefetch"].creditRow(event));
      return closed ? TransferStatus.creditAccountAlreadyClosed : status;
    };
  },
};

const postedBeforeAmount: Canary = {
  name: "posted-before-amount",
  what: "a post checks for an earlier post before it checks the amount",
  replicasMin: 1,
  install({ stateMachine }) {
    const twoPhase = stateMachine["creates"]["transfers"]["twoPhase"];
    const state = stateMachine["state"];
    const create = twoPhase.create.bind(twoPhase);
    twoPhase.create = (words, at, event, flags) => {
      const status = create(words, at, event, flags);
      if (status !== TransferStatus.exceedsPendingTransferAmount) return status;
      const row = twoPhase["prefetch"].pendingRow(event, words, at + transferRecord.word.pendingId);
      const posted = state.pendingStatusOf(row) === PendingStatus.posted;
      return posted ? TransferStatus.pendingTransferAlreadyPosted : status;
    };
  },
};

const accountCodeFirst: Canary = {
  name: "account-code-first",
  what: "an account's code is checked before its ledger",
  replicasMin: 1,
  overrides: directed.wrongAccounts,
  install({ stateMachine }) {
    const accounts = stateMachine["creates"]["accounts"];
    const create = accounts.create.bind(accounts);
    accounts.create = (words, at, event) => {
      const status = create(words, at, event);
      if (status !== AccountStatus.ledgerMustNotBeZero) return status;
      const missing = (words[at + accountRecord.word.code]! & 0xffff) === 0;
      return missing ? AccountStatus.codeMustNotBeZero : status;
    };
  },
};

const signedChangesLimit: Canary = {
  name: "signed-changes-limit",
  what: "the limit of change events is read as a signed number",
  replicasMin: 1,
  overrides: directed.wideLimits,
  install({ stateMachine }) {
    patchQueries(stateMachine, (run) => {
      const filter = run["changes"]["filter"];
      const read = filter.readChangeEventsFilter.bind(filter);
      filter.readChangeEventsFilter = (words, at) => {
        const valid = read(words, at);
        filter.limit |= 0;
        return valid;
      };
    });
  },
};

const limitPerChunk: Canary = {
  name: "limit-per-chunk",
  what: "the last chunk of change events ignores how many were already returned",
  replicasMin: 1,
  install({ stateMachine }) {
    patchQueries(stateMachine, (run) => {
      const changes = run["changes"];
      const choose = changes["choose"].bind(changes);
      changes["choose"] = () => {
        const limit = changes["limit"];
        const { count } = changes["reply"];
        if (count < limit) changes["limit"] += count;
        const more = choose();
        changes["limit"] = limit;
        return more;
      };
    });
  },
};

export const checkOrderCanaries: readonly Canary[] = [
  creditClosedFirst,
  postedBeforeAmount,
  accountCodeFirst,
  signedChangesLimit,
  limitPerChunk,
];
