/**
 * The ciphertext side of one connection: a socket of the backend, its buffers, and its TLS session. A `Handshake` uses
 * it first, then a `Connection`.
 *
 * Invariants:
 * - The backend only ever sees this layer's buffers, so the owner's are free as soon as its operation ends.
 * - The session gets one record at a time, so it never holds more than one.
 * - After `close`, the user is not called again. The buffers are returned when the backend has closed the socket.
 */
import { assert } from "../../core/assert.ts";
import { Completion, type SocketHandle, type SocketIo, type TimerIo } from "../io.ts";
import { Buffers, type Range, type RangePool } from "./buffers.ts";
import { noBytes, type TlsContext, type TlsSession } from "./engine.ts";
import type { TlsLimits } from "./limits.ts";
import { RecordCursor, recordOverhead, recordPlaintextMax } from "./records.ts";
import type { HandshakeFailure } from "./secure-sockets.ts";

export type Channel = keyof Buffers["large"];

/** What all connections of one layer share. */
export class Shared {
  readonly buffers = new Buffers();
  /** Those that have not begun to close. */
  readonly streams = new Set<CipherStream>();
  closing = 0;

  constructor(
    readonly sockets: SocketIo,
    readonly timers: TimerIo,
    readonly limits: TlsLimits,
    readonly onFailure: (failure: HandshakeFailure) => void,
  ) {}
}

export interface StreamUser {
  onReceived(): void;
  onSent(): void;
  /** Called outside of the backend's turn. */
  onWake(): void;
  /** The backend is stopping: end all operations. */
  onStop(): void;
}

/** When more sockets than this close at once, they send no close_notify: a backend's operations are limited. */
const politeClosesMax = 64;

/** Room for the overhead of the records in a large receive. What is left over then fits the small range. Bytes. */
const receiveSlack = 2048;

export class CipherStream {
  user: StreamUser | null = null;
  session: TlsSession | null = null;
  /** No more ciphertext will arrive. `receiveError` is the errno, or 0 for the end of the stream. */
  inputEnded = false;
  receiveError = 0;
  sendError = 0;
  receivedBytes = 0;
  sentBytes = 0;
  readonly records = new RecordCursor();

  private large: RangePool | null = null;
  /** Bytes [at, end) of this range's buffer have arrived, and the session has not seen them. */
  private input: Range;
  private at: number;
  private end: number;
  private output: Range;
  private sendLength = 0;
  private closing = false;
  private readonly receiveCompletion = new Completion(({ result }) => this.onReceived(result));
  private readonly sendCompletion = new Completion(({ result }) => this.onSent(result));

  /** Null if there is no memory for it. */
  static create(
    shared: Shared,
    socket: SocketHandle,
    address: string,
    dialled: boolean,
  ): CipherStream | null {
    const { inputs, outputs } = shared.buffers;
    const input = inputs.take();
    if (input === null) return null;
    const output = outputs.take();
    if (output !== null) return new CipherStream(shared, socket, address, dialled, input, output);
    inputs.give(input);
    return null;
  }

  private constructor(
    readonly shared: Shared,
    readonly socket: SocketHandle,
    readonly address: string,
    readonly dialled: boolean,
    private readonly ownInput: Range,
    private readonly ownOutput: Range,
  ) {
    this.input = ownInput;
    this.at = ownInput.at;
    this.end = ownInput.at;
    this.output = ownOutput;
    shared.streams.add(this);
  }

  get receiving(): boolean {
    return this.receiveCompletion.busy;
  }

  get sending(): boolean {
    return this.sendCompletion.busy;
  }

  get hasInput(): boolean {
    return this.at < this.end;
  }

  /** A view of the unread ciphertext. */
  peek(): Uint8Array {
    return this.input.buffer.bytes.subarray(this.at, this.end);
  }

  discardInput(): void {
    this.at = this.end;
  }

  startSession(context: TlsContext, channel: Channel, serverName: string | null): TlsSession {
    assert(this.session === null, "a connection has one session");
    this.large = this.shared.buffers.large[channel];
    this.session = context.open(serverName, () => this.user?.onWake());
    return this.session;
  }

  report(reason: string): void {
    this.shared.onFailure({ address: this.address, dialled: this.dialled, reason });
  }

