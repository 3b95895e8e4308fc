/**
 * Sends steps (book-steps.ts) in their order. Neighbours of one kind share their requests. Settings need the same poster
 * for that, and so do entries below level 5. A list is sent as a list, and below level 6 entry by entry.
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
import { postAtomic } from "../../../books/writes/post-atomic.ts";
import type { SendRequest } from "../../../client/raw-requests.ts";
import { chartJson } from "../../../protocol/books/chart-notes.ts";
import { BookStatus, ItemKind } from "../../../protocol/books/format.ts";
import { writeChart, writeLock, writeSettings } from "../../../protocol/books/items.ts";
import { Refused } from "../../../protocol/books/refused.ts";
import type { Line } from "../../../protocol/books/values.ts";
import { statusName } from "../../../protocol/status.ts";
import { type Step, sizeOf } from "./book-steps.ts";
import { withSecondsLeft } from "./deadlines.ts";
import { listContinues } from "./entry-lists.ts";

/** Steps and lines that are sent together. */
const runSizeMax = 4000;

/** Characters of JSON. A larger list might not fit one request with a poster in each entry, so it begins a run. */
const mixedListSizeMax = 100_000;

type EntryStep = Step & { type: "entry" };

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
  const { lastReply, nowMs, levelSeen } = send;
  return Object.assign(guarded, { lastReply, nowMs, levelSeen });
}

async function isHeld(channel: Channel, key: string): Promise<boolean> {
  return (await findEntry(channel, keyOf("the key", key)))?.state === "held";
}

const posterOf = ({ poster }: Channel, { by }: Step): string | undefined =>
  poster.verified || by === poster.by ? undefined : by;

const bookedBy = (step: EntryStep): readonly Line[] => (step.undone ? undoneLines : step.lines);

const reasonOf = ({ code, message }: { code: string; message: string }): string =>
  code === "hold_expired" ? holdExpired : message;

/** Why the booked entry may have other amounts than listed, or null. A retry matches whatever was worked out. */
function doubtAbout({ entry }: EntryStep, replayed: boolean): string | null {
  if (replayed && entry.lines?.some(({ upTo }) => upTo !== undefined))
    return "its key is booked already, but with other amounts, because it was posted again from other balances";
  if (entry.lines !== undefined) return null;
  return "it is booked, but with other amounts, because the entry that it follows differs";
}

/** Returns why the entry is not booked as listed, or null. */
async function writeEntry(channel: Channel, step: EntryStep): Promise<string | null> {
  try {
    const by = posterOf(channel, step);
    const { lines, replayed } = await post(
      channel,
      step.key,
      step.entry,
      undefined,
      bookedBy(step),
      by,
    );
    const doubt = doubtAbout(step, replayed);
    return doubt === null || isDeepStrictEqual(lines, step.lines) ? null : doubt;
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    // A hold from before a restore expires by itself, and a deleted one needs no release.
    if (step.expires !== undefined && !(await isHeld(channel, step.expires))) return null;
    return reasonOf(error);
  }
}

/** The same for each entry of a list. */
async function writeList(
  channel: Channel,
  steps: readonly EntryStep[],
): Promise<(string | null)[]> {
  const copies = steps.map((step) => ({
    key: step.key,
    entry: step.entry,
    booked: bookedBy(step),
  }));
  const results = await postAtomic(channel, copies, posterOf(channel, steps[0]!));
  return Promise.all(
    results.map(async (result, at) => {
      if (result.status === "refused") return reasonOf(result);
      const step = steps[at]!;
      const doubt = doubtAbout(step, result.status === "replayed");
      if (doubt === null) return null;
      return isDeepStrictEqual((await findEntry(channel, step.key))?.lines, step.lines)
        ? null
        : doubt;
    }),
  );
}

export class Writer {
  private readonly send: SendRequest;
  /** Entries, settings, or a single other step. */
  private run: Step[] = [];
  /** The first entries of a list. They join the run with its last one. */
  private readonly list: Step[] = [];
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
    this.list.push(step);
    if (listContinues(step)) return;
    const steps = this.list.splice(0);
    const [first = step] = this.run;
    const mayMix = steps.length === 1 || JSON.stringify(steps).length <= mixedListSizeMax;
    const isAlike =
      step.type === first.type &&
      step.book === first.book &&
      (step.by === first.by || (mayMix && (await this.mixesPosters(first))));
    if (!isAlike || step.type === "chart" || step.type === "lock" || this.size >= runSizeMax)
      await this.flush();
    this.run.push(...steps);
    for (const each of steps) this.size += sizeOf(each);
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
    const hasLists =
      run.some(({ list }) => list) && (channel.level.hasMarks ?? (await channel.askLevel()));
    const steps = await withSecondsLeft(channel, run);
    const writes: Promise<string | null | (string | null)[]>[] = [];
    for (let at = 0; at < steps.length; ) {
      const step = steps[at]!;
      // An import that began below level 6 may be resumed within a list.
      const size = hasLists && step.list?.position === 0 ? step.list.size : 1;
      const list = steps.slice(at, at + size) as EntryStep[];
      writes.push(size > 1 ? writeList(channel, list) : this.write(channel, step, versions));
      at += size;
    }
    const reasons = (await Promise.all(writes)).flat();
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
