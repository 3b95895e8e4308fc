/**
 * What a server does while its data file uses the room that is kept for the next start (grid-growth.ts), and the disk has
 * no more: it answers questions, and takes no changes. A change that finds no room is in the log by then, stops the
 * replica, and the next start has to execute it; with a server that is started again and again, and clients that try
 * again and again, that would soon use up what is kept, and the file could not be opened any more.
 *
 * When somebody has made room, the file is opened anew. For a cluster of one: in others, those with room go on without
 * this replica.
 */
import { statfs } from "node:fs";
import type { Message } from "../bus/message-pool.ts";
import { Action, operationAction } from "../ledger/action.ts";
import { Command, requestHeader } from "../wire/header.ts";
import { startReserve } from "./grid-growth.ts";

/** Between two looks at the free space. Ticks of 10 ms. */
const lookTicks = 100;

interface FullDiskOptions {
  readonly path: string;
  readonly log: (text: string) => void;
  /** There is room again: the file is to be opened anew. */
  readonly onRoom: () => void;
}

export class FullDisk {
  private ticks = 0;
  private freeBytes = Number.POSITIVE_INFINITY;

  constructor(private readonly options: FullDiskOptions) {
    options.log(
      `there is no room for '${options.path}' to grow: this server still serves reads, but ` +
        "writes wait; free some space, and it resumes automatically.",
    );
  }

  takes(message: Message): boolean {
    if (message.command !== Command.request) return true;
    const action = operationAction[message.bytes[requestHeader.at.operation]!];
    return action !== Action.createAccounts && action !== Action.createTransfers;
  }

  tick(): void {
    this.ticks += 1;
    if (this.ticks % lookTicks !== 1) return;
    statfs(this.options.path, (error, room) => {
      if (error === null) this.note(room.bavail * room.bsize);
    });
  }

  /** Somebody has made room when there is more than at the lowest point, and enough to keep some again. */
  note(freeBytes: number): void {
    this.freeBytes = Math.min(this.freeBytes, freeBytes);
    if (freeBytes >= this.freeBytes + 2 * startReserve) this.options.onRoom();
  }
}
