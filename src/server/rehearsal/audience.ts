/**
 * The clients of a rehearsal, and their load. Most requests are single transfers of one client, because the code that
 * runs once per request is what takes V8 thousands of requests to optimize. Batches, chains, reads and requests that
 * share a prepare are mixed in from the start: V8 throws optimized code away when it meets a case that it has not seen.
 *
 * Invariant: every event succeeds, so that what is rehearsed is what mostly happens.
 */
import { assert } from "../../core/assert.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { Prng } from "../../core/prng.ts";
import { u64ReadNumber, u128Copy } from "../../core/u128.ts";
import type { IoBuffer } from "../../io/io.ts";
import { multiBatchFinish } from "../../protocol/multi-batch.ts";
import {
  isRead,
  Operation,
  operationEventSize,
  registerBodySize,
} from "../../protocol/operations.ts";
import {
  AccountFlag,
  accountRecord,
  createResultRecord,
  TransferFlag,
  transferRecord,
} from "../../protocol/records.ts";
import { ownRelease } from "../../protocol/release.ts";
import { statusCreated } from "../../protocol/status.ts";
import { rejectionsMark } from "../../wire/access-messages.ts";
import { RequestFields, writePingClient, writeRequest } from "../../wire/build.ts";
import { clusterSizeQuestion } from "../../wire/cluster-size.ts";
import { Command, frame, replyHeader } from "../../wire/header.ts";
import type { LentMemory, Socket } from "./make-believe.ts";

/** In a round, some clients send one request each, and all wait for the replies. */
export const rounds = 8000;

/** Each act begins with a new client, which creates accounts. */
const actRounds = 400;
const clientsAtOnce = 3;
/** Every second one has a limit, a history, and an id that is out of order. */
const actAccounts = 300;
/** Multiples of a chain's length. The large batch is sent in several chunks, and its reply needs a large message. */
const batchEvents = 300;
const largeBatchEvents = 2100;
const chainLength = 3;
const recordWords = transferRecord.size / 4;
const { word } = transferRecord;
/** Like half of all real ones, these words of ids are beyond V8's small integers. */
const idWord = 0x9e37_79b1;

/** A session with one request at a time. */
class Client {
  readonly request: IoBuffer;
  private readonly reply: IoBuffer;
  private readonly socket: Socket;
  private readonly fields = new RequestFields();
  private readonly counts = new Uint32Array(1);
  /** Bytes of the request in flight, or 0; those of them that are sent; those of its reply that have arrived. */
  private size = 0;
  private sent = 0;
  private received = 0;

  constructor(memory: LentMemory, { cluster, view, connect }: Venue, number: number) {
    const sizeMax = headerSize + (largeBatchEvents + 1) * transferRecord.size;
    this.request = memory.allocate(sizeMax);
    this.reply = memory.allocate(sizeMax);
    this.fields.cluster.set(cluster);
    this.fields.client.fill(idWord + number);
    this.fields.view = view;
    this.fields.release = ownRelease;
    this.socket = connect(true);
    this.greet(this.socket);
    this.greet(connect(false));
    this.begin(Operation.register, registerBodySize);
  }

  get waits(): boolean {
    return this.size > 0;
  }

  /** Sends a ping, as a client does on each new connection. */
  private greet({ outgoing }: Socket): void {
    const { bytes, words } = this.request;
    const { client, cluster, release } = this.fields;
    const mark = rejectionsMark;
    writePingClient(bytes, words, 0, client, cluster, release, clusterSizeQuestion, mark, mark);
    outgoing.put(bytes, 0, headerSize);
  }

  /** Sends the events that lie in `request`. */
  send(operation: number, events: number): void {
    const size = operationEventSize[operation]!;
    this.counts[0] = events;
    const { bytes } = this.request;
    this.begin(operation, multiBatchFinish(bytes, headerSize, events * size, size, this.counts, 1));
  }

  private begin(operation: number, bodySize: number): void {
    const { fields, request } = this;
    fields.operation = operation;
    fields.bodySize = bodySize;
    writeRequest(request.bytes, request.words, 0, fields);
    this.size = headerSize + bodySize;
    this.sent = 0;
  }

  /** Returns true if any bytes have moved. */
  exchange(): boolean {
    const { socket, request, reply } = this;
    const sent = socket.outgoing.put(request.bytes, this.sent, this.size - this.sent);
    const wanted = this.received < headerSize ? headerSize : reply.words[frame.word.size]!;
    const received = socket.incoming.take(reply.bytes, this.received, wanted - this.received);
    this.sent += sent;
    this.received += received;
    if (this.received >= headerSize && this.received >= reply.words[frame.word.size]!)
      this.takeReply();
    return sent + received > 0;
  }

  private takeReply(): void {
    const { fields } = this;
    const { bytes, words } = this.reply;
    this.received = 0;
    if (bytes[frame.at.command] === Command.pongClient) return;
    assert(bytes[frame.at.command] === Command.reply, "a rehearsed request is answered");
    if (fields.operation === Operation.register) {
      fields.session = u64ReadNumber(words, replyHeader.word.commit);
      // Like our own client, it then sends in a window.
      fields.lane = 1;
    } else if (!isRead(fields.operation)) {
      for (let event = 0; event < this.counts[0]!; event += 1) {
        const at = headerWords + (event * createResultRecord.size) / 4;
        assert(words[at + createResultRecord.word.status] === statusCreated, "events succeed");
      }
    }
    if (!isRead(fields.operation)) {
      u128Copy(fields.parent, 0, words, replyHeader.word.context);
      fields.answered = fields.request;
    }
    fields.request += 1;
    this.size = 0;
  }
}

