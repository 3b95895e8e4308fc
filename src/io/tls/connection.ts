/**
 * An open TLS socket: the owner's receives and sends, in terms of a `CipherStream`. Plaintext is decrypted into the
 * owner's buffer and encrypted from it.
 *
 * Invariants:
 * - The owner is called back from the backend's callback where possible, so TLS adds no loop turn to a message.
 * - At most one receive of ciphertext runs ahead of the owner, so an owner that pauses holds its peer back.
 * - Plaintext that was verified is delivered before an error or the end of the stream.
 * - The end of the TCP stream counts as the end, also without close_notify. Messages carry their own lengths.
 */
import { assert } from "../../core/assert.ts";
import { type Completion, Errno, type IoBuffer, type SocketHandle } from "../io.ts";
import type { CipherStream, StreamUser } from "./cipher-stream.ts";
import { begin, end, NextTurn } from "./completions.ts";
import { noBytes, SessionState, type TlsSession } from "./engine.ts";
import { answersQueuedMax, emptyRecordPrice, emptyRecordsMax } from "./limits.ts";
import { Reason, reasonOf } from "./reasons.ts";
import type { SecurePeer } from "./secure-sockets.ts";

/** A connected socket as the owner uses it, with or without TLS. */
export interface OpenSocket {
  readonly handle: SocketHandle;
  readonly peer: SecurePeer;
  receive(completion: Completion, to: IoBuffer, at: number, length: number, whole: boolean): void;
  send(completion: Completion, from: IoBuffer, at: number, length: number): void;
  /** Calls back after the operations in flight have ended. */
  close(onClosed: (result: number) => void): void;
}

const creditMax = emptyRecordsMax * emptyRecordPrice;

export class Connection implements OpenSocket, StreamUser {
  readonly handle: SocketHandle;

  private receiving: Completion | null = null;
  private target: Uint8Array = noBytes;
  private targetAt = 0;
  private wanted = 0;
  private received = 0;
  private whole = false;

  private sending: Completion | null = null;
  private source: Uint8Array = noBytes;
  private sourceAt = 0;
  private sendLength = 0;
  private taken = 0;

  /** The errno of every operation from now on; 0 while TLS works. */
  private error = 0;
  private flooded = false;
  private closing = false;
  /** What the peer has left to pay for records without data. Bytes. */
  private credit = creditMax;
  /** Such records since the session's output was last empty. Each may have added an answer to it. */
  private answersQueued = 0;
  /** Ciphertext in both directions when the keys were last changed. Bytes. */
  private keysSince = 0;
  private readonly nextTurn: NextTurn;

  constructor(
    private readonly stream: CipherStream,
    private readonly session: TlsSession,
    readonly peer: SecurePeer,
  ) {
    this.handle = stream.socket;
    this.nextTurn = new NextTurn(stream.shared.timers, () => {
      this.onSent();
      this.onReceived();
    });
    stream.user = this;
    // A server may send tickets now. Closing with them unread would reset the connection and lose data on its way.
    if (stream.dialled && !stream.hasInput && !stream.inputEnded) this.awaitInput();
  }

  receive(completion: Completion, to: IoBuffer, at: number, length: number, whole: boolean): void {
    assert(this.receiving === null, "one receive at a time per socket");
    checkRange(to, at, length);
    begin(completion);
    this.receiving = completion;
    this.target = to.bytes;
    this.targetAt = at;
    this.wanted = length;
    this.received = 0;
    this.whole = whole;
    const { stream, session } = this;
    // What is left over rarely fills a large receive. Using it up now saves a loop turn.
    this.decrypt();
    if (this.filled || stream.inputEnded || session.state !== SessionState.open) {
      this.nextTurn.request();
    } else {
      this.awaitInput();
    }
  }

  send(completion: Completion, from: IoBuffer, at: number, length: number): void {
    assert(this.sending === null, "one send at a time per socket");
    checkRange(from, at, length);
    begin(completion);
    this.sending = completion;
    this.source = from.bytes;
    this.sourceAt = at;
    this.sendLength = length;
    this.taken = 0;
    if (this.advanceSend()) this.nextTurn.request();
  }

  close(onClosed: (result: number) => void): void {
    this.closing = true;
    this.stream.close((result) => {
      if (this.receiving !== null) this.endReceive(Errno.canceled);
      if (this.sending !== null) this.endSend(Errno.canceled);
      onClosed(result);
    });
  }

