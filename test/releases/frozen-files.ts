/** A single server's file of each released level, with and without ops to replay, for the tests of its raise. */
import { join } from "node:path";
import { expect } from "vitest";
import { openBooks } from "../../src/books/index.ts";
import type { ExtendedClient } from "../../src/client/index.ts";
import { developmentPreset } from "../../src/wal/data-file.ts";
import type { JournalSummary } from "../../src/wal/inspect.ts";
import { at, field } from "../interop/messages.ts";
import { RawSession } from "../interop/raw-client.ts";
import { transferCodec } from "../reference/codec.ts";
import { Operation } from "../reference/operations.ts";
import { pacioliHere } from "../support/processes/command-here.ts";
import { ServerProcess } from "../support/processes/server.ts";
import { isNightly } from "../support/sweeps.ts";
import {
  expectBookAnswers,
  expectLevel4Answers,
  expectPlainAnswers,
  recordedBooks,
} from "./answers.ts";
import { askFigures } from "./book-questions.ts";
import { questionsOf } from "./book-sets.ts";
import { lastRelease, type Release, releasedLevel } from "./modules.ts";
import { comparable } from "./questions.ts";
import { releasedData, releasedMain, unpacked } from "./released.ts";

/** Copies of a data set's files, and the checks of a ledger that serves them. */
export interface Frozen {
  /** Paths, by replica. */
  readonly files: readonly string[];
  /** The recorded answers that need no op, not even a pulse. */
  expectReads(client: ExtendedClient): Promise<void>;
  /** All recorded answers. It may post entries, so a ledger can be asked only once. */
  expectAnswers(client: ExtendedClient): Promise<void>;
}

const opener = (client: ExtendedClient) => (book: string) => openBooks(client, { book });

export function plainSet(release: Release, name: string): Frozen {
  const set = releasedData(release, name);
  return {
    files: set.files,
    async expectReads(client) {
      const transfers = await client.lookupTransfers(set.lookup.map(BigInt));
      expect(comparable(transfers)).toEqual(comparable(set.answers["transfers"]));
    },
    expectAnswers: (client) => expectPlainAnswers(client, set),
  };
}

/** @param sameHistory - See `expectLevel4Answers`. */
export function level4Set(sameHistory = true): Frozen {
  return {
    files: [join(unpacked("29dae8f3/books.tar.xz", "killed.pacioli"), "killed.pacioli")],
    async expectReads(client) {
      const { figures } = recordedBooks("29dae8f3");
      expect(await askFigures(await openBooks(client))).toMatchObject(figures);
    },
    expectAnswers: (client) => expectLevel4Answers(opener(client), sameHistory),
  };
}

export function bookSet(
  release: keyof typeof questionsOf,
  name: "killed" | "stopped" | "cluster",
): Frozen {
  const recorded = recordedBooks(release)[name];
  const stems = name === "cluster" ? [0, 1, 2].map((replica) => `${name}-${replica}`) : [name];
  const names = stems.map((stem) => `${stem}.pacioli`);
  const folder = unpacked(`${release}/books.tar.xz`, ...names);
  return {
    files: names.map((each) => join(folder, each)),
    async expectReads(client) {
      expect(await questionsOf[release].askFigures(opener(client))).toMatchObject(recorded.figures);
    },
    expectAnswers: (client) => expectBookAnswers(release, opener(client), recorded),
  };
}

type End = "killed" | "stopped";

/** Level 2 has no killed file, and level 4 no stopped one. Their other file also has ops to replay. */
const singleFiles = new Map<number, (end: End) => Frozen>([
  [1, (end) => plainSet("feb387d", end === "killed" ? end : "embedded")],
  [2, () => plainSet("c05a9a5", "single-level-2")],
  [3, (end) => plainSet("c05a9a5", end === "killed" ? end : "embedded")],
  [4, () => level4Set()],
  ...(Object.keys(questionsOf) as (keyof typeof questionsOf)[]).map(
    (release) => [releasedLevel[release], (end: End) => bookSet(release, end)] as const,
  ),
]);

/** Whether a file's journal has ops after its checkpoint. */
type Ops = "with" | "without";
type Raise = readonly [level: number, ops: Ops];

/** In CI, these are the file that crosses the most levels, and the last release's. */
export const raises: readonly Raise[] = isNightly
  ? [...singleFiles.keys()].flatMap((level): Raise[] => [
      [level, "with"],
      [level, "without"],
    ])
  : [
      [1, "with"],
      [releasedLevel[lastRelease], "without"],
    ];

export async function singleFile(level: number, ops: Ops): Promise<Frozen> {
  const frozen = singleFiles.get(level)!(ops === "with" ? "killed" : "stopped");
  const path = frozen.files[0]!;
  if (ops === "without" && (await opsToReplay(path, level)) > 0)
    await endWithCheckpoint(path, level);
  expect((await opsToReplay(path, level)) > 0).toBe(ops === "with");
  return frozen;
}

async function opsToReplay(path: string, level: number): Promise<number> {
  const { stdout } = await pacioliHere(["inspect", "wal", "--json", path]);
  const journal = JSON.parse(stdout) as JournalSummary;
  expect(journal.level).toBe(level);
  return journal.opHead - journal.checkpointOp;
}

/**
 * A clean stop ends the log with a checkpoint only if 16 MiB of requests follow the last one, which is true of few frozen
 * files. So the last release, held at the file's level, logs that many transfers that it refuses.
 */
async function endWithCheckpoint(path: string, level: number): Promise<void> {
  const main = releasedMain(lastRelease);
  const server = await ServerProcess.start(path, { main, args: [`--level-max=${level}`] });
  const session = await RawSession.register(server.port);
  /** @returns The request's op. */
  async function refuse(count: number): Promise<number> {
    const zeros = new Uint8Array(count * transferCodec.size);
    const reply = await session.roundTrip(session.buildBatches(Operation.createTransfers, [zeros]));
    return Number(field(reply, at.reply.op, 8));
  }
  const { checkpointInterval } = developmentPreset;
  const checkpointOp = Math.ceil((await refuse(1)) / checkpointInterval + 1) * checkpointInterval;
  for (let op = 0; op < checkpointOp;) op = await refuse(1);
  for (let batch = 0; batch < 17; batch += 1) await refuse(8189);
  session.close();
  await server.stop();
}
