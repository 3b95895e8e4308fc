/** When a primary's claim that nothing more has happened counts. */

import { expect, test } from "vitest";
import { type BackupLink, Replicas } from "../../src/backup/replicas.ts";
import { systemHost } from "../../src/backup/system-host.ts";
import { headerSize } from "../../src/core/limits.ts";
import { developmentPreset } from "../../src/wal/data-file.ts";
import { scratchMemory } from "../../src/wal/headers.ts";
import { backupHeader, Outcome, stateBody } from "../../src/wire/backup-message.ts";
import { frame } from "../../src/wire/header.ts";

type State = {
  replica: number;
  view: number;
  time?: number;
  normal?: number;
  history?: number;
} | null;

function answerOf({ replica, history = 0, ...fields }: NonNullable<State>) {
  const answer = scratchMemory(headerSize + stateBody.size);
  answer.bytes[frame.at.replica] = replica;
  answer.words[backupHeader.word.outcome] = Outcome.ok;
  answer.words[backupHeader.word.history] = history;
  for (const [name, value] of Object.entries({
    ...developmentPreset,
    replicaCount: 3,
    op: 9,
    normal: 1,
    level: 8,
    ...fields,
  })) {
    if (name in stateBody.word)
      answer.words[stateBody.word[name as keyof typeof stateBody.word]] = value!;
  }
  return answer;
}

/** Asks once for each round. @returns The time of the claim that counts at the end. */
async function confirmedAfter(...rounds: State[][]): Promise<bigint | undefined> {
  let states: State[] = [];
  const links = rounds[0]!.map((_, index): BackupLink => {
    const ask = async () => (states[index] === null ? null : answerOf(states[index]!));
    return { name: `${index}`, trouble: "", ask };
  });
  const replicas = new Replicas({
    host: systemHost,
    overdueMs: 1000,
    signal: new AbortController().signal,
    links,
    cluster: 0n,
    progress: () => ({ op: 0, restorable: 0n }),
  });
  for (states of rounds) await replicas.askAll();
  return replicas.confirmed?.claim.time;
}

const primary = (time: number) => ({ replica: 0, view: 3, time });
const follower = { replica: 1, view: 3 };

test("after a follower was still in its view when asked later", async () => {
  expect(await confirmedAfter([primary(10), follower], [primary(20), follower])).toBe(10n);
});

test("not by an answer to a question that was asked before the claim arrived", async () => {
  expect(await confirmedAfter([primary(10), follower])).toBe(undefined);
});

test.each<[string, State]>([
  ["nobody else answers", null],
  ["the other is in a later view", { ...follower, view: 4 }],
  ["the other is between views", { ...follower, normal: 0 }],
  ["the other is a standby", { ...follower, replica: 3 }],
  ["the other has another history", { ...follower, history: 5 }],
  ["the other is the primary again", { replica: 0, view: 3 }],
])("not if %s", async (_, other) => {
  expect(
    await confirmedAfter([primary(10), follower], [primary(20), other], [primary(30), other]),
  ).toBe(undefined);
});
