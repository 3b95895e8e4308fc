/**
 * Every operation, also in its older forms, for every kind of caller, against a real server. Each request concerns
 * ledger 1. A write that is not answered must not be in the ledger either.
 */
import type { ConnectionOptions } from "node:tls";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { Operation as Op, operationFromClients } from "../../src/protocol/operations.ts";
import {
  accountBalanceCodec,
  accountCodec,
  accountFilterCodec,
  changeEventsFilterCodec,
  createResultCodec,
  decodeArray,
  encodeArray,
  idCodec,
  queryFilterCodec,
  transferCodec,
} from "../reference/codec.ts";
import {
  makeAccount,
  makeAccountFilter,
  makeQueryFilter,
  makeSettling,
  makeTransfer,
} from "../reference/make.ts";
import {
  type Account,
  AccountFlag,
  created,
  type Transfer,
  TransferFlag,
  TransferStatus,
} from "../reference/records.ts";
import { makeAuthority } from "../support/certificates.ts";
import { cleanUp, freshDataFile, ServerProcess } from "../support/processes/server.ts";
import { type Answer, SecurityFolder, untilLogged, Visitor } from "./secured.ts";

const accounts = (...list: Account[]) => encodeArray(accountCodec, list);
const transfers = (...list: Transfer[]) => encodeArray(transferCodec, list);
const ids = (...list: bigint[]) => encodeArray(idCodec, list);
const ofAccount = (id: bigint) =>
  accountFilterCodec.encode(makeAccountFilter({ account_id: id, limit: 5 }));
const ofLedger = (ledger: number) => queryFilterCodec.encode(makeQueryFilter({ ledger, limit: 5 }));
const changes = changeEventsFilterCodec.encode({ timestamp_min: 0n, timestamp_max: 0n, limit: 5 });

/** The ledger above 2^31 finds a comparison that takes it for negative. */
const other = 0xffff_fffe;
const rights = {
  read: { read: [1] },
  "read all": { read: "all" },
  write: { write: [1] },
  "write all": { write: "all" },
  "write in another ledger": { write: [other] },
  "admin of the ledger": { admin: [1] },
  "admin of another ledger": { admin: [other], write: [1] },
  admin: { admin: "all" },
  "no rights": {},
};
type Name = keyof typeof rights;
const names = Object.keys(rights) as Name[];

let server: ServerProcess;
let files: SecurityFolder;
let strangers: Record<string, ConnectionOptions>;
const visitors = {} as Record<Name, Visitor>;
let lastId = 1000n;

beforeAll(async () => {
  files = await SecurityFolder.make();
  const identities = names.map((name, index) => {
    return { name: `caller-${index}`, certificates: [name], ...rights[name] };
  });
  server = await ServerProcess.start(freshDataFile(), { args: files.withAccess(identities) });
  for (const name of names) {
    const begin = name === "no rights" ? Visitor.open : Visitor.enter;
    visitors[name] = await begin(server.port, await files.client(name));
  }
  // It cannot get a session, so it claims one.
  visitors["no rights"].session = 1n;
  const { ca } = files.authority;
  const forged = await (await makeAuthority()).issue({ name: "admin" });
  strangers = { "no certificate": { ca }, "wrong CA": { ca, ...forged } };
  const flags = AccountFlag.history;
  await visitors.admin.call(Op.createAccounts, [
    accounts(
      ...[1n, 2n].map((id) => makeAccount(id, { flags })),
      ...[3n, 4n].map((id) => makeAccount(id, { flags, ledger: other })),
    ),
  ]);
  const hold = { flags: TransferFlag.pending };
  await visitors.admin.call(Op.createTransfers, [
    transfers(
      makeTransfer(1n, 1n, 2n, 7n, hold),
      makeTransfer(2n, 3n, 4n, 9n, { ...hold, ledger: other }),
    ),
  ]);
});
afterEach(({ task }) => server.assertAliveAfter(task));
afterAll(cleanUp);

