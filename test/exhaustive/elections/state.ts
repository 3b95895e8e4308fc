/**
 * A state of the search: three disks without power, and what has happened to them.
 *
 * Two states count as the same if they have the same key. The key leaves out what an election does not look at:
 * - Checksums, timestamps and requests. A prepare is known by its op, view, commit number and parent.
 * - The numbers of past views. Only their order remains.
 * - The names of the replicas. They are counted from the primary of the newest view.
 * - Blocks, file ids, and messages that may still arrive. The first history that reaches a state supplies them. Only
 *   the view of a summons counts, because a handover need not have changed any disk.
 */
import { createHash } from "node:crypto";
import type { Fact } from "../judge.ts";
import { invitesTo } from "../view-bound.ts";
import { type Disk, type Header, replicas } from "./disk.ts";

export type Fault = "damage" | "lost file" | "late messages" | "handover" | "late state";

export interface State {
  readonly disks: readonly Disk[];
  /** What a judge must know of the history, in order. */
  readonly facts: readonly Fact[];
  /** The same history for a reader. */
  readonly story: readonly string[];
  readonly faults: readonly Fault[];
  /** The newest view that a lost file had entered; −1 if no file was lost. */
  readonly lostView: number;
}

/** The highest op that a primary has committed, with the checksum of its prepare. */
export function committedOf({ facts }: State): { op: number; checksum: number } {
  let highest = { op: 0, checksum: 0 };
  for (const fact of facts) {
    if (fact.kind === "committed" && fact.promised.op > highest.op) highest = fact.promised;
  }
  return highest;
}

/** The highest view that a message of the history can make a replica enter. */
function invitedOf({ facts }: State): number {
  return Math.max(
    ...facts.map((fact) => (fact.kind === "sent" ? invitesTo(fact.letter.bytes) : 0)),
  );
}

/** The prepares that some disk knows of, by checksum. */
export function preparesOf(disks: readonly Disk[]): Map<number, Header> {
  const prepares = new Map<number, Header>();
  for (const { slots, position } of disks) {
    for (const header of position.recorded) prepares.set(header.checksum, header);
    for (const { prepare, header } of slots) {
      if (prepare !== null) prepares.set(prepare.checksum, prepare);
      if (header !== null) prepares.set(header.checksum, header);
    }
  }
  return prepares;
}

export function keyOf(state: State): string {
  const { disks } = state;
  const prepares = preparesOf(disks);
  const newest = Math.max(...disks.map(({ position }) => position.view));
  const views = new Set<number>();
  for (const { view } of prepares.values()) views.add(view);
  for (const { position } of disks) views.add(position.view).add(position.logView);
  const ranks = [...views].sort((a, b) => a - b);
  const rankOf = (checksum: number): number => ranks.indexOf(prepares.get(checksum)?.view ?? -1);
  const name = (header: Header | null): string =>
    header === null
      ? "damaged"
      : `${header.op}.${rankOf(header.checksum)}.${header.commit}.${rankOf(header.parent)}`;
  // A replica that is this far behind jumps ahead at the first message, wherever it was.
  const behind = (view: number): number => Math.min(newest - view, replicas.length);
  const described = replicas.map((steps) => {
    const { slots, position } = disks[(newest + steps) % replicas.length]!;
    const { view, logView, commitMax, checkpointOp, syncing, replacing, recorded } = position;
    return [
      [behind(view), ranks.indexOf(view), ranks.indexOf(logView), commitMax, checkpointOp, syncing],
      replacing && behind(position.lostView),
      recorded.map(name),
      slots.map(({ index, prepare, header }) => `${index}:${name(prepare)}/${name(header)}`),
    ].join(";");
  });
  const { op, checksum } = committedOf(state);
  const history = [[...state.faults].sort(), op, rankOf(checksum), behind(state.lostView)];
  if (state.faults.includes("handover")) history.push(Math.max(0, invitedOf(state) - newest));
  return createHash("sha1")
    .update([...described, ...history].join("|"))
    .digest("base64");
}

/** `r0: view 4, log view 3, ops 6@3 7@3!`, where `!` marks damage. Only ops above `opMin` are listed. */
export function describe({ disks }: State, opMin: number): string {
  const texts = disks.map(({ slots, position }, replica) => {
    const { view, logView, checkpointOp, syncing, replacing } = position;
    const ops = slots
      .flatMap(({ prepare, header }) => {
        const known = header ?? prepare;
        return known === null || known.op <= opMin ? [] : [{ ...known, damaged: prepare === null }];
      })
      .sort((a, b) => a.op - b.op)
      .map(({ op, view, damaged }) => `${op}@${view}${damaged ? "!" : ""}`);
    const status = `${syncing ? ", syncing" : ""}${replacing ? ", no vote" : ""}`;
    return `r${replica}: view ${view}, log view ${logView}, checkpoint ${checkpointOp}${status}, ops [${ops.join(" ")}]`;
  });
  return texts.join("; ");
}
