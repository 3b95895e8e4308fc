/** A replica that a test scripts: it keeps no books, answers as it is told to, and remembers what it was sent. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import * as tls from "node:tls";
import { headerSize, messageBodySizeMax } from "../../src/core/limits.ts";
import { u128Copy } from "../../src/core/u128.ts";
import {
  multiBatchCount,
  multiBatchElements,
  multiBatchFinish,
} from "../../src/protocol/multi-batch.ts";
import {
  Operation,
  operationEventSize,
  operationResultSize,
  registerReplyBodySize,
} from "../../src/protocol/operations.ts";
import { ownRelease } from "../../src/protocol/release.ts";
import {
  AccessCommand,
  helloHeader,
  RejectionCode,
  rejectionSizeMax,
  writeRejection,
} from "../../src/wire/access-messages.ts";
import {
  ReplyFields,
  resealHeader,
  writeEviction,
  writePongClient,
  writeReply,
} from "../../src/wire/build.ts";
import { writePongLevels } from "../../src/wire/cluster-size.ts";
import { turnIntoDiskNotice } from "../../src/wire/disk-notice.ts";
import { Command, frame, pongClientHeader, requestHeader } from "../../src/wire/header.ts";
import { turnIntoHistoryNotice } from "../../src/wire/history-notice.ts";

export interface Received {
  readonly operation: number;
  readonly request: number;
  readonly bytes: Uint8Array;
  /** Answers it: each event of a create with its id as the timestamp and `created`, lookups with nothing. */
  reply(): void;
  replyWith(body: Uint8Array): void;
  evict(reason: number): void;
  /** Rejects it, and marks these sub-batches. */
  reject(marked: readonly number[], text?: string): void;
  /** Ends the connection on which it came. */
  hangUp(): void;
}

/** The first message of a TLS connection. */
export interface Hello {
  readonly flags: number;
  readonly token: string;
  readonly socket: tls.TLSSocket;
}

export class FakeReplica {
  port = 0;
  /** Made to it so far. */
  connections = 0;
  /** Results that are missing in the answer to each call. */
  resultsMissing = 0;
  view = 0;
  /** The format level that it shows. Null: it does not know the question, like TigerBeetle. */
  level: number | null = null;
  /** The highest level of its release. Null: the same as `level`. */
  supported: number | null = null;
  /** Of this replica, and of the one that it names as the author of its replies. */
  index = 0;
  primary = 0;
  batchSizeLimit: number = messageBodySizeMax;
  /** It answers `register`: it has a primary. */
  registers = true;
  /** Requests, `register` included, in the order in which they came. */
  readonly received: Received[] = [];
  /** What happens to a request; `register` does not come here. */
  onRequest: (received: Received) => void = (received) => received.reply();
  readonly hellos: Hello[] = [];
  /** The command of every message. */
  readonly commands: number[] = [];
  /** @returns The text with which it rejects the connection, or null. */
  onHello: (hello: Hello) => string | null = () => null;
  /** It answers pings: it has opened its data file. */
  pongs = true;
  /** A notice precedes each pong. */
  disksFull = false;
  /** The low word of the name that precedes each pong. */
  history: number | null = null;
  /** Its replies stop the window. */
  stops = false;
  readonly server: Server;
  private readonly refused = new WeakSet<Socket>();
  private readonly sockets = new Set<Socket>();
  /** Below TLS, so with those whose handshake has not ended. */
  private readonly accepted = new Set<Socket>();
  private readonly cluster = new Uint32Array(4);
  private op = 0;

  constructor(cluster = 0, secure?: tls.TlsOptions) {
    this.cluster[0] = cluster;
    const serve = (socket: Socket): void => this.serve(socket);
    // A message that waits for an acknowledgement would be seconds late in a test's time.
    const noDelay = true;
    this.server =
      secure === undefined
        ? createServer({ noDelay }, serve)
        : tls.createServer({ ...secure, noDelay }, serve);
    this.server.on("connection", (socket: Socket) => {
      this.connections += 1;
      this.accepted.add(socket);
      socket.on("close", () => this.accepted.delete(socket));
    });
  }