interface Row {
  readonly operations: readonly number[];
  readonly body: (id: bigint) => Uint8Array;
  /** Per caller, in the order of `rights`: y served, 0 an empty reply, - rejected. */
  readonly outcomes: string;
  /** Finds what a write created. */
  readonly lookup?: number;
}

const accountWrites = [Op.createAccounts, Op.createAccountsSparse, Op.createAccountsUnbatched];
const transferWrites = [Op.createTransfers, Op.createTransfersSparse, Op.createTransfersUnbatched];
const accountQueries = [Op.queryAccounts, Op.queryAccountsUnbatched];
const transferQueries = [Op.queryTransfers, Op.queryTransfersUnbatched];

const table: Record<string, Row> = {
  create_accounts: {
    operations: accountWrites,
    body: (id) => accounts(makeAccount(id)),
    outcomes: "--yy-yyy-",
    lookup: Op.lookupAccounts,
  },
  create_transfers: {
    operations: transferWrites,
    body: (id) => transfers(makeTransfer(id, 1n, 2n, 1n)),
    outcomes: "--yy-yyy-",
    lookup: Op.lookupTransfers,
  },
  copy_accounts: {
    operations: [Op.copyAccounts],
    body: (id) => accounts(makeAccount(id)),
    outcomes: "-------y-",
  },
  copy_transfers: {
    operations: [Op.copyTransfers],
    body: (id) => transfers(makeTransfer(id, 1n, 2n, 1n)),
    outcomes: "-------y-",
  },
  "a post without a ledger": {
    operations: transferWrites,
    body: (id) => transfers(makeSettling(id, 99n, 0n, TransferFlag.postPendingTransfer)),
    outcomes: "---y---y-",
  },
  "an imported account": {
    operations: accountWrites,
    body: (id) => accounts(makeAccount(id, { flags: AccountFlag.imported })),
    outcomes: "-----y-y-",
  },
  "an imported transfer": {
    operations: transferWrites,
    body: (id) => transfers(makeTransfer(id, 1n, 2n, 1n, { flags: TransferFlag.imported })),
    outcomes: "-----y-y-",
  },
  lookup_accounts: {
    operations: [Op.lookupAccounts, Op.lookupAccountsUnbatched],
    body: () => ids(1n),
    outcomes: "yyyy0yyy-",
  },
  lookup_transfers: {
    operations: [Op.lookupTransfers, Op.lookupTransfersUnbatched],
    body: () => ids(1n),
    outcomes: "yyyy0yyy-",
  },
  get_account_transfers: {
    operations: [Op.getAccountTransfers, Op.getAccountTransfersUnbatched],
    body: () => ofAccount(1n),
    outcomes: "yyyy0yyy-",
  },
  get_account_balances: {
    operations: [Op.getAccountBalances, Op.getAccountBalancesUnbatched],
    body: () => ofAccount(1n),
    outcomes: "yyyy0yyy-",
  },
  query_accounts: { operations: accountQueries, body: () => ofLedger(1), outcomes: "yyyy-yyy-" },
  query_transfers: { operations: transferQueries, body: () => ofLedger(1), outcomes: "yyyy-yyy-" },
  "a query of all ledgers": {
    operations: [...accountQueries, ...transferQueries],
    body: () => ofLedger(0),
    outcomes: "-y-y---y-",
  },
  get_change_events: {
    operations: [Op.getChangeEvents],
    body: () => changes,
    outcomes: "-y-y---y-",
  },
};

function batchesOf(answer: Answer): Uint8Array[] {
  if (answer.kind !== "reply") throw new Error(`no reply: ${JSON.stringify(answer)}`);
  return answer.batches;
}

async function exists(lookup: number, id: bigint): Promise<boolean> {
  return batchesOf(await visitors.admin.ask(lookup, ids(id)))[0]!.length > 0;
}

test("these tests and books.test.ts have every operation", () => {
  const all = [...operationFromClients.keys()].filter((number) => operationFromClients[number]);
  const listed = Object.values(table).flatMap(({ operations }) => operations);
  expect(
    new Set([
      Op.register,
      Op.noop,
      Op.postEntries,
      Op.changeBook,
      Op.readBook,
      Op.readFeed,
      Op.writeBundle,
      Op.readBundle,
      ...listed,
    ]),
  ).toEqual(new Set(all));
});

