/** A checkpoint that a replica keeps readable for this backup. It lets go if no question comes for a while. */
import { blockSize, checkpointStateSize, headerSize, messageSizeMax } from "../core/limits.ts";
import { type Memory, scratchMemory } from "../wal/headers.ts";
import { blocksAt, blocksPerAnswer, Outcome, Topic } from "../wire/backup-message.ts";
import { stateFault } from "./bases.ts";
import type { BlockRead } from "./checkpoint-walk.ts";
import { type Backup, formatOf } from "./identity.ts";
import { answerHistory, type BackupLink, outcomeOf } from "./replicas.ts";

/** Another attempt, or another replica, may succeed. The message follows "because". */
export class CopyFailure extends Error {}

/** Questions for blocks in flight. With one for the log and one for the state, they fill a client's send queue. */
const questionsMax = 2;

/** @throws {CopyFailure} or what `use` throws. */
export async function withRemoteCheckpoint<T>(
  { folder, identity }: Backup,
  link: BackupLink,
  use: (remote: RemoteCheckpoint) => Promise<T>,
): Promise<T> {
  const id = folder.host.randomWords(4);
  try {
    const answer = await link.ask({ topic: Topic.hold, hold: id });
    if (answer === null) throw new CopyFailure(link.trouble);
    if (outcomeOf(answer) !== Outcome.ok || answerHistory(answer) !== identity.history) {
      throw new CopyFailure("it is busy with another backup, or cannot create a temporary file");
    }
    const state = scratchMemory(checkpointStateSize);
    state.bytes.set(answer.bytes.subarray(headerSize, headerSize + checkpointStateSize));
    const fault = stateFault(state, formatOf(identity));
    if (fault !== null) throw new CopyFailure(`its checkpoint ${fault}`);
    return await use(new RemoteCheckpoint(link, id, state));
  } finally {
    await link.ask({ topic: Topic.release, hold: id });
  }
}

export class RemoteCheckpoint {
  readonly roundMax = questionsMax * blocksPerAnswer;
  /** One for each question of a round. */
  private readonly rooms: Memory[] = [];

  /** @param state - The checkpoint state, verified. */
  constructor(
    private readonly link: BackupLink,
    private readonly id: Uint32Array,
    readonly state: Memory,
  ) {}

  /** See `Visitor.fetch`. */
  async fetch(reads: readonly BlockRead[]): Promise<string | null> {
    const questions: Promise<string | null>[] = [];
    for (let at = 0; at < reads.length; at += blocksPerAnswer) {
      this.rooms[questions.length] ??= scratchMemory(messageSizeMax);
      questions.push(
        this.ask(reads.slice(at, at + blocksPerAnswer), this.rooms[questions.length]!),
      );
    }
    return (await Promise.all(questions)).find((failure) => failure !== null) ?? null;
  }

  private async ask(reads: readonly BlockRead[], room: Memory): Promise<string | null> {
    const { link } = this;
    const addresses = reads.map(({ address }) => address);
    const answer = await link.ask({ topic: Topic.blocks, hold: this.id, addresses }, room);
    if (answer === null) return link.trouble;
    const whole = answer.bytes.length === blocksAt + reads.length * blockSize;
    if (outcomeOf(answer) !== Outcome.ok || !whole)
      return "it stopped holding its checkpoint; see its log";
    for (const [index, { target }] of reads.entries()) {
      const at = blocksAt + index * blockSize;
      target.set(answer.bytes.subarray(at, at + blockSize));
    }
    return null;
  }
}
