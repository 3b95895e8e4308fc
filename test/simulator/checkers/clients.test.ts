/** The checkers of what clients see: replies, repeated queries and sessions. */
import { describe, expect, test } from "vitest";
import { frame, prepareHeader, replyHeader } from "../../../src/wire/header.ts";
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { makeAccountFilter } from "../../reference/make.ts";
import { Operation } from "../../reference/operations.ts";
import { Course } from "./course.ts";
import { addTo, changed, course } from "./course-setup.ts";
import { Defect } from "./ideal.ts";

describe("replies", () => {
  test("a wrong byte in a body", () => {
    const one = course();
    one.replica.defect = Defect.wrongReply;
    expect(() => one.run(20)).toThrow(/is not the reference's/);
  });

  test.each([
    ["op", addTo(replyHeader.at.op, 1n), /commit is|does not hold it/],
    ["timestamp", addTo(replyHeader.at.timestamp, 1n), /timestamp \d+, not/],
    ["context", addTo(replyHeader.at.context, 1n), /context is/],
    [
      "author",
      (_view: DataView, bytes: Uint8Array) => {
        bytes[frame.at.replica] = 2;
      },
      /by replica 2/,
    ],
    ["request checksum", addTo(replyHeader.at.requestChecksum, 1n), /unknown request/],
  ] as const)("another %s", (_what, change, reason) => {
    const one = course();
    const session = one.clients[0]!;
    const first = one.next(session)!;
    one.checkers.replies.onReply(first);
    const reply = changed(first, change as (view: DataView, bytes: Uint8Array) => void);
    expect(() => one.checkers.replies.onReply(reply)).toThrow(reason);
  });

  test("a reply to what was never executed", () => {
    const one = course();
    const reply = one.next(one.clients[0]!)!;
    const early = changed(reply, (view) => {
      const far = BigInt(one.replica.op + 5);
      view.setBigUint64(replyHeader.at.op, far, true);
      view.setBigUint64(replyHeader.at.commit, far, true);
    });
    one.checkers.replies.onReply(early);
    expect(() => one.checkers.replies.finish()).toThrow(/is lost/);
  });

  test("a reply that arrives before its op is known is judged later", () => {
    const one = course();
    const session = one.clients[0]!;
    const { onExecuted } = one.replica;
    let prepare: Uint8Array | null = null;
    one.replica.onExecuted = (_op, bytes) => {
      prepare = bytes;
    };
    one.next(session);
    expect(one.checkers.replies.counts.early).toBe(1);
    onExecuted(one.replica.op, prepare!);
    one.finish();
  });

  test("… and a wrong one is found then", () => {
    const one = course();
    one.replica.onExecuted = (_op, bytes) => one.prepares.push(bytes);
    one.showReply = (reply) => changed(reply, addTo(replyHeader.at.timestamp, 1n));
    one.next(one.clients[0]!);
    const prepare = one.prepares.at(-1)!;
    expect(() => one.checkers.onExecuted(0, prepare, one.nowUs)).toThrow(/timestamp/);
  });

  test("an op below one that had been acknowledged before", () => {
    const one = course();
    const session = one.clients[0]!;
    one.next(session);
    const late = changed(one.next(one.clients[1]!)!, (view) => {
      view.setBigUint64(replyHeader.at.op, BigInt(one.replica.op - 1), true);
      view.setBigUint64(replyHeader.at.commit, BigInt(one.replica.op - 1), true);
    });
    expect(() => one.checkers.replies.onReply(late)).toThrow(/had been acknowledged/);
  });

  test("a request that no client has sent", () => {
    const one = course();
    const request = one.begin(one.clients[0]!);
    expect(() => one.replica.receive(request)).toThrow(/was never sent/);
  });

  test("a body that differs from what was sent", () => {
    const one = new Course(3);
    one.showPrepare = (_op, prepare) => {
      if (prepare[prepareHeader.at.operation] !== Operation.createTransfers) return prepare;
      return changed(prepare, (_view, bytes) => {
        bytes[256 + 96]! ^= 1;
      });
    };
    expect(() => one.run(60)).toThrow(/another body than was sent/);
  });
});

describe("repeated queries", () => {
  /** A query was answered; then the state has changed. */
  function withQuery(): { one: Course; repeat: () => void } {
    const one = course(80);
    const session = one.clients[0]!;
    for (;;) {
      const request = one.begin(session);
      const reads = request[196]! >= 140 && request[196]! <= 145;
      const reply = one.ask(session, request)!;
      if (!reads || reply.length < 600) continue;
      for (let count = 0; count < 30; count += 1) one.next(one.clients[1]!);
      return { one, repeat: () => one.checkers.replies.onReply(one.replica.receive(request)!) };
    }
  }

  test("may show a later state", () => {
    const { one, repeat } = withQuery();
    repeat();
    one.finish();
  });

  test("may not show an older one", () => {
    const { one, repeat } = withQuery();
    one.replica.defect = Defect.staleQuery;
    expect(repeat).toThrow(/nor is it the answer after any op/);
  });

  test("every state since the query's op is had again", () => {
    // Balances, events and accounts as of each op, against a ledger that stops there.
    const one = course(120, 5);
    const { replay } = one.checkers;
    const body = new Uint8Array(64);
    new DataView(body.buffer).setUint32(16, 2730, true);
    const seen = new Map<number, string>();
    const again = new Course(5);
    again.replica.onExecuted = ((inner) => (op: number, prepare: Uint8Array) => {
      inner(op, prepare);
      seen.set(op, stateOf(again.checkers.ledger));
    })(again.replica.onExecuted);
    again.run(120);
    for (let op = one.replica.op; op > 0; op -= 1) {
      expect(stateOf(replay.stateAfter(op)), `op ${op}`).toBe(seen.get(op));
    }
  });
});

/** Records never change once a ledger has them, so each is put into words once. */
const words = new WeakMap<object, string>();

function inWords(record: object): string {
  const known = words.get(record);
  if (known !== undefined) return known;
  const text = JSON.stringify(record, (_key, value) =>
    typeof value === "bigint" ? `${value}` : value,
  );
  words.set(record, text);
  return text;
}

/** All that queries can see of a ledger. */
function stateOf(ledger: ReferenceLedger): string {
  const parts: string[] = [];
  for (const [id, account] of ledger.accounts) {
    parts.push(`${id}`, inWords(account));
    const balances = ledger.getAccountBalances(makeAccountFilter({ account_id: id }));
    parts.push(...balances.map(inWords));
  }
  for (const [id, transfer] of ledger.transfers) parts.push(`${id}`, inWords(transfer));
  return [...parts, ...ledger.changes.map(inWords)].join("\n");
}

describe("sessions", () => {
  test("a request that is executed twice", () => {
    const one = course();
    one.replica.defect = Defect.executesTwice;
    const session = one.clients[0]!;
    const request = one.begin(session);
    one.ask(session, request);
    expect(() => one.replica.receive(request)).toThrow(/was executed before/);
  });

  test("a request after a gap", () => {
    const one = course();
    const session = one.clients[0]!;
    const { session: id, number, context } = session;
    const request = session.build(Operation.noop, new Uint8Array(0), number + 2, id, context);
    one.checkers.replies.onSent(request, one.nowUs);
    expect(() => one.replica.accept([request])).toThrow(/after request/);
  });

  test("a second session for a client that has one", () => {
    const one = course();
    const request = one.clients[0]!.build(2, new Uint8Array(256), 0, 0, new Uint32Array(4));
    expect(() => one.replica.accept([request])).toThrow(/which has session/);
  });

  test("follows who makes way in a full table", () => {
    const one = new Course(4, 4);
    one.run(20);
    const before = one.clients.slice();
    one.join();
    expect(one.checkers.sessions.count).toBe(4);
    expect(one.checkers.sessions.evictions).toBe(1);
    for (const session of before) {
      const present = one.checkers.sessions.has(session.name, session.session);
      // The replica, which keeps its own table, tells the same one that it is gone.
      const reply = one.replica.receive(session.ping(0))!;
      expect(reply[frame.at.command] === 18, session.name).toBe(!present);
    }
  });
});

describe("the session table in the end", () => {
  /** A change is the last request of the first client. */
  function withTable(): { one: Course; table: ReturnType<Course["replica"]["table"]> } {
    const one = course();
    const [client] = one.clients;
    while (one.replica.table().replyStored(0) === false || client!.number === 0) one.next(client!);
    const table = one.replica.table();
    one.sessions = table;
    return { one, table };
  }

  test("is that of the history", () => {
    withTable().one.finish();
  });

  test("lacks a session, or has one too many", () => {
    const { one, table } = withTable();
    one.sessions = { ...table, count: table.count + 1 };
    expect(() => one.finish()).toThrow(/has 5 sessions, not 4/);
    one.sessions = { ...table, find: () => -1 };
    expect(() => one.finish()).toThrow(/has no session for client/);
  });

  test("stands at another request, or in other slots than elsewhere", () => {
    const { one, table } = withTable();
    one.sessions = { ...table, request: (slot) => table.request(slot) - 1 };
    expect(() => one.finish()).toThrow(/request is/);
    const { checkers, query, replica } = one;
    const other = { ...table, find: (words: Uint32Array, at: number) => 3 - table.find(words, at) };
    const resting = { index: 0, commitMin: replica.op, query };
    checkers.history.restarted(1);
    expect(() =>
      checkers.finish([
        { ...resting, sessions: table },
        { ...resting, sessions: other },
      ]),
    ).toThrow(/slot is/);
  });

  test("keeps a wrong reply", () => {
    const { one, table } = withTable();
    table.replies.bytes[table.entries[0]!.reply.length - 1]! ^= 1;
    expect(() => one.finish()).toThrow(/stored reply of op \d+ is not the reference's/);
  });
});
