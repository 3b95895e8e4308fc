/**
 * One local connection, and the TLS connection that carries its messages to one replica.
 *
 *   idle ──first header──▶ dialling ──verified──▶ open ──either side ends──▶ closing ──both closed──▶ gone
 *
 * - Only pings, requests and `status` pass to the replica. A local program can therefore neither present another token
 *   nor speak as a replica, even if the connector's certificate names one.
 * - Nothing is sent before the replica's certificate is verified.
 * - A side is not read while the other cannot take more, so a tunnel holds a few chunks at most.
 * - A tunnel ends when its replica falls silent (link-watch.ts). The program then connects again.
 * - A tunnel never begins with a request. Only a ping moves a client's replies away from its earlier connection, which
 *   the replica may still hold. Official clients send none when they reconnect, so the tunnel does, and keeps the pong.
 *
 * Dialling waits for the first header, because `hello` needs its cluster id. It also spares the replicas a handshake
 * for each of the idle connections that official clients open and reopen.
 */
import type { Socket } from "node:net";
import { allocateMemory, type Memory } from "../../client/fields.ts";
import { type ClientSocketOwner, nodePlatform, reportTo } from "../../client/platform.ts";
import { SocketDial } from "../../client/socket-dial.ts";
import { explainTlsEnd, printable } from "../../client/tls-errors.ts";
import { openTlsSocket, type TlsClient, withHostName } from "../../client/tls-socket.ts";
import { headerSize, idWords } from "../../core/limits.ts";
import { u64ReadNumber } from "../../core/u128.ts";
import type { PeerAddress } from "../../dial/peer-address.ts";
import { EvictionReason } from "../../protocol/status.ts";
import { AccessCommand, writeHello } from "../../wire/access-messages.ts";
import { writePingClient } from "../../wire/build.ts";
import { checkFrame, FrameVerdict } from "../../wire/frame-check.ts";
import {
  Command,
  evictionHeader,
  frame,
  pongClientHeader,
  requestHeader,
} from "../../wire/header.ts";
import { statusCommand, writeStatusQuestion } from "../../wire/status-message.ts";
import { HeaderScanner } from "./header-scanner.ts";
import { LinkWatch, type Patience, watchEveryMs } from "./link-watch.ts";

/** How the connector identifies itself, and whom it trusts. */
export interface Identity {
  readonly tls: TlsClient;
  readonly token: string | undefined;
}

export interface TunnelOwner {
  readonly replica: PeerAddress;
  readonly patience: Patience;
  /** For connecting and the handshake together. */
  readonly handshakeTimeoutMs: number;
  identity(): Identity;
  /** The replica sent its first message, and it is no eviction. */
  answered(): void;
  /** @param clause - Continues "HOST:PORT ". */
  replicaFailed(clause: string): void;
  /** @param clause - Continues "a local program ". */
  programFailed(clause: string): void;
  /** Both sockets are closed. Called once, and last. */
  gone(tunnel: Tunnel): void;
}

/** How long one side may take to read what the other sent before it closed. Milliseconds. */
const lingerMs = 5000;

/** Marks the pong that answers the tunnel's own ping. A client would take it for a very long round trip. */
const ownPingTimestamp = 0xffff_ffff;

const silentClause = "no longer answers; its machine may be down, or the network drops packets";

export class Tunnel {
  private dialling: SocketDial<Socket> | null = null;
  /** Null until it is verified. */
  private remote: Socket | null = null;
  /** From the first header. */
  private cluster: Uint32Array | null = null;
  /** Null unless the first header is a request. */
  private ownPing: Uint8Array | null = null;
  private answered = false;
  private evicted = false;
  private closing = false;
  private openSockets = 1;
  private linger: NodeJS.Timeout | undefined;
  private watching: NodeJS.Timeout | undefined;
  private readonly watch: LinkWatch;
  /** The program has asked for `status` itself, so all such answers are its own. */
  private wantsStatus = false;
  private readonly outgoing = new HeaderScanner((header) => this.judgeOutgoing(header));
  private readonly incoming = new HeaderScanner((header) => this.judgeIncoming(header));

