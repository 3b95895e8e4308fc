/**
 * What a replica makes of its own entry in `--addresses` if that is a host name. A container's name may appear only
 * some seconds after its start. And on Debian and Ubuntu, a machine's own name means 127.0.1.1 to that machine.
 */
import type { Name } from "../dial/names.ts";
import { isLoopback } from "../wire/address-ranges.ts";

/** Milliseconds. */
const lateNameMs = 20_000;
const retryMs = 500;

/** A server that waits for its own name. */
interface NameWaiter {
  readonly log: (text: string) => void;
  /** Whether the server has given up starting. */
  readonly isOver: () => boolean;
}

/**
 * Calls back once the name has addresses, or after 20 seconds without any. It does so at once if this process knows
 * them already, so a replica that reopens its file needs no name server.
 */
export function awaitOwnName(name: Name, waiter: NameWaiter, onDone: () => void): void {
  if (name.hosts.length > 0) {
    onDone();
    return;
  }
  const startMs = performance.now();
  let told = false;
  const onAnswer = (): void => {
    if (name.hosts.length > 0 || performance.now() - startMs >= lateNameMs) {
      onDone();
      return;
    }
    if (!told) {
      waiter.log(
        `the name '${name.text}' of this replica's address is not known yet (${name.failure}): retrying for ` +
          `${lateNameMs / 1000} seconds`,
      );
    }
    told = true;
    setTimeout(() => waiter.isOver() || name.refresh(onAnswer), retryMs);
  };
  name.refresh(onAnswer);
}

function meansLoopback({ hosts }: Name): boolean {
  return hosts.length > 0 && hosts.every(isLoopback);
}

/** Calls back, at most once, if a name keeps a server from other machines although the user hardly meant that. */
export function checkForLoopback(
  own: Name,
  port: number,
  peers: readonly Name[],
  onFault: (text: string) => void,
): void {
  if (own.isNumeric || !meansLoopback(own)) return;
  const text =
    `'${own.text}' means the loopback address ${own.hosts[0]} on this machine, so no other machine can connect; ` +
    `write 0.0.0.0:${port} for this replica in its own --addresses, or correct the name in /etc/hosts, and restart it`;
  if (peers.length === 0 && !/\blocalhost\b/i.test(own.text)) onFault(text);
  let told = false;
  for (const peer of peers) {
    peer.refresh(() => {
      if (told || meansLoopback(peer)) return;
      told = true;
      onFault(text);
    });
  }
}
