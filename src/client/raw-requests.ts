/** How the libraries of this package send their own operations through a client. It is no public interface. */
import type { Request } from "./forms.ts";

export type SendRequest = <Result>(request: Request<Result>) => Promise<Result>;

/** A registered symbol, because a program may have loaded this package twice. */
const sendKey = Symbol.for("pacioli.sendRequest");

export function withSender<T extends object>(send: SendRequest, client: T): T {
  return { ...client, [sendKey]: send };
}

/** Undefined for anything but our client or ledger. */
export function senderOf(client: unknown): SendRequest | undefined {
  return (client as { [sendKey]?: SendRequest } | null | undefined)?.[sendKey];
}
