/**
 * The one message in the progress queue. It has TigerBeetle's headers, so that either job continues after the other,
 * and one of ours with both timestamps of `Progress`.
 */
import type { Socket } from "node:net";
import type { Channel, Options } from "amqplib";
import { UserError } from "../../../core/user-error.ts";
import { formatTimestamp } from "../../../formats/timestamps.ts";
import { ownRelease, releaseNumber, releaseText } from "../../../protocol/release.ts";
import { latestOf, type Progress, progressAt } from "./changes.ts";

/** The header's name with its length, and the tag of a 64-bit integer. */
const timestampField = Buffer.from("\x09timestampl");

export function progressProperties(progress: Progress): Options.Publish {
  const headers = {
    release: releaseText(ownRelease),
    timestamp: { "!": "int64", value: latestOf(progress) },
    pacioli: progress.isOwn ? `${progress.transfer} ${progress.expiry}` : undefined,
  };
  return { mandatory: true, persistent: true, timestamp: Date.now(), headers };
}

/** The ledger's clock may be this far ahead of ours. */
const clockSlackMs = 10_000;

/** A mistyped timestamp would skip all events until then, while the job looks healthy. */
export function refuseFuture(progress: Progress): void {
  const time = latestOf(progress);
  if (progress.isOwn || Number(time / 1_000_000n) <= Date.now() + clockSlackMs) return;
  throw new UserError(
    `the job would skip all events until ${formatTimestamp(time)}, which is in the future; ` +
      "give the last published event's timestamp as --timestamp-last.",
  );
}

/** Leaves the message in its queue. */
export async function readProgress(
  channel: Channel,
  socket: Socket,
  queue: string,
): Promise<Progress | undefined> {
  // amqplib rounds 64-bit integers to doubles, which would skip up to 128 events. So take this one from the wire.
  const chunks: Buffer[] = [];
  const hear = (chunk: Buffer) => chunks.push(Buffer.from(chunk));
  socket.on("data", hear);
  const message = await channel.get(queue).finally(() => socket.off("data", hear));
  if (message === false) return undefined;
  channel.nack(message, false, true);
  const bytes = Buffer.concat(chunks);
  const at = bytes.indexOf(timestampField);
  const exact = at < 0 ? -1n : bytes.readBigInt64BE(at + timestampField.length);

  const unusable = (why: string) =>
    new UserError(
      `the progress in the queue ${queue} ${why}; say where to continue with --timestamp-last.`,
    );
  const { release, timestamp, pacioli } = message.properties.headers ?? {};
  const parts = /^(\d{1,4})\.(\d{1,3})\.(\d{1,3})$/.exec(String(release))?.map(Number);
  if (message.fields.messageCount > 0) throw unusable("has several messages");
  if (parts === undefined || exact < 0n || Number(exact) !== timestamp)
    throw unusable("is malformed");
  if (releaseNumber(parts[1]!, parts[2]!, parts[3]!) > ownRelease)
    throw unusable(`is from the later release ${release} and has the timestamp ${exact}`);
  if (pacioli === undefined) return progressAt(exact);
  const own = /^(\d{1,19}) (\d{1,19})$/.exec(String(pacioli));
  const progress = own && { transfer: BigInt(own[1]!), expiry: BigInt(own[2]!), isOwn: true };
  if (progress === null || latestOf(progress) !== exact) throw unusable("is malformed");
  return progress;
}
