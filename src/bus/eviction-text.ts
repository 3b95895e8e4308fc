/** Describes why a client was evicted, for the server's log. The client itself may report little. */

import { clientReleaseMax, clientReleaseMin, releaseText } from "../protocol/release.ts";
import { EvictionReason } from "../protocol/status.ts";
import { evictionHeader } from "../wire/header.ts";

const served = `${releaseText(clientReleaseMin)} to ${releaseText(clientReleaseMax)} are served`;

const texts: Readonly<Record<number, string>> = {
  [EvictionReason.noSession]:
    "its session is gone: newer sessions displaced it, or the data file was replaced",
  [EvictionReason.clientReleaseTooLow]: `its release is too old; ${served}`,
  [EvictionReason.clientReleaseTooHigh]: `its release is too new; ${served}`,
  [EvictionReason.invalidRequestOperation]: "it asked for an operation that does not exist",
  [EvictionReason.invalidRequestBody]: "its request is invalid",
  [EvictionReason.invalidRequestBodySize]: "its request has an invalid size",
  [EvictionReason.sessionTooLow]: "its session was registered again by another client",
  [EvictionReason.sessionReleaseMismatch]: "its release differs from its session's release",
};

/** @param eviction - The message. */
export function evictionText(eviction: Uint8Array): string {
  const reason = eviction[evictionHeader.at.reason]!;
  return texts[reason] ?? `reason ${reason}`;
}
