/** Checks that a server can listen on an address, before any files are created for it. */
import { once } from "node:events";
import { createServer } from "node:net";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import { CommandError } from "./command-error.ts";

/** @throws {CommandError} with the message that the server itself would give. */
export async function checkFreeAddress({ host, port }: SocketAddress): Promise<void> {
  const probe = createServer();
  probe.listen({ host, port });
  try {
    await once(probe, "listening");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const remedy = code === "EADDRINUSE" ? " or stop the process that uses it" : "";
    throw new CommandError(
      `cannot listen on ${formatAddress(host, port)} (${code}); choose another address${remedy}.`,
    );
  }
  probe.close();
  await once(probe, "close");
}
