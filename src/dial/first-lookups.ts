/** Lets a command begin its own time limit after its lookups. With one name server down, each of those takes 5 s. */
import type { SocketAddress } from "../wire/addresses.ts";
import { systemNames } from "./names.ts";

/** Enough for six such names, two at a time. Milliseconds. */
const waitMsMax = 20_000;

/** Resolves once each name has had a lookup in this process, whatever came of it, or after 20 s. */
export async function firstLookups(addresses: readonly SocketAddress[]): Promise<void> {
  const lookups = addresses
    .map(({ host }) => systemNames.of(host))
    .filter(({ hosts, failure }) => hosts.length === 0 && failure === "")
    .map((name) => new Promise<void>((resolve) => name.refresh(resolve)));
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise((resolve) => {
    timer = setTimeout(resolve, waitMsMax);
  });
  await Promise.race([Promise.all(lookups), late]);
  clearTimeout(timer);
}
