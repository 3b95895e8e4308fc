/** Calls the methods of an object in a child process. The child needs an "ipc" channel with advanced serialization. */
import type { ChildProcess } from "node:child_process";

export type Remote<T> = {
  [Name in keyof T]: T[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Awaited<Result>>
    : never;
};

type Call = readonly [id: number, method: string, args: unknown[]];
type Answer = readonly [id: number, result: unknown];

/** In the child. A method that throws ends the process. */
export function expose(target: object): void {
  process.on("message", async ([id, method, args]: Call) => {
    const result: unknown = await Reflect.apply(Reflect.get(target, method), target, args);
    if (process.connected) process.send!([id, result] satisfies Answer);
  });
}

/** In the parent. A call to a child that has ended never settles, so the caller must watch the child. */
export function remote<T>(child: ChildProcess): Remote<T> {
  const waiting = new Map<number, (result: unknown) => void>();
  let calls = 0;
  child.on("message", ([id, result]: Answer) => {
    waiting.get(id)!(result);
    waiting.delete(id);
  });
  const call = (method: string, args: unknown[]): Promise<unknown> =>
    new Promise((resolve) => {
      calls += 1;
      waiting.set(calls, resolve);
      child.send([calls, method, args] satisfies Call, () => {});
    });
  return new Proxy({} as Remote<T>, {
    get:
      (_, method: string) =>
      (...args: unknown[]) =>
        call(method, args),
  });
}
