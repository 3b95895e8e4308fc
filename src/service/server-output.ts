/**
 * The log of a running server. Its reader may stall: a blocking log driver, a paused `tee`, a terminal after Ctrl-S.
 *
 * Texts queue in the stream up to a limit. Beyond it, all texts are dropped until the stream drains, so the notice with
 * their count appears exactly at the gap. The last of them is kept, because it may say why the server stopped.
 *
 * On POSIX systems Node.js writes to pipes and sockets asynchronously, but to terminals synchronously, so a stopped
 * terminal would block the server. Files are written synchronously everywhere, but they have no reader that can stall.
 */
import type { Writable } from "node:stream";

/** Maximum output queued for the reader. Bytes. */
export const waitingBytesMax = 1024 * 1024;

/** For the log. */
export function leftOutText(count: number): string {
  return `${count} ${count === 1 ? "line was" : "lines were"} dropped here: the log reader had stalled`;
}

export class ServerOutput {
  private leftOut = 0;
  private last = "";

  /** @param leftOutText - Says how many texts were left out. */
  constructor(
    private readonly stream: Writable,
    private readonly leftOutText: (count: number) => string,
  ) {
    stream.on("drain", () => this.resume());
  }

  write(text: string): void {
    if (this.leftOut === 0 && this.stream.writableLength + text.length <= waitingBytesMax) {
      this.stream.write(text);
      return;
    }
    this.leftOut += 1;
    this.last = text;
  }

  private resume(): void {
    const { leftOut, last } = this;
    if (leftOut === 0) return;
    this.leftOut = 0;
    this.last = "";
    this.stream.write(leftOut === 1 ? last : this.leftOutText(leftOut - 1) + last);
  }
}

/** Makes writing to a terminal, and to a pipe on Windows, return at once. Other streams do so anyway, or cannot. */
export function neverWait(stream: Writable): void {
  const { _handle: handle } = stream as {
    _handle?: { setBlocking?: (blocking: boolean) => number } | null;
  };
  handle?.setBlocking?.(false);
}

/** Resolves with true when all streams have drained, or with false after `limitMs`. */
export async function written(streams: readonly Writable[], limitMs: number): Promise<boolean> {
  const untilMs = performance.now() + limitMs;
  while (streams.some((stream) => stream.writableLength > 0 && !stream.destroyed)) {
    if (performance.now() >= untilMs) return false;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  return true;
}