/** The cluster as its clients see it. */
export interface Venue {
  readonly cluster: Uint32Array;
  readonly view: number;
  readonly connect: (toPrimary: boolean) => Socket;
}

export class Audience {
  answered = 0;
  /** The newest comes first. */
  private readonly clients: Client[] = [];
  private readonly random = new Prng(1);
  private round = 0;
  private sessions = 0;
  private accounts = 0;
  private transfers = 0;

  constructor(
    private readonly memory: LentMemory,
    private readonly venue: Venue,
  ) {}

  get isDone(): boolean {
    return this.round > rounds;
  }

  /** Returns true if anything has happened. */
  step(): boolean {
    let waits = false;
    let moved = false;
    for (const client of this.clients) {
      if (!client.waits) continue;
      moved = client.exchange() || moved;
      if (client.waits) waits = true;
      else this.answered += 1;
    }
    if (waits) return moved;
    if (this.round < rounds) this.beginRound(this.round);
    this.round += 1;
    return true;
  }

  private beginRound(round: number): void {
    // V8 notes nothing about a function's first calls, so the opening of an act comes again and again.
    const scene = round % actRounds;
    const first = this.clients[0]!;
    if (scene === 0) this.admitClient();
    else if (scene === 1) this.createAccounts(first);
    else if (scene === 2) this.fund(first);
    else if (round % (5 * actRounds) === 90) this.createTransfers(first, largeBatchEvents, true);
    else if (scene === 30) this.createTransfers(first, batchEvents, false);
    else if (scene === 60) this.createTransfers(first, batchEvents, true);
    else if (scene % 50 === 3) this.createTransfers(first, chainLength, true);
    else if (scene % 20 === 4) this.lookUp(first);
    else if (scene % 20 !== 5) this.createTransfers(first, 1, false);
    else for (const client of this.clients) this.createTransfers(client, 1, false);
  }

  private admitClient(): void {
    const { venue, clients } = this;
    const client = new Client(this.memory, venue, this.sessions);
    this.sessions += 1;
    clients.unshift(client);
    clients.length = Math.min(clients.length, clientsAtOnce);
  }

  private createAccounts(client: Client): void {
    const { words } = client.request;
    const { debitsMustNotExceedCredits, history } = AccountFlag;
    for (let event = 0; event < actAccounts; event += 1) {
      const at = clearEvent(words, event);
      const flags = event % 2 === 0 ? 0 : debitsMustNotExceedCredits | history;
      writeAccountId(words, at, this.accounts + event);
      words[at + accountRecord.word.ledger] = 1;
      words[at + accountRecord.word.code] = 1 | (flags << 16);
    }
    this.accounts += actAccounts;
    client.send(Operation.createAccounts, actAccounts);
  }

  private fund(client: Client): void {
    const { words } = client.request;
    for (let event = 0; event < actAccounts / 2; event += 1) {
      const account = this.accounts - 1 - 2 * event;
      words[this.writeTransfer(words, event, 0, account, 0) + word.amount] = 1e9;
    }
    client.send(Operation.createTransfers, actAccounts / 2);
  }

  /** Chains use all accounts and carry user data. Other transfers stay among the plain accounts. */
  private createTransfers(client: Client, count: number, chained: boolean): void {
    const { words } = client.request;
    const { accounts } = this;
    const stride = chained ? 1 : 2;
    for (let event = 0; event < count; event += 1) {
      const debit = stride * this.random.below(accounts / stride);
      const credit = (debit + stride * (1 + this.random.below(100))) % accounts;
      const links = chained && (event + 1) % chainLength !== 0;
      const at = this.writeTransfer(words, event, debit, credit, links ? TransferFlag.linked : 0);
      if (chained) u128Copy(words, at + word.userData128, words, at);
    }
    client.send(Operation.createTransfers, count);
  }

  private lookUp(client: Client): void {
    writeAccountId(client.request.words, headerWords, this.random.below(this.accounts));
    client.send(Operation.lookupAccounts, 1);
  }

  /** Returns the word offset of the event. */
  private writeTransfer(
    words: Uint32Array,
    event: number,
    debit: number,
    credit: number,
    flags: number,
  ): number {
    const at = clearEvent(words, event);
    this.transfers += 1;
    words.fill(idWord, at, at + 4);
    words[at] = idWord + this.transfers;
    writeAccountId(words, at + word.debitAccountId, debit);
    writeAccountId(words, at + word.creditAccountId, credit);
    words[at + word.amount] = 1 + (this.transfers & 1023);
    words[at + word.ledger] = 1;
    words[at + word.code] = 1 | (flags << 16);
    return at;
  }
}

function clearEvent(words: Uint32Array, event: number): number {
  const at = headerWords + event * recordWords;
  words.fill(0, at, at + recordWords);
  return at;
}

function writeAccountId(words: Uint32Array, at: number, account: number): void {
  words.fill(account % 2 === 0 ? 0 : Math.imul(account, idWord), at, at + 4);
  words[at] = account + 1;
}
