/** Each checker accepts a correct run and catches its kind of bug. For replies and sessions, see clients.test.ts. */
import { describe, expect, test } from "vitest";
import { frame, prepareHeader } from "../../../src/wire/header.ts";
import { Operation } from "../../reference/operations.ts";
import { Course } from "./course.ts";
import { addTo, changed, course } from "./course-setup.ts";
import { Defect } from "./ideal.ts";
import { hex, type ObservedPrepare, readPrepare } from "./prepare.ts";

test("passes what an ideal replica does, over all operations", () => {
  const operations = new Set<number>();
  for (let seed = 1; seed <= 12; seed += 1) {
    const one = course(250, seed);
    one.finish();
    for (const prepare of one.prepares.slice(1)) {
      const read = readPrepare(prepare);
      if (typeof read === "string") throw new Error(read);
      for (const { operation } of read.requests) operations.add(operation);
    }
    expect(one.checkers.replay.counts.groups).toBeGreaterThan(10);
    expect(one.checkers.replay.counts.pulses).toBeGreaterThan(5);
    expect(one.checkers.ledger.transfers.size).toBeGreaterThan(50);
  }
  expect([...operations].sort((a, b) => a - b)).toEqual(
    [...new Set(Object.values(Operation))].sort((a, b) => a - b),
  );
});

