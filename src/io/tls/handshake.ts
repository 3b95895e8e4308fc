/**
 * One connection from its TCP handshake to the end of its TLS handshake. Everything that costs processor time happens
 * in `step`, when handshakes.ts gives it a turn.
 *
 *     accepted ──ClientHello──▶ started ──▶ verified ──▶ Connection
 *                dialled ─────▶    └──▶ refused: the alert is sent, input is discarded ──▶ closed
 *
 * Invariant: `onEnd` is called once, with a connection only if the peer has a verified certificate or needs none.
 */
import { peerServerName } from "../../wire/credentials.ts";
import { Errno } from "../io.ts";
import type { Channel, CipherStream, StreamUser } from "./cipher-stream.ts";
import { Connection } from "./connection.ts";
import { noBytes, SessionState, type TlsContext, type TlsSession } from "./engine.ts";
import { handshakeBytesMax, lingerSweeps, sweepMs } from "./limits.ts";
import { Reason, reasonOf } from "./reasons.ts";
import { Alert, alertRecord, beginsTlsAnswer, judgeHello } from "./records.ts";

export type Contexts = Readonly<Record<Channel, TlsContext | null>>;

export interface HandshakeQueue {
  readonly contexts: Contexts;
  /** It wants `step` to be called. */
  onReady(handshake: Handshake): void;
  /** It is about to get its session. */
  onStart(handshake: Handshake): void;
  onGone(handshake: Handshake): void;
}

export class Handshake implements StreamUser {
  /** Only replicas are dialled. For an accepted connection, the ClientHello decides. */
  private channel: Channel = "replicas";
  private sweepsLeft: number;
  private refused = false;
  private over = false;
  private needsCertificate = true;
  private answered = false;

  /** @param onEnd - Gets the connection, or an errno. The latter may come from inside any call. */
  constructor(
    private readonly queue: HandshakeQueue,
    readonly stream: CipherStream,
    private readonly onEnd: (outcome: Connection | number) => void,
  ) {
    this.sweepsLeft = Math.ceil(stream.shared.limits.handshakeMs / sweepMs);
    stream.user = this;
  }

  begin(): void {
    if (this.stream.dialled) this.queue.onReady(this);
    else this.stream.receive(0);
  }

  onReceived(): void {
    if (this.refused) this.linger();
    else if (this.stream.session !== null) this.queue.onReady(this);
    else this.readHello();
  }

  onSent(): void {
    this.stream.flush();
  }

  onWake(): void {
    this.queue.onReady(this);
  }

  onStop(): void {
    this.abandon(Errno.canceled);
  }

  sweep(): void {
    this.sweepsLeft -= 1;
    if (this.sweepsLeft < 0) this.fail(Reason.slow);
  }

  /** Closes the connection, and reports why unless it was refused already. */
  fail(reason: string): void {
    if (this.over) return;
    this.abandon(Errno.protocol);
    if (!this.refused) this.stream.report(reason);
  }

  abandon(errno: number): void {
    if (this.over) return;
    this.leave();
    this.stream.close(() => {});
    this.onEnd(errno);
  }

  step(): void {
    const { stream } = this;
    if (this.refused) {
      stream.flush();
      return;
    }
    const session = stream.session ?? this.start();
    if (session === null) return;
    if (stream.dialled && !this.answered && stream.hasInput) {
      this.answered = true;
      if (!beginsTlsAnswer(stream.peek())) {
        this.fail(Reason.notTls);
        return;
      }
    }
    while (stream.hasInput && session.state === SessionState.handshake && !session.decrypting) {
      stream.feed(noBytes, 0, 0);
    }
    if (session.state === SessionState.failed) {
      this.refuse(reasonOf(session.failure));
    } else if (session.state !== SessionState.handshake) {
      this.finish(session);
    } else {
      stream.flush();
      if (!session.decrypting) this.awaitInput();
    }
  }

  private readHello(): void {
    const verdict = judgeHello(this.stream.peek());
    if (verdict === "incomplete") {
      this.awaitInput();
    } else if (verdict === "large") {
      this.fail(Reason.large);
    } else if (verdict === "notTls") {
      // From these seven bytes our plain client can tell that the server wants TLS.
      this.stream.sendRecord(alertRecord(Alert.protocolVersion));
      this.fail(Reason.notTls);
    } else {
      this.channel = verdict;
      this.queue.onReady(this);
    }
  }

  private start(): TlsSession | null {
    const { stream, channel } = this;
    const context = this.queue.contexts[channel];
    if (context === null) {
      if (!stream.dialled) stream.sendRecord(alertRecord(Alert.unrecognizedName));
      this.fail(Reason.noReplicas);
      return null;
    }
    this.queue.onStart(this);
    if (this.over) return null;
    if (!stream.dialled) {
      this.needsCertificate = context.verifiesClients;
      return stream.startSession(context, channel, null);
    }
    const session = stream.startSession(context, channel, peerServerName);
    session.decrypt(noBytes, 0, 0, noBytes, 0, 0); // Writes the ClientHello.
    return session;
  }

  private awaitInput(): void {
    const { stream } = this;
    if (stream.receivedBytes > handshakeBytesMax) this.fail(Reason.large);
    else if (stream.receiveError === Errno.canceled) this.abandon(Errno.canceled);
    else if (stream.inputEnded) this.onClosedByPeer();
    else if (!stream.receiving) stream.receive(0);
  }

  private onClosedByPeer(): void {
    if (this.stream.receivedBytes > 0) this.fail(Reason.closed);
    else if (this.stream.dialled) this.fail(Reason.closedAtOnce);
    // Health checks of load balancers connect and close.
    else this.abandon(Errno.connectionReset);
  }

  /** A client sends data right after its certificate. Closing with that unread would reset the alert away. */
  private refuse(reason: string): void {
    const { stream } = this;
    if (stream.dialled || !(stream.session!.hasOutput || stream.sending)) {
      this.fail(reason);
      return;
    }
    this.refused = true;
    this.sweepsLeft = Math.min(this.sweepsLeft, lingerSweeps);
    stream.flush();
    this.linger();
    stream.report(reason);
  }

  private linger(): void {
    this.stream.discardInput();
    this.awaitInput();
  }

  private finish(session: TlsSession): void {
    const { stream, channel } = this;
    const certificate = session.peerCertificate();
    if (certificate === null && this.needsCertificate) {
      session.free(); // What it has not sent yet includes this side's certificate.
      this.fail(Reason.noCertificate);
      return;
    }
    this.leave();
    stream.flush();
    this.onEnd(new Connection(stream, session, { channel, certificate, address: stream.address }));
  }

  private leave(): void {
    this.over = true;
    this.queue.onGone(this);
  }
}
