/** A restore to before a level raise gives files that the last release runs, also at the first level. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import type { ExtendedClient } from "../../src/client/client.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { makeAccount, makeTransfer } from "../reference/make.ts";
import { releasedLibrary } from "../releases/modules.ts";
import { lastRelease, releasedMain } from "../releases/released.ts";
import { freePorts, until } from "../support/processes/cluster.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { untilLevel } from "../support/processes/levels.ts";
import {
  cleanUp,
  freshDataFile,
  pacioli,
  ServerProcess,
  type StartOptions,
  temporaryFolder,
} from "../support/processes/server.ts";
import { firstInCi } from "../support/sweeps.ts";
import { inspect, restore } from "./restoring.ts";

afterAll(cleanUp);

const main = releasedMain(lastRelease);
const { createClient } = releasedLibrary(lastRelease);
const raising = { args: [`--level-max=${levelLatest.number}`] };

test.each(firstInCi(1, [1, 2]))(
  "a cluster of %i returns to before its raise",
  async (replicaCount) => {
    const ports = await freePorts(replicaCount);
    const addresses = ports.join();
    const backup = join(temporaryFolder(), "backup");
    const backUp = ["backup", `--addresses=${addresses}`, backup];
    const connected = <T>(use: (client: ExtendedClient) => Promise<T>): Promise<T> => {
      const client = createClient({ cluster_id: 0n, replica_addresses: ports });
      return use(client).finally(() => client.destroy());
    };
    let id = 0n;
    const pay = (count: number) =>
      connected(async (client) => {
        for (let paid = 0; paid < count; paid += 1)
          await client.createTransfers([makeTransfer(++id, 1n, 2n, 1n)]);
        return (await client.lookupAccounts([1n]))[0]!.debits_posted;
      });
    let servers: ServerProcess[] = [];
    const run = async (files: readonly string[], options: StartOptions = {}): Promise<void> => {
      await Promise.all(servers.map((server) => server.kill()));
      servers = await Promise.all(
        files.map((file) => ServerProcess.start(file, { addresses, ...options })),
      );
    };

    const old = ports.map((_, replica) =>
      freshDataFile({
        replica,
        replicaCount,
        release: { name: lastRelease, main },
        args: ["--level-max=1"],
      }),
    );
    await run(old, { main });
    // This session's reply ends up below a checkpoint, where a backup does not have it.
    await connected((client) => client.createAccounts([makeAccount(1n), makeAccount(2n)]));
    await pay(50);
    expect(pacioli(backUp, undefined, main).status).toBe(0);
    const before = [`--until=${new Date().toISOString()}`, "--later-transfers=none"];
    await run(old, raising);
    await untilLevel(ports, levelLatest.number);
    await pay(1);
    expect(await pacioliHere(backUp)).toMatchObject({ status: 0 });

    const { files, stderr } = await restore([backup], replicaCount, before);
    expect(stderr).toBe("");
    await run(files, { main });
    expect(await pay(50)).toBe(100n);
    // The upgrade can be tried again.
    await run(files, raising);
    await untilLevel(ports, levelLatest.number);
    expect(await pay(1)).toBe(101n);

    if (replicaCount > 1) {
      // Files of two runs refuse each other although neither has met a peer.
      const [a, b] = [await restore([backup], 2, before), await restore([backup], 2, before)];
      await run([a.files[0]!, b.files[1]!]);
      await until(
        () => servers.every(({ log }) => log.includes("another history")),
        () => servers[0]!.log,
      );
      const raised = [...(await restore([backup], 2)).files, ...(await restore([backup], 2)).files];
      const histories = await Promise.all(
        raised.map(async (file) => (await inspect(file)).superblock.history),
      );
      expect(histories.map((history) => histories.indexOf(history))).toEqual([0, 0, 2, 2]);
      // An undo changes old replies, so it must end the sessions, which takes a history.
      const home = temporaryFolder();
      const [ids, ...undone] = ["ids", "0", "1"].map((name) => join(home, name));
      writeFileSync(ids!, "50");
      await pacioliHere(["restore", `--from=${backup}`, `--without=${ids}`, ...before, ...undone]);
      expect((await inspect(undone[0]!)).superblock.history).toMatch(/[1-9a-f]/);
    }
    await run([]);
  },
);
