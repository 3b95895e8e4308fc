/** A file that was made with other options than its cluster's: its replica stops, and says which ones are right. */
import { renameSync, rmSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { formatOptionsOf } from "../../src/consensus/membership/format-match.ts";
import { defaultPreset, developmentPreset } from "../../src/wal/data-file.ts";
import { rootPrepareSize, scratchMemory, writeRootPrepare } from "../../src/wal/headers.ts";
import { ClusterProcesses } from "../support/processes/cluster.ts";
import { cleanUp, pacioli, ServerProcess } from "../support/processes/server.ts";
import { nightlyTest } from "../support/sweeps.ts";

afterAll(cleanUp);

test.each([
  [{ ...defaultPreset }, "--replica-count=5"],
  [{ ...defaultPreset, clientsMax: 4096 }, "--replica-count=5 --clients-max=4096"],
  [{ ...developmentPreset }, "--replica-count=5 --development"],
  [{ ...developmentPreset, clientsMax: 1 }, "--replica-count=5 --development --clients-max=1"],
  [{ ...developmentPreset, slotCount: 128 }, null],
])("the options behind a format id: %o", (preset, options) => {
  const cluster = Uint32Array.of(1, 0, 0, 9);
  const root = scratchMemory(rootPrepareSize);
  writeRootPrepare(root, 0, { ...preset, cluster, replica: 3, replicaCount: 5 });
  expect(formatOptionsOf(root.words, cluster, 5)).toBe(options);
});

nightlyTest.each(["recover", "format"] as const)(
  "made by '%s' for another number of clients",
  async (command) => {
    const cluster = await ClusterProcesses.start(3);
    await cluster.untilCaughtUp(1);
    await cluster.kill(1);
    const file = cluster.files[1]!;
    renameSync(file, `${file}.lost`);
    const wrong = ["--cluster=0", "--replica=1", "--replica-count=3", "--development"];
    expect(pacioli([command, ...wrong, "--clients-max=65", file]).stderr).toBe("");
    const refused = ServerProcess.spawn(file, { addresses: cluster.addresses });
    expect((await refused.untilEnded()).code).toBe(1);
    const advice = /^pacioli: the other replicas .* '(pacioli (?:recover|format) .*) FILE'.*\.$/m;
    const [, line] = advice.exec(refused.log) ?? [];
    expect(line).toBe(`pacioli ${command} --cluster=0 --replica=1 --replica-count=3 --development`);
    rmSync(file);
    const right = line!.split(" ").slice(2);
    expect(pacioli(["recover", ...right, file]).stderr).toBe("");
    await cluster.startReplica(1);
    await cluster.untilCaughtUp(1);
    await cluster.stop();
  },
);
