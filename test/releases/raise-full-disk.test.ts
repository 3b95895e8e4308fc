/**
 * A file of each released level starts on a disk that has no room for it to grow. Its server either serves the recorded
 * reads, or stops and says what to do. With room, the file then gives all recorded answers.
 */
import { statSync, truncateSync } from "node:fs";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { levelLatest } from "../../src/core/format-level.ts";
import { blockSize } from "../../src/core/limits.ts";
import { DataFileLayout, developmentPreset } from "../../src/wal/data-file.ts";
import { freePorts } from "../support/ports.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { assertIntact } from "../support/processes/file-damage.ts";
import { untilLevel } from "../support/processes/levels.ts";
import { cleanUp, removeDataFile, ServerProcess } from "../support/processes/server.ts";
import { watched } from "../support/processes/server-watch.ts";
import { everyNth, sweep } from "../support/sweeps.ts";
import { raises, singleFile } from "./frozen-files.ts";

afterAll(cleanUp);

const { gridAt } = new DataFileLayout({
  ...developmentPreset,
  cluster: new Uint32Array(4),
  replica: 0,
  replicaCount: 1,
});

/** Free bytes in the file. A server that has run out of room has used some of its reserve of 16 MiB, or all of it. */
const rooms = [0, 2 ** 20, 8 * 2 ** 20];

const cases = raises.flatMap((raise, index) =>
  everyNth(rooms.length, rooms, 2 * index).map((room) => [...raise, room] as const),
);

/** Cuts off what follows the highest block of the checkpoint. A replay writes the later blocks again. */
async function leaveRoom(path: string, room: number): Promise<void> {
  const { grid } = JSON.parse((await pacioliHere(["inspect", "--json", path])).stdout);
  truncateSync(path, gridAt + grid.blocksInFile * blockSize + room);
}

function connect(port: number) {
  const client = createClient({ cluster_id: 0n, replica_addresses: [port] });
  onTestFinished(() => client.destroy());
  return client;
}

test.each(cases)(
  "a file of level %d %s ops to replay loses nothing if its raise has %d bytes of room",
  sweep,
  async (level, ops, room) => {
    const frozen = await singleFile(level, ops);
    const path = frozen.files[0]!;
    await leaveRoom(path, room);
    const [port] = (await freePorts(1)) as [number];
    const full = ServerProcess.spawn(path, { port, fileSizeMax: statSync(path).size });
    const reader = connect(port);
    const exit = await Promise.race([
      full.untilEnded(),
      full.untilListening().then(
        () => frozen.expectReads(reader),
        () => full.untilEnded(),
      ),
    ]);
    reader.destroy();
    if (exit) {
      expect(exit, full.log).toEqual({ code: 1, signal: null });
      expect(full.log.trim().split("\n").at(-1)).toMatch(/^pacioli: .*[Rr]aise the limit.*\.$/);
    } else if (full.alive) await full.kill();

    const roomy = await ServerProcess.start(path);
    await watched(frozen.expectAnswers(connect(roomy.port)), [roomy.port]);
    await untilLevel([roomy.port], levelLatest.number);
    await roomy.stop();
    await assertIntact([path]);
    removeDataFile(path);
  },
);
