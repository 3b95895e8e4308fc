/**
 * Lets asynchronous code drive the layers below the server, which report through callbacks. After a fatal error they
 * call nothing back, so that error ends the wait instead.
 */
import { BackupError } from "./backup-error.ts";

export class Steps {
  private failure: BackupError | null = null;
  private reject: (error: BackupError) => void = () => {};

  /** @param path - The file that the steps work on, for messages. */
  constructor(private readonly path: string) {}

  /** For `onFatal`. */
  readonly fail = (text: string): void => {
    this.failure ??= new BackupError(`'${this.path}': ${text}`);
    this.reject(this.failure);
  };

  /** One at a time. */
  wait<T>(start: (done: (value: T) => void) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      this.reject = reject;
      if (this.failure === null) start(resolve);
      else reject(this.failure);
    });
  }

  /** For a step that returns true, and does not call back, if it is done already. */
  waitUnless(start: (done: () => void) => boolean): Promise<void> {
    return this.wait<void>((done) => {
      if (start(done)) done();
    });
  }
}