describe("history", () => {
  test("followers execute the same, also again after a restart", () => {
    const one = course();
    const { history } = one.checkers;
    for (const prepare of one.prepares.slice(1)) one.checkers.onExecuted(1, prepare, one.nowUs);
    history.restarted(1);
    for (const prepare of one.prepares.slice(20)) one.checkers.onExecuted(1, prepare, one.nowUs);
    one.checkers.onExecuted(2, one.prepares[1]!, one.nowUs);
    history.synced(2, 30);
    one.checkers.onExecuted(2, one.prepares[31]!, one.nowUs);
  });

  test("another prepare under the same op", () => {
    const one = course();
    for (const prepare of one.prepares.slice(1, 10)) one.checkers.onExecuted(1, prepare, 0);
    const other = changed(one.prepares[10]!, addTo(prepareHeader.at.timestamp, 1n));
    expect(() => one.checkers.onExecuted(1, other, 0)).toThrow(/in the history it is/);
  });

  test("an executed op is taken back and replaced", () => {
    const one = course();
    const { op } = one.replica;
    const other = changed(one.prepares[op]!, (view) => view.setUint32(frame.at.view, 1, true));
    one.checkers.history.restarted(0);
    expect(() => one.checkers.onExecuted(0, other, 0)).toThrow(/in the history it is/);
  });

  test("an op that is left out", () => {
    const one = course();
    one.checkers.onExecuted(1, one.prepares[1]!, 0);
    expect(() => one.checkers.onExecuted(1, one.prepares[3]!, 0)).toThrow("instead of op 2");
  });

  test("a restart that goes forward", () => {
    const one = course();
    one.checkers.onExecuted(1, one.prepares[1]!, 0);
    one.checkers.history.restarted(1);
    expect(() => one.checkers.onExecuted(1, one.prepares[3]!, 0)).toThrow(/after a restart/);
  });

  test("an op that does not name the one before it", () => {
    const one = new Course(1);
    one.showPrepare = (op, prepare) =>
      op === 8 ? changed(prepare, addTo(prepareHeader.at.parent, 1n)) : prepare;
    expect(() => one.run(60)).toThrow(/op 8 names \w+ before it/);
  });

  test("damaged bytes, executed for the first time or again", () => {
    const damage = (prepare: Uint8Array): Uint8Array => {
      const bytes = prepare.slice();
      bytes[bytes.length - 1]! ^= 1;
      return bytes;
    };
    const one = new Course(1);
    one.showPrepare = (op, prepare) => (op === 9 ? damage(prepare) : prepare);
    expect(() => one.run(60)).toThrow(/no prepare: its (body|header)'s checksum/);
    const other = course();
    const again = damage(other.prepares[1]!);
    expect(() => other.checkers.onExecuted(1, again, 0)).toThrow(/damaged bytes as op 1/);
  });

  test("a replica that rests below the last op", () => {
    const one = course();
    one.checkers.history.restarted(0);
    const commitMin = one.replica.op - 1;
    const resting = { index: 0, commitMin, query: one.query, sessions: null };
    expect(() => one.checkers.finish([resting])).toThrow(/rests at op/);
  });

  test("a checkpoint of an op that nobody has executed", () => {
    const one = course();
    expect(() => one.checkers.history.synced(1, one.replica.op + 1)).toThrow(/unknown op/);
  });
});

describe("timestamps", () => {
  test("a clock that runs back", () => {
    const one = course();
    one.replica.defect = Defect.clockRunsBack;
    expect(() => one.run(5)).toThrow(/begins at time/);
  });

  test("a time that no clock has shown", () => {
    const one = course();
    one.replica.now += 1_000_000_000n;
    expect(() => one.run(5)).toThrow(/no clock shows more/);
  });

  test("a time before the request was sent", () => {
    const one = course();
    one.nowUs += 1_000_000;
    expect(() => one.run(5)).toThrow(/before its request was sent/);
  });
});

describe("checkpoints", () => {
  const id = (word: number): Uint32Array => new Uint32Array([word, 0, 0, 1]);

  test("one op with two ids", () => {
    const { checkpoints } = course(10).checkers;
    checkpoints.durable(0, 6, id(1));
    checkpoints.durable(1, 6, id(1));
    expect(() => checkpoints.durable(2, 6, id(2))).toThrow(/others have/);
  });

  /** An op that names the checkpoint with the id of `word`. */
  function naming(op: number, word: number): ObservedPrepare {
    const prepare = readPrepare(course(1).prepares[1]!);
    if (typeof prepare === "string") throw new Error(prepare);
    return { ...prepare, op, checkpointId: hex(new Uint8Array(id(word).buffer), 0) };
  }

  test("an op that names a checkpoint which nobody has made", () => {
    const { checkpoints } = new Course(1).checkers;
    checkpoints.durable(0, 0, id(1));
    checkpoints.executed(naming(1, 1));
    checkpoints.finish();
    checkpoints.executed(naming(2, 2));
    expect(() => checkpoints.finish()).toThrow(/nobody has made/);
  });

  test("an op that names a checkpoint of its future, or an older one than its parent", () => {
    const { checkpoints } = new Course(1).checkers;
    checkpoints.durable(0, 0, id(1));
    checkpoints.durable(0, 6, id(2));
    checkpoints.executed(naming(5, 1));
    expect(() => checkpoints.executed(naming(6, 2))).toThrow(/names the checkpoint of op 6/);
    expect(() => checkpoints.executed(naming(7, 1))).toThrow(/a later one/);
  });
});

describe("money", () => {
  test("an account that changes by itself", () => {
    const one = course(120);
    const { money, ledger } = one.checkers;
    const account = [...ledger.accounts.values()].find(({ debits_posted }) => debits_posted > 0n)!;
    money.check(1);
    money.apply({ ...account, debits_posted: account.debits_posted + 1n });
    expect(() => money.check(2)).toThrow(/posted debits of ledger \d+ exceed its credits by 1/);
  });

  test("posted amounts that shrink", () => {
    const one = course(120);
    const { money, ledger } = one.checkers;
    const account = [...ledger.accounts.values()].find(
      ({ credits_posted }) => credits_posted > 0n,
    )!;
    expect(() => money.apply({ ...account, credits_posted: 0n })).toThrow(/credits shrink/);
  });

  test("accounts that a replica shows", () => {
    const one = course(120);
    const { money, ledger } = one.checkers;
    const accounts = [...ledger.accounts.values()];
    money.audit("replica 0", accounts);
    const [first, ...others] = accounts;
    const shown = [{ ...first!, credits_pending: first!.credits_pending + 1n }, ...others];
    expect(() => money.audit("replica 0", shown)).toThrow(/replica 0: pending debits/);
  });
});

describe("the state in the end", () => {
  test.each([
    ["accounts", Operation.queryAccounts, /query_accounts .* row 1 \(account \d+\): debits_posted/],
    [
      "transfers",
      Operation.queryTransfers,
      /row 1 \(transfer \d+\): credit_account_id is \d+, not/,
    ],
    ["change events", Operation.getChangeEvents, /row 1 \(change at \d+\): transfer_pending_id is/],
    [
      "transfers of an account",
      Operation.getAccountTransfers,
      /account_id \d+.* credit_account_id/,
    ],
    [
      "balances of an account",
      Operation.getAccountBalances,
      /row 1 .balance at .* credits_pending/,
    ],
  ])("other %s", (_what, bent, difference) => {
    const one = course(200);
    one.finish();
    const { query } = one;
    one.query = (operation, body) => {
      const answer = query(operation, body);
      if (operation === bent && answer.length > 128) answer[40]! ^= 1;
      return answer;
    };
    expect(() => one.finish()).toThrow(difference);
  });
});

describe("liveness", () => {
  test("a request that waits for ever", () => {
    const { liveness } = new Course(1).checkers;
    liveness.began(3, "lookup", 0);
    liveness.check(50_000_000);
    liveness.healed(60_000_000);
    liveness.check(60_900_000);
    expect(() => liveness.check(61_100_000)).toThrow(/lookup of client 3 has waited for 1100 ms/);
    expect(() => liveness.finish()).toThrow(/never answered/);
    liveness.ended(3, 61_100_000);
    liveness.finish();
    expect(liveness.longestUs).toBe(1_100_000);
  });
});
