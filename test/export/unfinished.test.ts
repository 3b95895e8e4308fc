/** `pacioli export` from a cluster, a data file and a backup whose move or import is unfinished. */
import { existsSync, readFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { clusterAwaitsCopies } from "../../src/cli/export/unfinished-copy.ts";
import { writeAccount } from "../../src/client/codec.ts";
import { createClient, type ExtendedClient } from "../../src/client/index.ts";
import { senderOf, withSender } from "../../src/client/raw-requests.ts";
import { headerSize } from "../../src/core/limits.ts";
import { openLedger } from "../../src/embedded/index.ts";
import { Operation } from "../../src/protocol/operations.ts";
import { newPage, recordWords } from "../../src/tools/copy/history/page.ts";
import { sendCopies } from "../../src/tools/copy/move/copies.ts";
import { movePass } from "../../src/tools/copy/move/move.ts";
import { askCluster, type ReplicaAnswer } from "../../src/tools/status/cluster-status.ts";
import { frame } from "../../src/wire/header.ts";
import { type StatusReport, statusCommand } from "../../src/wire/status-message.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { startFresh } from "../support/processes/server.ts";
import { closeAll, emptyLedger, exported, move, newPath, open, send } from "./ledgers.ts";

afterAll(closeAll);

const unfinished = { status: 1, stderr: expect.stringContaining("unfinished move or import") };

async function oldLedger(): Promise<ExtendedClient> {
  const ledger = await emptyLedger();
  await open(
    ledger,
    [1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })),
  );
  await send(ledger, [move(1n, 1n, 2n, 500n)]);
  await open(ledger, [{ id: 3n, ledger: 1, code: 1 }]);
  return ledger;
}

function clientOf(...ports: readonly number[]): ExtendedClient {
  const client = createClient({ cluster_id: 0n, replica_addresses: [...ports] });
  onTestFinished(() => client.destroy());
  return client;
}

/** Leaves what an import leaves if it is killed after the accounts. */
async function copyAccounts(source: ExtendedClient, target: ExtendedClient): Promise<void> {
  const page = newPage(3);
  for (const [row, account] of (await source.lookupAccounts([1n, 2n, 3n])).entries())
    writeAccount(page, row * recordWords, { ...account, debits_posted: 0n, credits_posted: 0n });
  await sendCopies(target, Operation.copyAccounts, page);
}

const ask = (ports: readonly number[]) =>
  askCluster(
    ports.map((port) => ({ host: "127.0.0.1", port })),
    0n,
  );

const exportFrom = (source: string, path = newPath("jsonl"), what = "balances") =>
  pacioliHere(["export", source, `--what=${what}`, path]);

test.for(["this release", "the last release"])(
  "a server of %s is not exported until its interrupted import is finished",
  async (which) => {
    const ledger = await oldLedger();
    const inputs = [await exported(ledger, "accounts"), await exported(ledger, "transfers")];
    const main = which === "this release" ? undefined : releasedMain(lastRelease);
    const options = main === undefined ? {} : { main, release: { name: lastRelease, main } };
    const { port } = (await startFresh(options)).server;
    await copyAccounts(ledger, clientOf(port));

    const [cluster, path] = [`--addresses=${port}`, newPath("jsonl")];
    expect(await exportFrom(cluster, path)).toMatchObject(unfinished);
    expect(existsSync(path)).toBe(false);

    const files = inputs.map((input) => input.path);
    expect((await pacioliHere(["import", cluster, "--resume", ...files])).status).toBe(0);
    expect((await exportFrom(cluster, path)).status).toBe(0);
    const expected = await exported(ledger, "balances");
    expect(readFileSync(path, "utf8")).toBe(readFileSync(expected.path, "utf8"));
  },
);

test("a status question that gets no answer is asked again", async () => {
  const { port } = (await startFresh()).server;
  await copyAccounts(await oldLedger(), clientOf(port));
  let questions = 0;
  const relay = createServer((near) => {
    near
      .on("error", () => {})
      .once("data", (first: Buffer) => {
        // The question follows a ping in the same write.
        if (first[headerSize + frame.at.command] === statusCommand && questions++ === 0) {
          near.destroy();
          return;
        }
        const far = connect(port, "127.0.0.1").on("error", () => {});
        far.write(first);
        near.pipe(far).pipe(near);
      });
  });
  onTestFinished(() => void relay.close());
  await new Promise<void>((done) => relay.listen(0, "127.0.0.1", done));
  const relayed = `--addresses=${(relay.address() as AddressInfo).port}`;
  expect(await exportFrom(relayed)).toMatchObject(unfinished);
  expect(questions).toBeGreaterThan(1);
});