test.each(names)("register and noop, each twice: %s", async (name) => {
  const visitor = await Visitor.open(server.port, await files.client(name));
  const expected = name === "no rights" ? { kind: "rejection", code: 2 } : { kind: "reply" };
  const noop = () => visitor.build(Op.noop, new Uint8Array(0), { session: visitor.session || 1n });
  for (const build of [() => visitor.registerRequest(), noop]) {
    const request = build();
    expect(await visitor.answerTo(request)).toMatchObject(expected);
    expect(await visitor.answerTo(request)).toMatchObject(expected);
  }
});

describe.each(Object.entries(table))("%s", (_, { operations, body, outcomes, lookup }) => {
  test.each(names.map((name, index) => [name, outcomes[index]!] as const))(
    "%s: %s",
    async (name, outcome) => {
      for (const operation of operations) {
        lastId += 1n;
        const answer = await visitors[name].ask(operation, body(lastId));
        if (lookup !== undefined) expect(await exists(lookup, lastId)).toBe(outcome === "y");
        if (outcome === "-") {
          expect(answer).toMatchObject({ kind: "rejection", code: 2, subBatches: [0] });
        } else if (outcome === "0") {
          expect(batchesOf(answer)).toEqual([new Uint8Array(0)]);
        } else if (lookup === undefined) {
          expect(batchesOf(answer)[0]!.length).toBeGreaterThan(0);
        } else {
          expect(answer.kind).toBe("reply");
        }
      }
    },
  );
});

test.each(["no certificate", "wrong CA"])(
  "%s: disconnected, whatever the request",
  async (kind) => {
    const attempts = Object.entries(table).flatMap(([name, { operations, body, lookup }]) =>
      operations.map((operation) => {
        lastId += 1n;
        // It even knows an administrator's session.
        const request = visitors.admin.buildBatches(operation, [body(lastId)]);
        return { what: `${name}, operation ${operation}`, id: lastId, request, lookup };
      }),
    );
    // All at once, because the server keeps each refused connection for a second.
    await Promise.all(
      attempts.map(async ({ what, request }) => {
        const visitor = await Visitor.open(server.port, strangers[kind]);
        expect(await visitor.answerTo(request), what).toEqual({ kind: "closed" });
      }),
    );
    for (const { what, id, lookup } of attempts) {
      if (lookup !== undefined) expect(await exists(lookup, id), what).toBe(false);
    }
  },
);

test("one foreign event rejects the whole request; the rejection marks its sub-batch", async () => {
  const own = (id: bigint) => makeTransfer(id, 1n, 2n, 1n);
  const batches = Array.from({ length: 11 }, (_, index) => transfers(own(500n + BigInt(index))));
  batches[2] = transfers(own(600n), own(601n), makeTransfer(602n, 3n, 4n, 1n, { ledger: other }));
  batches[3] = transfers();
  batches[9] = transfers(own(603n), { ...own(604n), flags: TransferFlag.imported });
  const request = visitors.write.buildBatches(Op.createTransfers, batches);
  expect(await visitors.write.answerTo(request)).toEqual({
    kind: "rejection",
    code: 2,
    requestChecksum: request.slice(0, 16),
    subBatches: [2, 9],
    text: "identity 'caller-2' may write only in ledger 1, and needs the right 'admin' to import events",
  });
  expect(await exists(Op.lookupTransfers, 500n)).toBe(false);
  // The request number is still free.
  await visitors.write.call(Op.createTransfers, [batches[0]!]);
  expect(await exists(Op.lookupTransfers, 500n)).toBe(true);
});