  async listen(port = 0): Promise<void> {
    this.server.listen(port, "127.0.0.1");
    await once(this.server, "listening");
    this.port = (this.server.address() as AddressInfo).port;
  }

  /** It may listen again afterwards. */
  async close(): Promise<void> {
    if (!this.server.listening) return;
    for (const socket of [...this.sockets, ...this.accepted]) socket.destroy();
    this.server.close();
    await once(this.server, "close");
  }

  /** Connections of this moment carry nothing any more, though they stay open. Returns what brings them back. */
  stall(): () => void {
    const stalled = [...this.sockets];
    for (const socket of stalled) socket.pause();
    return () => {
      for (const socket of stalled) socket.resume();
    };
  }

  /** Rejects the connections of this moment, as when their identity is removed. */
  refuseAll(text: string): void {
    for (const socket of this.sockets) this.refuse(socket, text);
  }

  private refuse(socket: Socket, text: string): void {
    this.refused.add(socket);
    socket.write(this.rejection(RejectionCode.connection, text, new Uint32Array(4), []));
  }

  private rejection(
    code: number,
    text: string,
    requestChecksum: Uint32Array,
    marked: readonly number[],
  ): Uint8Array {
    const bytes = new Uint8Array(4 * Math.ceil(rejectionSizeMax / 4));
    const words = new Uint32Array(bytes.buffer);
    const subBatches = new Uint8Array(Math.ceil((Math.max(-1, ...marked) + 1) / 8));
    for (const index of marked) subBatches[index >>> 3]! |= 1 << (index & 7);
    writeRejection({ bytes, words }, this.cluster, { code, text, requestChecksum, subBatches });
    return bytes.subarray(0, words[frame.word.size]);
  }

  private serve(socket: Socket): void {
    this.sockets.add(socket);
    socket.on("close", () => this.sockets.delete(socket));
    socket.on("error", () => {});
    let waiting = new Uint8Array(0);
    socket.on("data", (chunk: Buffer) => {
      const bytes = new Uint8Array(waiting.length + chunk.length);
      bytes.set(waiting);
      bytes.set(chunk, waiting.length);
      let at = 0;
      while (bytes.length - at >= headerSize) {
        const size = new DataView(bytes.buffer).getUint32(at + frame.at.size, true);
        if (bytes.length - at < size) break;
        this.take(socket, bytes.slice(at, at + size));
        at += size;
      }
      waiting = bytes.slice(at);
    });
  }