  constructor(
    private readonly local: Socket,
    private readonly owner: TunnelOwner,
  ) {
    this.watch = new LinkWatch(owner.patience);
    local.on("data", (chunk: Buffer) => this.fromProgram(chunk));
    local.on("drain", () => this.remote?.resume());
    // A program may end at any time. That is not a failure of the connector, and "close" follows.
    local.on("error", () => {});
    local.on("end", () => this.close());
    local.on("close", () => this.socketClosed());
  }

  /** Closes both sockets, without waiting for unsent bytes. */
  destroy(): void {
    this.closing = true;
    this.local.destroy();
    this.dialling?.destroy();
  }

  private fromProgram(chunk: Uint8Array): void {
    if (this.closing) return;
    const bytes = this.outgoing.scan(chunk);
    if (bytes === null) this.destroy();
    else if (bytes.length === 0) return;
    else if (this.remote === null) this.dial(bytes);
    else if (!this.forward(bytes, this.remote)) this.local.pause();
  }

  /** Returns whether the replica's side can take more. */
  private forward(bytes: Uint8Array, remote: Socket): boolean {
    this.watch.onSent();
    return remote.write(bytes);
  }

  private fromReplica(chunk: Uint8Array): void {
    if (this.closing) return;
    const bytes = this.incoming.scan(chunk);
    this.watch.onHeard();
    if (bytes === null) this.destroy();
    else if (bytes.length > 0 && !this.local.write(bytes)) this.remote!.pause();
  }

  private dial(first: Uint8Array): void {
    const { local, owner } = this;
    const { replica, handshakeTimeoutMs } = owner;
    const { tls, token } = owner.identity();
    const client = withHostName(tls, replica.name.text);
    const open = (host: string, events: ClientSocketOwner): Socket =>
      reportTo(
        events,
        openTlsSocket(host, replica.port, client, handshakeTimeoutMs, events.connected),
      );
    let failure: Error | null = null;
    local.pause();
    this.openSockets += 1;
    this.dialling = new SocketDial(replica, nodePlatform, open, {
      connected: () => {
        const remote = this.dialling!.socket!;
        this.remote = remote;
        this.watching = setInterval(() => this.checkLink(remote), watchEveryMs);
        remote.on("drain", () => local.resume());
        if (token !== undefined) remote.write(helloOf(this.cluster!, token));
        if (this.ownPing !== null) remote.write(this.ownPing);
        if (this.forward(first, remote)) local.resume();
      },
      received: (chunk) => this.fromReplica(chunk),
      failed: (error) => {
        failure ??= error;
      },
      closed: () => {
        clearInterval(this.watching);
        if (!this.closing && !this.evicted) this.blame(this.explainEnd(failure));
        this.socketClosed();
      },
    });
  }

  private checkLink(remote: Socket): void {
    const { isBetweenMessages } = this.outgoing;
    const waitsForProgram = remote.isPaused() || !(isBetweenMessages || this.local.isPaused());
    if (this.closing || waitsForProgram) return;
    const verdict = this.watch.tick();
    if (verdict === "dead") {
      this.blame(silentClause);
      this.destroy();
    } else if (verdict === "ask" && isBetweenMessages && !this.wantsStatus) {
      const question = allocateMemory(headerSize);
      writeStatusQuestion(question, this.cluster!);
      remote.write(question.bytes);
    }
  }

  private blame(clause: string): void {
    const { host } = this.dialling!;
    this.owner.replicaFailed(`${clause}${host === "" ? "" : this.owner.replica.note([host])}`);
  }

