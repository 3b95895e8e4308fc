/**
 * What the gate itself sends: a rejection to a client that understands one, and an eviction to any other.
 *
 * These messages have their own pool, so clients that collect rejections without reading them cannot starve the
 * replica. Like any message they can be lost, and the client then asks again.
 */
import type { Connection } from "../../bus/connection.ts";
import { type Message, MessagePool, smallMessageSize } from "../../bus/message-pool.ts";
import { assert } from "../../core/assert.ts";
import type { IoBuffer } from "../../io/io.ts";
import { ownRelease } from "../../protocol/release.ts";
import { RejectionCode, rejectionSizeMax, writeRejection } from "../../wire/access-messages.ts";
import { writeEviction } from "../../wire/build.ts";
import { Command, frame, pingClientHeader, requestHeader } from "../../wire/header.ts";

assert(rejectionSizeMax <= smallMessageSize, "a rejection fits a small message");

const messagesMax = 256;
const noChecksum = new Uint32Array(4);
const noSubBatches = new Uint8Array(0);

export interface AnswersOptions {
  readonly allocate: (sizeBytes: number) => IoBuffer;
  readonly cluster: Uint32Array;
  readonly replica: number;
  /** The view that this replica shows to clients. */
  readonly view: () => number;
  /** No message is free: makes the slowest reader release its messages. */
  readonly relieve: () => void;
}

/** The word index of the client id in a request or ping. */
export function clientAtOf(message: Message): number {
  if (message.command === Command.request) return requestHeader.word.client;
  assert(message.command === Command.pingClient, "no other message has a client's id");
  return pingClientHeader.word.client;
}

export class Answers {
  private readonly pool: MessagePool;

  constructor(private readonly options: AnswersOptions) {
    this.pool = new MessagePool(options.allocate, { small: messagesMax, large: 1 });
  }

  rejectConnection(connection: Connection, text: string): void {
    const code = RejectionCode.connection;
    const rejection = { code, text, requestChecksum: noChecksum, subBatches: noSubBatches };
    this.send(connection, (message) => writeRejection(message, this.options.cluster, rejection));
  }

  /** @param request - As the client sent it. */
  rejectRequest(
    connection: Connection,
    request: Message,
    text: string,
    subBatches: Uint8Array,
  ): void {
    const requestChecksum = request.words.subarray(frame.word.checksum, frame.word.checksum + 4);
    const rejection = { code: RejectionCode.request, text, requestChecksum, subBatches };
    this.send(connection, (message) => writeRejection(message, this.options.cluster, rejection));
  }

  /** @param cause - A request, as the client sent it. */
  evict(connection: Connection, cause: Message, reason: number): void {
    const { cluster, replica } = this.options;
    // A client ignores an eviction from a view older than its own.
    const view = Math.max(this.options.view(), cause.words[frame.word.view]!);
    const at = clientAtOf(cause);
    this.send(connection, ({ bytes, words }) => {
      writeEviction(bytes, words, 0, cause.words, at, cluster, view, ownRelease, replica, reason);
    });
  }

  private send(connection: Connection, write: (message: Message) => void): void {
    const message = this.pool.get(rejectionSizeMax);
    if (message === null) {
      this.options.relieve();
      return;
    }
    write(message);
    connection.send(message);
    this.pool.unref(message);
  }
}
