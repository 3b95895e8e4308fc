/**
 * A reader that keeps a copy of the feed through the whole life, and does what docs/feeds.md says when history changes.
 *
 * Invariant: it drops events only when it is told to. So a repeated, missing or outdated event stays in its copy.
 */
import type { FeedEvent } from "../../../src/client/feed/types.ts";
import type { ExtendedClient } from "../../../src/client/index.ts";
import { HistoryChanged } from "../../../src/core/request-error.ts";

export class FeedReader {
  events: FeedEvent[] = [];
  private cursor: string | undefined;

  /** @param book - Undefined for the whole feed. */
  constructor(readonly book?: string) {}

  async catchUp(client: ExtendedClient): Promise<"continued" | "resumed" | "rebuilt"> {
    try {
      await this.readOn(client);
      return "continued";
    } catch (error) {
      if (!(error instanceof HistoryChanged)) throw error;
      this.cursor = error.resume;
      if (error.resume === undefined) this.events = [];
      await this.readOn(client);
      return error.resume === undefined ? "rebuilt" : "resumed";
    }
  }

  private async readOn(client: ExtendedClient): Promise<void> {
    for (let remaining = 1; remaining > 0;) {
      const { cursor: after, book } = this;
      const page = await client.readEvents({ after, ...(book && { book }) });
      this.events.push(...page.events);
      this.cursor = page.cursor;
      remaining = page.remaining;
    }
  }
}
