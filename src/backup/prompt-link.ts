/**
 * Keeps one frozen replica from holding up a backup. A question is given up once it is overdue and another replica has
 * answered meanwhile. The link then stays silent until that question has ended.
 *
 * Invariant: a link that is merely slow is not given up forever, because each late answer doubles its time.
 */
import type { Memory } from "../wal/headers.ts";
import { type BackupQuestion, Topic } from "../wire/backup-message.ts";
import type { Host } from "./host.ts";
import type { BackupLink } from "./replicas.ts";

/** A doubled time returns to normal after this long without a slow answer. */
const forgetMs = 30_000;

/** What the links of one backup share. */
export interface Pace {
  readonly host: Host;
  readonly overdueMs: number;
  readonly signal: AbortSignal;
  /** Of all links. */
  answers: number;
}

export class PromptLink implements BackupLink {
  private overdue = 0;
  private answers = 0;
  private wasAnswering = false;
  private factor = 1;
  private slowAtMs = 0;

  constructor(
    private readonly link: BackupLink,
    private readonly pace: Pace,
  ) {}

  get name(): string {
    return this.link.name;
  }

  get trouble(): string {
    return this.link.trouble;
  }

  get isOverdue(): boolean {
    return this.overdue > 0;
  }

  /** It answered until just now, and may do so again. */
  get mayReturn(): boolean {
    return this.isOverdue && this.wasAnswering;
  }

  async ask(question: BackupQuestion, room?: Memory): Promise<Memory | null> {
    const { pace } = this;
    if (this.isOverdue) {
      // Otherwise the replica would refuse the next hold for half a minute.
      if (question.topic === Topic.release) void this.link.ask(question);
      return null;
    }
    const askedMs = pace.host.monotonicMs();
    if (askedMs - this.slowAtMs > forgetMs) this.factor = 1;
    const others = pace.answers - this.answers;
    const ended = new AbortController();
    const answer = this.link.ask(question, room).then((message) => {
      this.count(message !== null, askedMs);
      ended.abort(null);
      return message;
    });
    do {
      await pace.host.sleep(this.factor * pace.overdueMs, ended.signal);
      if (ended.signal.aborted) return answer;
    } while (pace.answers - this.answers === others && !pace.signal.aborted);
    this.overdue += 1;
    void answer.then((message) => {
      this.overdue -= 1;
      if (message !== null && this.overdue === 0) this.factor *= 2;
    });
    return null;
  }

  private count(isAnswered: boolean, askedMs: number): void {
    const { pace } = this;
    this.wasAnswering = isAnswered;
    if (!isAnswered) return;
    this.answers += 1;
    pace.answers += 1;
    const nowMs = pace.host.monotonicMs();
    if (nowMs - askedMs >= pace.overdueMs) this.slowAtMs = nowMs;
  }
}
