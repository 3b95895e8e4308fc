/** Our client and a real server over TLS: the two agree on handshakes, alerts, tokens and rejections. */
import { createHash, X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { CreateTransferStatus } from "../../src/client/records.ts";
import { batchEventsMax } from "../../src/client/schema.ts";
import type { TlsOptions } from "../../src/client/tls-options.ts";
import { connect, endAll } from "../client/harness.ts";
import { testCredentials } from "../client/over-tls.ts";
import { makeAuthority } from "../support/certificates.ts";
import {
  cleanUp,
  freshDataFile,
  ServerProcess,
  startFresh,
  temporaryFolder,
} from "../support/processes/server.ts";
import { serverArguments } from "./substituted-suite.ts";

const { authority, client: tls } = await testCredentials();
const { ca } = tls;
const unlisted = { ca, ...(await authority.issue({ name: "unlisted" })) };
const token = "the-token-of-the-auditor";

let server: ServerProcess;
beforeAll(async () => {
  const access = join(temporaryFolder(), "access.json");
  const digest = `sha256:${createHash("sha256").update(token).digest("hex")}`;
  const identities = [
    { name: "payments", certificates: ["payments"], read: [1], write: [1] },
    { name: "auditor", tokens: [digest], read: "all" },
  ];
  writeFileSync(access, JSON.stringify({ identities }));
  const args = [...(await serverArguments()), `--access=${access}`];
  server = await ServerProcess.start(freshDataFile(), { args });
});
afterEach(endAll);
afterEach(() => void vi.restoreAllMocks());
afterAll(cleanUp);

test("a full batch goes in and comes out", async () => {
  const client = connect([server], { tls });
  await client.createAccounts([1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })));
  const ids = Array.from({ length: batchEventsMax }, (_, index) => BigInt(index + 1));
  const fields = { debit_account_id: 1n, credit_account_id: 2n, ledger: 1, code: 1 };
  const results = await client.createTransfers(ids.map((id) => ({ id, amount: id, ...fields })));
  expect(results.filter(({ status }) => status !== CreateTransferStatus.created)).toEqual([]);
  expect((await client.lookupTransfers(ids)).map(({ amount }) => amount)).toEqual(ids);
});

test("a forbidden call fails alone, and a token gives its own rights", async () => {
  const client = connect([server], { tls });
  const ids = [11n, 12n, 13n];
  const calls = ids.map((id) =>
    client.createAccounts([{ id, ledger: id === 12n ? 2 : 1, code: 1 }]),
  );
  expect(await Promise.allSettled(calls)).toMatchObject([
    { status: "fulfilled" },
    {
      reason: {
        code: "ERR_FORBIDDEN",
        message: expect.stringContaining("may write only in ledger 1"),
      },
    },
    { status: "fulfilled" },
  ]);
  const auditor = connect([server], { tls: unlisted, token });
  const refused = auditor.createAccounts([{ id: 12n, ledger: 1, code: 1 }]);
  await expect(refused).rejects.toMatchObject({ code: "ERR_FORBIDDEN" });
  expect((await auditor.lookupAccounts(ids)).map(({ id }) => id)).toEqual([11n, 13n]);
});

test.each<readonly [string, RegExp, TlsOptions | undefined]>([
  ["ERR_TLS", /requires TLS/, undefined],
  ["ERR_TLS", /requires a client certificate/, { ca }],
  ["ERR_UNAUTHENTICATED", /refused this client: .*unlisted.* is not in the access file/, unlisted],
])("%s: %s", async (code, cause, own) => {
  await expect(connect([server], { tls: own }).lookupAccounts([1n])).rejects.toMatchObject({
    code,
    outcome: "none",
    message: expect.stringMatching(cause),
  });
});

const other = await makeAuthority("Another CA");
const name = "payments";

test.each([
  ["it is from an unknown CA", await other.issue({ name })],
  ["it is not meant for clients", await authority.issue({ name, usage: "server" })],
  ["it has expired", await authority.issue({ name, notAfter: new Date("2021-01-01") })],
  ["it is not yet valid", await authority.issue({ name, notBefore: new Date("2200-01-01") })],
])("the server refuses the client's certificate: %s", async (cause, own) => {
  // The client would notice the dates itself, so its clock must differ from the server's.
  vi.spyOn(Date, "now").mockReturnValue(Date.parse(new X509Certificate(own.cert).validFrom));
  // A server without the addon closes the connection without an alert.
  const expected = server.log.includes("through node:tls")
    ? "perhaps it refuses this client's certificate"
    : `refused this client's certificate: ${cause}`;
  const call = connect([server], { tls: { ca, ...own } }).lookupAccounts([1n]);
  await expect(call).rejects.toMatchObject({
    code: "ERR_TLS",
    message: expect.stringContaining(expected),
  });
});

test("a server without TLS is named", async () => {
  const plain = (await startFresh()).server;
  await expect(connect([plain], { tls }).lookupAccounts([1n])).rejects.toMatchObject({
    code: "ERR_TLS",
    message: expect.stringContaining("does not use TLS"),
  });
});