  private judgeOutgoing({ bytes, words }: Memory): boolean {
    const isFirst = this.cluster === null;
    this.cluster ??= words.slice(frame.word.cluster, frame.word.cluster + idWords);
    if (checkFrame(bytes, words, 0, this.cluster) !== FrameVerdict.ok) {
      this.owner.programFailed("sent something other than a client's message");
      return false;
    }
    const command = bytes[frame.at.command];
    if (command === Command.request && isFirst) this.ownPing = pingBefore(words, this.cluster);
    if (command === Command.request) this.watch.onRequest(words[frame.word.size]!);
    if (command === Command.request || command === Command.pingClient) return true;
    if (command === statusCommand) {
      this.wantsStatus = true;
      return true;
    }
    this.owner.programFailed("sent a message that is neither a request nor a ping");
    return false;
  }

  private judgeIncoming({ bytes, words }: Memory): boolean | "omit" {
    const verdict = checkFrame(bytes, words, 0, this.cluster!);
    if (verdict !== FrameVerdict.ok) {
      const other = verdict === FrameVerdict.cluster;
      this.blame(other ? "serves another cluster" : "is not a Pacioli server");
      return false;
    }
    const command = bytes[frame.at.command];
    if (command === Command.reply || command === statusCommand) this.watch.onDelivered();
    if (command === Command.eviction) {
      this.evicted = true;
      this.owner.replicaFailed(evictionClause(bytes[evictionHeader.at.reason]!));
    } else if (!this.answered && command !== AccessCommand.rejection) {
      this.owner.answered();
    }
    if (!this.answered) this.owner.replica.trust(this.dialling!.host);
    this.answered = true;
    return this.isForProgram(command, words) ? true : "omit";
  }

  private isForProgram(command: number | undefined, header: Uint32Array): boolean {
    if (command === statusCommand) return this.wantsStatus;
    if (command !== Command.pongClient || this.ownPing === null) return true;
    return u64ReadNumber(header, pongClientHeader.word.pingTimestampMonotonic) !== ownPingTimestamp;
  }

  private explainEnd(error: NodeJS.ErrnoException | null): string {
    if (error?.code === "ETIMEDOUT") return silentClause;
    if (this.answered) return "closed the connection";
    const explained = explainTlsEnd(error, this.remote !== null);
    return explained?.text ?? `cannot be reached: ${printable(error?.message ?? "")}`;
  }

  /** Delivers what is on its way, such as an eviction, and then closes. */
  private close(): void {
    if (this.closing) return;
    this.closing = true;
    if (this.remote === null) {
      this.destroy();
      return;
    }
    // Keep reading: a socket that closes with unread bytes is reset, which can discard what it sent last.
    this.local.resume().end();
    this.remote.resume().end();
    this.linger = setTimeout(() => this.destroy(), lingerMs);
  }

  private socketClosed(): void {
    this.close();
    this.openSockets -= 1;
    if (this.openSockets > 0) return;
    clearTimeout(this.linger);
    this.owner.gone(this);
  }
}

/** Without `helloTakesRejections`: the program behind the connector may understand only evictions. */
function helloOf(cluster: Uint32Array, token: string): Uint8Array {
  const memory = allocateMemory(headerSize + 16 * Math.ceil(token.length / 16));
  return memory.bytes.subarray(0, writeHello(memory, cluster, 0, token));
}

/** It names no session, so that only the request can be evicted for a lost one. */
function pingBefore(request: Uint32Array, cluster: Uint32Array): Uint8Array {
  const { bytes, words } = allocateMemory(headerSize);
  const client = request.subarray(requestHeader.word.client);
  const release = request[frame.word.release]!;
  writePingClient(bytes, words, 0, client, cluster, release, 0, ownPingTimestamp, 0);
  return bytes;
}

function evictionClause(reason: number): string {
  const name = Object.entries(EvictionReason).find(([, value]) => value === reason)?.[0];
  const words = name?.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`) ?? "unknown reason";
  const { noSession, invalidRequestOperation, invalidRequestBody } = EvictionReason;
  let guess = "the replica's log has the details";
  if (reason === noSession) {
    guess = "the connector is not in the access file, or the client's session was displaced";
  } else if (reason === invalidRequestOperation || reason === invalidRequestBody) {
    guess = "probably the connector's identity lacks a right; the replica's log says which";
  }
  return `evicted a client (${words}); ${guess}`;
}
