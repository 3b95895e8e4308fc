/**
 * Lets a command of this package read a reply's memory itself, without an object per result. It is not part of the
 * client's interface. The reader travels in the call's options, so it works through the embedded ledger too.
 */
import type { CallOptions, ReadResults } from "./call.ts";
import type { Request } from "./forms.ts";

// Registered, because a program may have loaded this module twice.
const reader: unique symbol = Symbol.for("pacioli.readResults");

type RawOptions = CallOptions & { readonly [reader]?: ReadResults<unknown> };

/** Makes a call, and resolves with what `read` returns instead of the call's usual result. `read` must not throw. */
export function callRaw<Result>(
  call: (options: CallOptions) => Promise<unknown>,
  read: ReadResults<Result>,
): Promise<Result> {
  const options: RawOptions = { [reader]: read };
  return call(options) as Promise<Result>;
}

/** The request with the reader that `callRaw` put into the options, if it did. */
export function withReader<Result>(
  request: Request<Result>,
  options: RawOptions | undefined,
): Request<Result> {
  const read = options?.[reader] as ReadResults<Result> | undefined;
  return read === undefined ? request : { ...request, read };
}
