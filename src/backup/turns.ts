/** Runs asynchronous tasks one after another. */
export class Turns {
  private last: Promise<unknown> = Promise.resolve();

  readonly take = <T>(task: () => Promise<T>): Promise<T> => {
    const result = this.last.then(task);
    this.last = result.catch(() => {});
    return result;
  };
}