test("only a replica that is open and has caught up is believed, and without one the command fails", async () => {
  const { port } = (await startFresh()).server;
  const client = clientOf(port);
  await copyAccounts(await oldLedger(), client);
  const [real] = await ask([port]);
  const saying = (fields: Partial<StatusReport>): ReplicaAnswer => ({
    ...real!,
    report: { ...real!.report!, ...fields },
  });
  const useless = [
    { address: "", answer: null, trouble: "does not answer" },
    saying({ commit: 0, copyUnfinished: false }),
    saying({ commit: Number.MAX_SAFE_INTEGER, copyUnfinished: undefined }),
  ];
  const rounds = [useless, useless];
  expect(await clusterAwaitsCopies(client, async () => rounds.pop() ?? ask([port]))).toBe(true);

  const sender = senderOf(client)!;
  const impatient = withSender(Object.assign(sender.bind(null), sender, { timeoutMs: 0 }), client);
  await expect(clusterAwaitsCopies(impatient, async () => useless)).rejects.toThrow(
    "no replica has said whether a move or import is unfinished",
  );
});

test("the address of one replica is enough, and so is a cluster that has just lost its primary", async () => {
  const cluster = await ClusterProcesses.start(3);
  const pass = { source: await oldLedger(), target: clientOf(...cluster.ports) };
  await movePass(pass);
  for (const port of cluster.ports)
    expect(await exportFrom(`--addresses=${port}`)).toMatchObject(unfinished);
  await movePass({ ...pass, finishes: true });
  for (const port of cluster.ports)
    expect(await exportFrom(`--addresses=${port}`)).toMatchObject({ status: 0 });

  const answers = await ask(cluster.ports);
  await cluster.kill(Math.max(...answers.map(({ report }) => report?.view ?? 0)) % 3);
  expect(await exportFrom(`--addresses=${cluster.addresses}`)).toMatchObject({ status: 0 });
});

test.for(["file", "from"])(
  "with --%s, the command fails, but writes files that rescue what has arrived",
  async (option) => {
    const source = await oldLedger();
    const [file, folder] = [newPath("pacioli"), newPath("backup")];
    const change = async (act: (target: ExtendedClient) => Promise<unknown>): Promise<void> => {
      const ledger = await openLedger(file);
      await act(ledger);
      await ledger.backup(folder);
      await ledger.close();
    };
    const place = `--${option}=${option === "file" ? file : folder}`;
    await change((target) => copyAccounts(source, target));

    const [accounts, transfers] = [newPath("jsonl"), newPath("jsonl")];
    const first = await exportFrom(place, accounts, "accounts");
    expect(first).toMatchObject(unfinished);
    const until = /--until=\S+/.exec(first.stdout)![0];
    const second = await pacioliHere(["export", place, until, "--json", transfers]);
    expect(second).toMatchObject(unfinished);
    expect(JSON.parse(second.stdout)).toMatchObject({ mayLackRecords: true });
    const { port } = (await startFresh()).server;
    expect(await pacioliHere(["import", `--addresses=${port}`, accounts, transfers])).toMatchObject(
      { status: 0, stdout: expect.stringContaining("imported 3 accounts and 0 transfers") },
    );

    await change((target) => movePass({ source, target, finishes: true }));
    expect(await exportFrom(place)).toMatchObject({ status: 0, stderr: "" });
  },
);

test("a cluster that cannot finish its move is rescued through a backup", async () => {
  const { port } = (await startFresh()).server;
  await movePass({ source: await oldLedger(), target: clientOf(port) });
  const [folder, path] = [newPath("backup"), newPath("jsonl")];
  expect((await pacioliHere(["backup", `--addresses=${port}`, folder])).status).toBe(0);
  expect(await exportFrom(`--from=${folder}`, path, "transfers")).toMatchObject(unfinished);
  expect(readFileSync(path, "utf8")).toContain('"amount":"500"');
});