test("naming an allowed ledger does not reach the accounts or holds of another", async () => {
  const { postPendingTransfer, voidPendingTransfer } = TransferFlag;
  const [results] = batchesOf(
    await visitors.write.ask(
      Op.createTransfers,
      transfers(
        makeTransfer(700n, 3n, 4n, 1n),
        makeTransfer(701n, 3n, 1n, 1n),
        makeSettling(702n, 2n, 9n, postPendingTransfer, { ledger: 1 }),
        makeSettling(703n, 2n, 0n, voidPendingTransfer, { ledger: 1 }),
        makeSettling(704n, 1n, 7n, postPendingTransfer, { ledger: 1 }),
      ),
    ),
  );
  expect(decodeArray(createResultCodec, results!).map(({ status }) => status)).toEqual([
    TransferStatus.transfer_must_have_the_same_ledger_as_accounts,
    TransferStatus.accounts_must_have_the_same_ledger,
    TransferStatus.pending_transfer_has_different_ledger,
    TransferStatus.pending_transfer_has_different_ledger,
    created,
  ]);
});

test("a reply keeps the allowed rows of each sub-batch, also when it is asked for again", async () => {
  const visitor = visitors["write in another ledger"];
  const request = visitor.buildBatches(Op.lookupAccounts, [
    ids(1n, 3n, 2n, 4n),
    ids(2n),
    ids(),
    ids(4n),
  ]);
  for (let round = 0; round < 2; round += 1) {
    const found = batchesOf(await visitor.answerTo(request)).map((batch) =>
      decodeArray(accountCodec, batch).map(({ id }) => id),
    );
    expect(found).toEqual([[3n, 4n], [], [], [4n]]);
  }
});

test("a full reply is filtered", async () => {
  const wanted = Array.from({ length: 8189 }, (_, index) => (index % 3 === 0 ? 3n : 1n));
  const [batch] = batchesOf(await visitors.read.ask(Op.lookupAccounts, ids(...wanted)));
  expect(decodeArray(accountCodec, batch!).map(({ id }) => id)).toEqual(
    wanted.filter((id) => id === 1n),
  );
});

test.each(["admin", "write in another ledger"] as const)(
  "balances reach %s without the ledger that the filter used",
  async (name) => {
    const batches = batchesOf(
      await visitors[name].ask(Op.getAccountBalances, ofAccount(1n), ofAccount(3n)),
    );
    expect(batches[0]!.length > 0).toBe(name === "admin");
    expect(decodeArray(accountBalanceCodec, batches[1]!)).toMatchObject([{ debits_pending: 9n }]);
    expect([...batches[1]!.subarray(72)]).toEqual(new Array(56).fill(0));
  },
);

test.each([
  ["read", Op.createAccounts, accounts(makeAccount(800n)), 4, "may not create accounts"],
  ["write", Op.createAccounts, accounts(makeAccount(800n, { ledger: 5 })), 5, "may write only in"],
  ["write", Op.getChangeEvents, changes, 4, "needs the right to read all ledgers"],
  ["read", Op.queryAccounts, ofLedger(0), 5, "must name a ledger in a query"],
] as const)(
  "a client without hello is evicted, and the log says why: %s, operation %i",
  async (name, operation, body, reason, logged) => {
    const visitor = await Visitor.enter(server.port, await files.client(name), { hello: null });
    expect(await visitor.ask(operation, body)).toEqual({ kind: "eviction", reason });
    await untilLogged(
      server,
      new RegExp(`access: 127.0.0.1:\\d+ evicted: identity '.*' ${logged}`),
    );
    expect(await exists(Op.lookupAccounts, 800n)).toBe(false);
  },
);

test.each([
  ["a body that is cut", Op.createTransfers, new Uint8Array(130), 5],
  ["a trailer that claims too much", Op.queryAccounts, new Uint8Array(128).fill(0xf0), 5],
  ["an unknown operation", 200, new Uint8Array(0), 4],
  ["reconfigure", Op.reconfigure, new Uint8Array(256), 4],
])("%s evicts a limited caller like any other", async (_, operation, body, reason) => {
  for (const name of ["write", "admin"] as const) {
    const request = visitors[name].build(operation, body);
    expect(await visitors[name].answerTo(request)).toEqual({ kind: "eviction", reason });
  }
});
