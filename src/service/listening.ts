/**
 * Lets one command line listen on any machine: with or without IPv6, and before its network is up.
 *
 * Invariant: nothing here reports a failure. The caller's own attempt to listen does that, with its own advice.
 */
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Log } from "../core/log.ts";

/** Starts that take this long stay below the start limit of deploy/pacioli.service. */
export const lateAddressMs = 30_000;
const retryMs = 250;
const lateCodes = ["EADDRNOTAVAIL", "ENOTFOUND", "EAI_AGAIN"];

/** The system's error code, or "" if a free port of this host can be used. */
function tryToListen(host: string): Promise<string> {
  return new Promise((resolve) => {
    const probe = createServer((socket) => socket.destroy());
    probe.on("error", ({ code = "" }: NodeJS.ErrnoException) => resolve(code));
    probe.listen(0, host, () => probe.close(() => resolve("")));
  });
}

/** `::` means every address of both families. A kernel without IPv6 knows that only as `0.0.0.0`. */
export async function hostToListenOn(host: string): Promise<string> {
  return host === "::" && (await tryToListen(host)) === "EAFNOSUPPORT" ? "0.0.0.0" : host;
}

/** Resolves once this machine has the address or name, or after `lateAddressMs`. */
export async function waitForAddress(host: string, log: Log): Promise<void> {
  const untilMs = performance.now() + lateAddressMs;
  for (let tries = 0; performance.now() < untilMs; tries += 1) {
    const code = await tryToListen(host);
    if (!lateCodes.includes(code)) return;
    if (tries === 0) {
      const text = `${host} is not an address of this machine (${code})`;
      log("warn", `${text}: retrying for ${lateAddressMs / 1000} seconds`, "address_missing");
    }
    await sleep(retryMs);
  }
}