  /** Receives more ciphertext. @param due - Plaintext bytes that the peer is known to owe. */
  receive(due: number): void {
    assert(!this.inputEnded && !this.closing, "more can arrive");
    this.returnInput();
    if (!this.hasInput) {
      if (due > this.ownInput.size) this.input = this.large?.take() ?? this.ownInput;
      this.at = this.input.at;
      this.end = this.input.at;
    }
    const { input } = this;
    const room = input.at + input.size - this.end;
    const length = input === this.ownInput ? room : Math.min(room, due + receiveSlack);
    const { sockets } = this.shared;
    sockets.receive(this.receiveCompletion, this.socket, input.buffer, this.end, length, false);
  }

  /** Returns a borrowed range, because the owner may not read again for a long time. */
  returnInput(): void {
    const { input, ownInput } = this;
    const left = this.end - this.at;
    if (input === ownInput || this.receiving || left > ownInput.size) return;
    if (left > 0) ownInput.buffer.bytes.set(this.peek(), ownInput.at);
    this.large!.give(input);
    this.input = ownInput;
    this.at = ownInput.at;
    this.end = ownInput.at + left;
  }

  /** Gives the session what has arrived of the next record. Returns the plaintext bytes written. */
  feed(target: Uint8Array, targetAt: number, room: number): number {
    const { bytes } = this.input.buffer;
    const from = this.at;
    this.at = this.records.advance(bytes, from, this.end);
    return this.session!.decrypt(bytes, from, this.at - from, target, targetAt, room);
  }

  /** Encrypts and sends as much as one range holds. Returns the plaintext bytes taken. */
  send(source: Uint8Array, sourceAt: number, length: number): number {
    assert(!this.sending && this.output === this.ownOutput, "one send at a time");
    if (length > plaintextRoom(this.ownOutput)) this.output = this.large!.take() ?? this.ownOutput;
    const { buffer, at, size } = this.output;
    const taken = Math.min(length, plaintextRoom(this.output));
    const count = this.session!.encrypt(source, sourceAt, taken, buffer.bytes, at, size);
    if (count > 0) this.startSend(count);
    else this.returnOutput();
    return taken;
  }

  /** Sends the session's own output, unless a send is in flight. */
  flush(): void {
    if (this.session?.hasOutput && !this.sending && this.sendError === 0) this.send(noBytes, 0, 0);
  }

  /** For a peer that gets no session. */
  sendRecord(record: Uint8Array): void {
    assert(this.session === null && !this.sending, "nothing else is sent");
    this.output.buffer.bytes.set(record, this.output.at);
    this.startSend(record.length);
  }

  /** Sends the last alert if the kernel takes it at once: closing cancels a send that has to wait. */
  close(onClosed: (result: number) => void): void {
    assert(!this.closing, "a stream is closed once");
    const { shared } = this;
    if (shared.closing < politeClosesMax && !this.sending) {
      this.session?.shutDown();
      this.flush();
    }
    this.closing = true;
    this.user = null;
    this.session?.free();
    shared.streams.delete(this);
    shared.closing += 1;
    const completion = new Completion(({ result }) => {
      shared.closing -= 1;
      if (this.input !== this.ownInput) this.large!.give(this.input);
      this.returnOutput();
      shared.buffers.inputs.give(this.ownInput);
      shared.buffers.outputs.give(this.ownOutput);
      onClosed(result);
    });
    shared.sockets.closeSocket(completion, this.socket);
  }

  private startSend(length: number): void {
    const { buffer, at } = this.output;
    this.sendLength = length;
    this.shared.sockets.send(this.sendCompletion, this.socket, buffer, at, length);
  }

  private returnOutput(): void {
    if (this.output === this.ownOutput) return;
    this.large!.give(this.output);
    this.output = this.ownOutput;
  }

  private onReceived(result: number): void {
    if (this.closing) return;
    if (result > 0) {
      this.end += result;
      this.receivedBytes += result;
    } else {
      this.inputEnded = true;
      this.receiveError = result;
    }
    this.user!.onReceived();
  }

  private onSent(result: number): void {
    if (this.closing) return;
    assert(result < 0 || result === this.sendLength, "a send is whole or fails");
    this.returnOutput();
    // A record that is missing breaks all that follow, so the error stays.
    if (result < 0) this.sendError = result;
    else this.sentBytes += result;
    this.user!.onSent();
  }
}

/** Leaves room for the records' overhead, and for a key update before them. */
function plaintextRoom({ size }: Range): number {
  return size - (Math.ceil(size / recordPlaintextMax) + 4) * recordOverhead;
}
