/**
 * A replica that has forgotten its head adopts only a log that covers its latest acknowledgement: a log of a later view,
 * or of that view with that op. Otherwise it would nack an op that may be committed. This holds across lost disks.
 */
import { u64ReadNumber } from "../../../src/core/u128.ts";
import { Command, frame } from "../../../src/wire/header.ts";
import { prepareOkHeader } from "../../../src/wire/replica-headers.ts";
import type { Fail } from "./history.ts";

interface Position {
  readonly view: number;
  readonly op: number;
}

function isBefore(one: Position, other: Position): boolean {
  return one.view < other.view || (one.view === other.view && one.op < other.op);
}

export class RelearnedHeads {
  /** By replica. */
  private readonly acknowledged: Position[] = [];

  constructor(private readonly fail: Fail) {}

  sends(replica: number, bytes: Uint8Array, words: Uint32Array): void {
    if (bytes[frame.at.command] !== Command.prepareOk) return;
    const ack = {
      view: words[frame.word.view]!,
      op: u64ReadNumber(words, prepareOkHeader.word.op),
    };
    const latest = this.acknowledged[replica];
    if (latest === undefined || isBefore(latest, ack)) this.acknowledged[replica] = ack;
  }

  adopts(replica: number, head: Position): void {
    const latest = this.acknowledged[replica];
    if (latest === undefined || !isBefore(head, latest)) return;
    this.fail(
      `r${replica} takes op ${head.op} of view ${head.view} for its head, ` +
        `but has acknowledged op ${latest.op} in view ${latest.view}`,
    );
  }
}
