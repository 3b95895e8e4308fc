/**
 * What if this replica lost its file now? Its replacement would ask its peers for their views, and assume that the lost
 * file was fewer than n views beyond the highest answer (peer-watch.ts). That must cover every view that the file has
 * entered, or that a message on its way can still make it enter.
 */
import { quorumsFor } from "../../src/consensus/membership/quorums.ts";
import { Command, frame } from "../../src/wire/header.ts";
import type { Restarted } from "../simulator/checkers/after-power-cut.ts";
import { fail } from "./judge.ts";

const inviting: readonly number[] = [Command.exitView, Command.joinView, Command.getView];

/** The view that a message can make its receiver enter, or 0. */
export function invitesTo(bytes: Uint8Array): number {
  if (!inviting.includes(bytes[frame.at.command]!)) return 0;
  return new Uint32Array(bytes.buffer)[frame.word.view]!;
}

export class ViewBound {
  /** By receiver: the highest view of any message that can make a replica enter it. */
  private readonly invited: number[] = [];

  sent(to: number, bytes: Uint8Array): void {
    this.invited[to] = Math.max(this.invited[to] ?? 0, invitesTo(bytes));
  }

  /** For disks of which none is being replaced. */
  check(disks: readonly Restarted[]): void {
    const count = disks.length;
    const answers = count - quorumsFor(count).viewChange + 1;
    for (const [replica, { view }] of disks.entries()) {
      const others = disks.filter((_, other) => other !== replica).map((disk) => disk.view);
      const bound = others.sort((a, b) => a - b)[answers - 1]! + count - 1;
      const reach = Math.max(view, this.invited[replica] ?? 0);
      if (reach <= bound) continue;
      fail(
        `r${replica} ${reach === view ? "has entered" : "can still be led into"} view ${reach}, but a ` +
          `replacement would assume view ${bound} at most`,
      );
    }
  }
}
