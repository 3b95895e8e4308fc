/**
 * Notices that a tunnel's connection to its replica is dead (dial/silence.ts). The program behind the tunnel cannot:
 * its own connection is on loopback, and stays healthy.
 *
 * A request may rightly go unanswered, as at a follower. So after a second of silence the tunnel asks for `status`,
 * which a replica answers in any state, and keeps the answer from its program.
 */
import { nextSilenceMs, silenceMs, smallBacklogMax } from "../../dial/silence.ts";

export const watchEveryMs = 1000;

/** What the tunnels to one replica have learnt about the way there. */
export interface Patience {
  limitMs: number;
}

export class LinkWatch {
  /** Null while the replica owes no answer. */
  private silentMs: number | null = null;
  /** The bytes of the requests that may still be on their way, and the silences since the first. */
  private backlog = 0;
  private backlogMs = 0;
  /** The route's limit when the backlog began, so that tunnels which fail together double it only once. */
  private limitMs = silenceMs;

  constructor(private readonly patience: Patience) {}

  onSent(): void {
    this.silentMs ??= 0;
  }

  onHeard(): void {
    // A pong may answer a ping from before the request.
    this.silentMs = this.backlog > 0 ? 0 : null;
  }

  onRequest(size: number): void {
    if (this.backlog === 0) this.limitMs = this.patience.limitMs;
    this.backlog += size;
  }

  /** A reply has come, or the answer to a question behind the requests. */
  onDelivered(): void {
    const wasFast = this.backlog > smallBacklogMax && this.backlogMs < silenceMs / 2;
    if (wasFast) this.patience.limitMs = silenceMs;
    this.backlog = 0;
    this.backlogMs = 0;
  }

  /** Every `watchEveryMs`, unless the tunnel waits for its program. */
  tick(): "wait" | "ask" | "dead" {
    if (this.silentMs === null) return "wait";
    const { patience, backlog } = this;
    this.silentMs += watchEveryMs;
    if (backlog > 0) this.backlogMs += watchEveryMs;
    // The first tick may come right after the message.
    if (this.silentMs === watchEveryMs) return "wait";
    const limitMs = backlog > smallBacklogMax ? this.limitMs : silenceMs;
    if (this.silentMs < limitMs) return "ask";
    patience.limitMs = Math.max(patience.limitMs, nextSilenceMs(limitMs, backlog));
    return "dead";
  }
}