  private take(socket: Socket, bytes: Uint8Array): void {
    const words = new Uint32Array(bytes.buffer, 0, bytes.length >>> 2);
    const command = bytes[frame.at.command]!;
    this.commands.push(command);
    if (this.refused.has(socket)) return;
    if (command === AccessCommand.hello) {
      const token = new TextDecoder().decode(bytes.subarray(headerSize));
      const flags = words[helloHeader.word.flags]!;
      const hello = { flags, token, socket: socket as tls.TLSSocket };
      this.hellos.push(hello);
      const text = this.onHello(hello);
      if (text !== null) this.refuse(socket, text);
      return;
    }
    if (command === Command.pingClient) {
      if (!this.pongs) return;
      const pong = new Uint8Array(headerSize);
      const pongWords = new Uint32Array(pong.buffer);
      const { cluster, view, index } = this;
      writePongClient(pong, pongWords, 0, words, 0, cluster, view, ownRelease, index);
      const { level } = this;
      if (level !== null) {
        pongWords[pongClientHeader.word.pingTimestampMonotonic] = 1;
        const supported = this.supported ?? level;
        writePongLevels(pongWords, { level, levelMin: 1, supported, max: supported });
        resealHeader(pong, 0);
      }
      if (this.history !== null) {
        const notice = pong.slice();
        turnIntoHistoryNotice({ bytes: notice, words: new Uint32Array(notice.buffer) }, [
          this.history,
          0,
        ]);
        socket.write(notice);
      }
      if (this.disksFull) {
        const notice = pong.slice();
        turnIntoDiskNotice({ bytes: notice, words: new Uint32Array(notice.buffer) });
        socket.write(Buffer.concat([notice, pong]));
        return;
      }
      socket.write(pong);
      return;
    }
    if (command !== Command.request) return;
    const operation = bytes[requestHeader.at.operation]!;
    const received: Received = {
      operation,
      request: words[requestHeader.word.request]!,
      bytes,
      reply: () => socket.write(this.replyTo(bytes, words, operation)),
      replyWith: (body) => socket.write(this.replyTo(bytes, words, operation, body)),
      evict: (reason) => {
        const message = new Uint8Array(headerSize);
        const target = new Uint32Array(message.buffer);
        const client = words.slice(requestHeader.word.client, requestHeader.word.client + 4);
        const { cluster, view } = this;
        writeEviction(message, target, 0, client, 0, cluster, view, ownRelease, 0, reason);
        socket.write(message);
      },
      reject: (marked, text = "it may not") => {
        const checksum = words.slice(frame.word.checksum, frame.word.checksum + 4);
        socket.write(this.rejection(RejectionCode.request, text, checksum, marked));
      },
      hangUp: () => socket.destroy(),
    };
    this.received.push(received);
    if (operation !== Operation.register) this.onRequest(received);
    else if (this.registers) received.reply();
  }

  private replyTo(
    request: Uint8Array,
    requestWords: Uint32Array,
    operation: number,
    body?: Uint8Array,
  ): Uint8Array {
    const register = operation === Operation.register;
    const bytes = new Uint8Array(headerSize + messageBodySizeMax);
    const words = new Uint32Array(bytes.buffer);
    const fields = new ReplyFields();
    this.op += 1;
    u128Copy(fields.cluster, 0, this.cluster, 0);
    u128Copy(fields.client, 0, requestWords, requestHeader.word.client);
    u128Copy(fields.requestChecksum, 0, requestWords, frame.word.checksum);
    fields.view = this.view;
    fields.replica = this.primary;
    fields.release = requestWords[frame.word.release]!;
    fields.op = this.op;
    fields.timestampLow = this.op;
    fields.request = requestWords[requestHeader.word.request]!;
    fields.operation = operation;
    fields.stops = this.stops;
    if (body !== undefined) bytes.set(body, headerSize);
    fields.bodySize = register
      ? registerReplyBodySize
      : (body?.length ?? this.answer(request, bytes, operation));
    if (register) words[headerSize / 4] = this.batchSizeLimit;
    writeReply(bytes, words, 0, fields);
    return bytes.subarray(0, headerSize + fields.bodySize);
  }

  /** Writes the body of a reply and returns its size. */
  private answer(request: Uint8Array, reply: Uint8Array, operation: number): number {
    const length = request.length - headerSize;
    const parts = multiBatchCount(request, headerSize, length);
    const eventSize = operationEventSize[operation]!;
    const resultSize = operationResultSize[operation]!;
    const creates =
      operation === Operation.createAccounts || operation === Operation.createTransfers;
    const counts = new Uint32Array(parts);
    let event = headerSize;
    let result = headerSize;
    for (let part = 0; part < parts; part += 1) {
      const events = multiBatchElements(request, headerSize, length, part);
      counts[part] = creates ? Math.max(0, events - this.resultsMissing) : 0;
      for (let index = 0; index < counts[part]!; index += 1) {
        reply.set(request.subarray(event, event + 8), result);
        reply.fill(0xff, result + 8, result + 12);
        event += eventSize;
        result += resultSize;
      }
    }
    const size = result - headerSize;
    return multiBatchFinish(reply, headerSize, size, resultSize, counts, parts);
  }
}
