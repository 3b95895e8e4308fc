/**
 * A backup's connection to one replica. It matches answers to questions by their tag, and needs no session, so a backup
 * never evicts a client and adds no op to the log.
 *
 * Invariant: every question ends: with its answer, when the connection ends, or after a timeout that ends the connection.
 * The time in which earlier answers arrive over a slow link does not count towards that timeout.
 *
 * A replica that opens or syncs drops questions, but answers `status`. Such an answer ends a late question about its
 * state, and the connection stays.
 */
import type { BackupLink } from "../../backup/replicas.ts";
import { Connection } from "../../client/connection.ts";
import { securityOf } from "../../client/security.ts";
import { headerSize } from "../../core/limits.ts";
import { silenceMs, silenceMsMax } from "../../dial/silence.ts";
import { type Memory, scratchMemory } from "../../wal/headers.ts";
import type { SocketAddress } from "../../wire/addresses.ts";
import {
  type BackupQuestion,
  backupHeader,
  questionSizeMax,
  Topic,
  writeBackupQuestion,
} from "../../wire/backup-message.ts";
import { Command, frame } from "../../wire/header.ts";
import { statusCommand, writeStatusQuestion } from "../../wire/status-message.ts";
import type { ClientSecurity } from "../client-tls-options.ts";

const checkEveryMs = 1000;
const lateMs = 2 * checkEveryMs;

export class NetworkLink implements BackupLink {
  private connection: Connection;
  /** By tag. An answer is valid only during the call. */
  private readonly waiting = new Map<number, (answer: Uint8Array | null) => void>();
  private tag = 0;
  private answeredTag = 0;
  /** Of the question that a `status` question has followed. */
  private lateTag = -1;

  constructor(
    private readonly address: SocketAddress,
    private readonly cluster: Uint32Array,
    security: ClientSecurity | null,
  ) {
    this.connection = this.connect(security);
  }

  get name(): string {
    return this.connection.addressText;
  }

  get trouble(): string {
    return this.connection.trouble || `${this.name} does not answer, or is still opening`;
  }

  get isUnreachable(): boolean {
    if (this.connection.address.name.hosts.length === 0) return true;
    return /\b(ECONNREFUSED|EHOSTUNREACH|ENETUNREACH|timed out)\b/.test(this.trouble);
  }

  ask(question: BackupQuestion, room?: Memory): Promise<Memory | null> {
    if (!this.connection.open) return Promise.resolve(null);
    const memory = scratchMemory(questionSizeMax);
    this.tag = (this.tag + 1) >>> 0;
    const { tag } = this;
    const size = writeBackupQuestion(memory, this.cluster, tag, question);
    this.connection.send(memory.bytes.subarray(0, size));
    return new Promise((resolve) => {
      const timer = this.watch(tag, question.topic === Topic.state);
      this.waiting.set(tag, (answer) => {
        clearInterval(timer);
        resolve(answer === null ? null : copyOf(answer, room));
      });
    });
  }

  private watch(tag: number, isAboutState: boolean): NodeJS.Timeout {
    const { connection } = this;
    let { receivedBytes } = connection;
    let { answeredTag } = this;
    let waitedMs = 0;
    let silentMs = 0;
    return setInterval(() => {
      // A replica may drop a question. Answers to later ones must not keep that one waiting.
      const isOvertaken = this.answeredTag !== answeredTag && ((this.answeredTag - tag) | 0) > 0;
      const advances = connection.receivedBytes > receivedBytes && !isOvertaken;
      ({ answeredTag } = this);
      ({ receivedBytes } = connection);
      waitedMs += checkEveryMs;
      silentMs = advances ? 0 : silentMs + checkEveryMs;
      if (isAboutState && silentMs === lateMs) this.askForStatus(tag);
      if (silentMs >= silenceMs || waitedMs >= silenceMsMax)
        connection.drop("does not answer, or is still opening");
    }, checkEveryMs);
  }

  private askForStatus(lateTag: number): void {
    const memory = scratchMemory(headerSize);
    writeStatusQuestion(memory, this.cluster);
    this.lateTag = lateTag;
    this.connection.send(memory.bytes);
  }

  /** Connects again with other credentials. */
  reload(security: ClientSecurity | null): void {
    this.close();
    this.connection = this.connect(security);
  }

  close(): void {
    this.connection.close();
    this.endQuestions();
  }

  private connect(security: ClientSecurity | null): Connection {
    const owner = {
      opened: () => {},
      arrived: (_: unknown, memory: Memory, size: number) => this.onAnswer(memory, size),
      lost: () => this.endQuestions(),
    };
    const secure = securityOf(security ?? {});
    const connection = new Connection(
      0,
      this.address,
      this.cluster,
      owner,
      undefined,
      undefined,
      secure,
    );
    connection.hold(true);
    connection.connect();
    return connection;
  }

  private onAnswer({ bytes, words }: Memory, size: number): void {
    const command = bytes[frame.at.command];
    if (command !== Command.backup && command !== statusCommand) return;
    const tag = command === statusCommand ? this.lateTag : words[backupHeader.word.tag]!;
    const resolve = this.waiting.get(tag);
    if (resolve === undefined) return;
    this.waiting.delete(tag);
    this.answeredTag = tag;
    resolve(command === statusCommand ? null : bytes.subarray(0, size));
  }

  private endQuestions(): void {
    for (const resolve of this.waiting.values()) resolve(null);
    this.waiting.clear();
  }
}

function copyOf(message: Uint8Array, room = scratchMemory((message.length + 3) & ~3)): Memory {
  room.bytes.set(message);
  return {
    bytes: room.bytes.subarray(0, message.length),
    words: room.words.subarray(0, message.length >>> 2),
  };
}
