/** Counts the calls to a book that are in progress, so that closing can wait for them. */
import { ErrorCodes, RequestError } from "../../core/request-error.ts";

export abstract class Calls {
  abstract begin(): void;
  abstract end(): void;

  /** For work between reads, if the call has a signal. */
  throwIfAborted(): void {}

  async during<T>(work: () => Promise<T>): Promise<T> {
    this.begin();
    try {
      return await work();
    } finally {
      this.end();
    }
  }
}

export class OpenCalls extends Calls {
  private count = 0;
  private onIdle: (() => void) | null = null;

  get isIdle(): boolean {
    return this.count === 0;
  }

  /** @throws {RequestError} once the book is closing. */
  begin(): void {
    if (this.onIdle !== null) throw new RequestError(ErrorCodes.ERR_CLIENT_CLOSED);
    this.count += 1;
  }

  end(): void {
    this.count -= 1;
    if (this.count === 0) this.onIdle?.();
  }

  /** Refuses new calls, and waits for the others. Call it once. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.onIdle = resolve;
      if (this.count === 0) resolve();
    });
  }
}