  onWake(): void {
    this.nextTurn.request();
  }

  onStop(): void {
    this.error = Errno.canceled;
    this.session.free();
    if (this.receiving !== null) this.endReceive(this.error);
    if (this.sending !== null) this.endSend(this.error);
  }

  onReceived(): void {
    if (this.receiving === null || this.closing) return;
    const { stream, session } = this;
    this.decrypt();
    if (this.filled) {
      this.endReceive(this.received);
    } else if (session.state === SessionState.failed) {
      this.fail();
      if (this.receiving !== null && !this.closing) this.endReceive(this.error);
    } else if (session.state === SessionState.ended) {
      this.endReceive(this.received);
    } else if (!stream.inputEnded) {
      this.awaitInput();
    } else if (!session.decrypting) {
      this.endReceive(stream.receiveError < 0 ? stream.receiveError : this.received);
    }
  }

  onSent(): void {
    if (this.closing || !this.advanceSend() || this.sending === null) return;
    if (this.session.state === SessionState.failed) this.fail();
    if (!this.closing) this.endSend(this.error || this.stream.sendError || this.sendLength);
  }

  private get filled(): boolean {
    return this.received === this.wanted || (this.received > 0 && !this.whole);
  }

  private awaitInput(): void {
    if (this.stream.receiving || this.session.decrypting) return;
    this.stream.receive(this.whole ? this.wanted - this.received : 0);
  }

  /** Fills the owner's buffer from the ciphertext that has arrived. Never calls the owner. */
  private decrypt(): void {
    const { stream, session } = this;
    while (this.received < this.wanted) {
      const at = this.targetAt + this.received;
      // A record holds no more, and the addon limits the length of a range.
      const room = Math.min(this.wanted - this.received, 0x1_0000);
      let count: number;
      if (session.hasPlaintext) {
        count = session.decrypt(noBytes, 0, 0, this.target, at, room);
      } else if (stream.hasInput && session.state === SessionState.open && !session.decrypting) {
        count = stream.feed(this.target, at, room);
        if (count === 0 && stream.records.betweenRecords) this.chargeEmptyRecord();
      } else {
        break;
      }
      this.received += count;
      this.credit = Math.min(creditMax, this.credit + count);
    }
    stream.returnInput();
    stream.flush();
  }

  private chargeEmptyRecord(): void {
    if (this.session.state !== SessionState.open) return;
    this.credit -= emptyRecordPrice;
    if (this.session.hasOutput) this.answersQueued += 1;
    if (this.credit >= 0 && this.answersQueued <= answersQueuedMax) return;
    this.session.free();
    this.nextTurn.request(); // A send may be waiting for the session to wake.
    this.flooded = true;
  }

  /** Starts the next send to the backend. Returns true if there is nothing left to wait for. */
  private advanceSend(): boolean {
    const { stream, session } = this;
    for (;;) {
      stream.flush();
      if (!session.hasOutput) this.answersQueued = 0;
      if (stream.sending) return false;
      if (stream.sendError !== 0 || session.state === SessionState.failed) return true;
      if (session.encrypting) return false;
      if (this.sending === null || this.taken === this.sendLength) return true;
      this.updateKeysIfDue();
      const left = this.sendLength - this.taken;
      this.taken += stream.send(this.source, this.sourceAt + this.taken, left);
    }
  }

  /** Both directions count, because the peer may be unable to start an update itself. */
  private updateKeysIfDue(): void {
    const { receivedBytes, sentBytes, shared } = this.stream;
    if (receivedBytes + sentBytes - this.keysSince < shared.limits.keyBytesMax) return;
    this.keysSince = receivedBytes + sentBytes;
    this.session.updateKeys();
  }

  /** Reports the first failure. The owner may close the socket in that call. */
  private fail(): void {
    if (this.error !== 0) return;
    this.error = Errno.protocol;
    this.stream.report(this.flooded ? Reason.flood : reasonOf(this.session.failure));
  }

  private endReceive(result: number): void {
    const completion = this.receiving!;
    this.receiving = null;
    this.target = noBytes;
    end(completion, result);
  }

  private endSend(result: number): void {
    const completion = this.sending!;
    this.sending = null;
    this.source = noBytes;
    end(completion, result);
  }
}

function checkRange(buffer: IoBuffer, at: number, length: number): void {
  assert(length > 0, "an operation moves something");
  assert(at >= 0 && at + length <= buffer.sizeBytes, "a range lies inside its buffer");
}
