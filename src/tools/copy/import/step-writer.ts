/**
 * Sends steps (book-steps.ts) in their order. Neighbours of one kind share their requests. Settings need the same poster
 * for that, and so do entries below level 5.
 *
 * Invariant: nothing is sent after a request has failed, or after a run in which a step was refused.
 */
import { isDeepStrictEqual } from "node:util";
import { dayOf } from "../../../books/calendar.ts";
import { Channel, readSettings } from "../../../books/channel.ts";
import { findEntry } from "../../../books/entries.ts";
import { keyOf } from "../../../books/input.ts";
import { sendChange } from "../../../books/writes/change.ts";
import { undoneLines } from "../../../books/writes/encode-entry.ts";
import { post, takesPosters } from "../../../books/writes/post.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import { chartJson } from "../../../protocol/books/chart-notes.ts";
import { BookStatus, ItemKind } from "../../../protocol/books/format.ts";
import { writeChart, writeLock, writeSettings } from "../../../protocol/books/items.ts";
import { Refused } from "../../../protocol/books/refused.ts";
import { statusName } from "../../../protocol/status.ts";
import { type Step, sizeOf } from "./book-steps.ts";
import { withSecondsLeft } from "./deadlines.ts";

/** Steps and lines that are sent together. */
const runSizeMax = 4000;

export const holdExpired = "the hold that this entry settles has expired";

/** After a request has failed, a later one would leave a hole that `--resume` cannot fill. */
function untilFailure(send: SendRequest): SendRequest {
  let failure: unknown;
  const guarded: SendRequest = async (request) => {
    if (failure !== undefined) throw failure;
    return send(request).catch((error) => {
      failure = error;
      throw error;
    });
  };
  return Object.assign(guarded, { lastReply: send.lastReply, nowMs: send.nowMs });
}

async function isHeld(channel: Channel, key: string): Promise<boolean> {
  return (await findEntry(channel, keyOf("the key", key)))?.state === "held";
}

/** Returns why the entry is not booked as listed, or null. */
async function writeEntry(
  channel: Channel,
  step: Step & { type: "entry" },
): Promise<string | null> {
  try {
    const { poster } = channel;
    const by = poster.verified || step.by === poster.by ? undefined : step.by;
    const { lines, replayed } = await post(
      channel,
      step.key,
      step.entry,
      undefined,
      step.undone ? undoneLines : step.lines,
      by,
    );
    // A retry matches whatever its amounts were worked out to be.
    const asks = step.entry.lines?.some(({ upTo }) => upTo !== undefined);
    if (asks && replayed && !isDeepStrictEqual(lines, step.lines))
      return "its key is booked already, but with other amounts, because it was posted again from other balances";
    if (step.entry.lines !== undefined || isDeepStrictEqual(lines, step.lines)) return null;
    return "it is booked, but with other amounts, because the entry that it follows differs";
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    // A hold from before a restore expires by itself, and a deleted one needs no release.
    if (step.expires !== undefined && !(await isHeld(channel, step.expires))) return null;
    return error.code === "hold_expired" ? holdExpired : error.message;
  }
}

export class Writer {
  private readonly send: SendRequest;
  /** Entries, settings, or a single other step. */
  private run: Step[] = [];
  private size = 0;
  private channel: Channel | null = null;
  private takesPosters: boolean | undefined;

  /** @param errorFor - Gets the steps of a run that failed, in order, with their reasons. */
  constructor(
    send: SendRequest,
    private readonly errorFor: (faults: ReadonlyMap<Step, string>) => Error,
  ) {
    this.send = untilFailure(send);
  }

  async add(step: Step): Promise<void> {
    const [first = step] = this.run;
    const isAlike =
      step.type === first.type &&
      step.book === first.book &&
      (step.by === first.by || (await this.mixesPosters(first)));
    if (!isAlike || step.type === "chart" || step.type === "lock" || this.size >= runSizeMax)
      await this.flush();
    this.run.push(step);
    this.size += sizeOf(step);
  }

  private async mixesPosters(first: Step): Promise<boolean> {
    if (first.type !== "entry" && first.type !== "settings") return false;
    const channel = await this.channelFor(first);
    // A verified caller is the poster of every step.
    if (channel.poster.verified || first.type === "settings") return channel.poster.verified;
    this.takesPosters ??= await takesPosters(channel);
    return this.takesPosters;
  }

  async flush(): Promise<void> {
    const { run } = this;
    if (run.length === 0) return;
    this.run = [];
    this.size = 0;
    const channel = await this.channelFor(run[0]!);
    const versions = new Map<string, number>();
    await Promise.all(
      run.map(async (step) => {
        if (step.type === "settings")
          versions.set(step.account, (await readSettings(channel, step.account)).version);
      }),
    );
    const reasons = await Promise.all(
      (await withSecondsLeft(channel, run)).map((step) => this.write(channel, step, versions)),
    );
    const faults = new Map(
      reasons.flatMap((reason, at) => (reason === null ? [] : [[run[at]!, reason] as const])),
    );
    if (faults.size > 0) throw this.errorFor(faults);
    if (run[0]!.type === "chart") await channel.readChart();
  }

  /** It has the newest chart, and the step's poster. */
  private async channelFor(step: Step): Promise<Channel> {
    const { book, by, type } = step;
    if (this.channel?.book !== book) {
      this.channel = new Channel(this.send, book, "");
      if ((await this.channel.findChart()) === null && type !== "chart")
        throw this.errorFor(new Map([[step, `there is no book ${book}`]]));
      await this.channel.learnPoster();
    }
    this.channel.postAs(by);
    return this.channel;
  }

  private async write(
    channel: Channel,
    step: Step,
    versions: Map<string, number>,
  ): Promise<string | null> {
    if (step.type === "entry") return writeEntry(channel, step);
    const version =
      step.type === "settings" ? versions.get(step.account)! : (channel.chart?.version ?? 0);
    if (step.type === "settings") versions.set(step.account, version + 1);
    // Not `define` or `update`, which merge, and skip what changes nothing.
    const status = await sendChange(channel, ItemKind[step.type], (writer) => {
      if (step.type === "lock") writeLock(writer, dayOf("through", step.through), true);
      else if (step.type === "chart") writeChart(writer, version, chartJson(step.chart));
      else writeSettings(writer, version, step.account, JSON.stringify(step.settings));
    });
    return status === BookStatus.ok ? null : `${statusName(BookStatus, status)}`;
  }
}
