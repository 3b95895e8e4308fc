/** Why a client was sent away, for the log: what it says itself may be little. */

import { clientReleaseMax, clientReleaseMin, releaseText } from "../protocol/release.ts";
import { EvictionReason, evictionHeader } from "../wire/header.ts";

const served = `${releaseText(clientReleaseMin)} to ${releaseText(clientReleaseMax)} are served`;

const texts: Readonly<Record<number, string>> = {
  [EvictionReason.noSession]: "its session is gone, for newer ones or with another data file",
  [EvictionReason.clientReleaseTooLow]: `its release is too old; ${served}`,
  [EvictionReason.clientReleaseTooHigh]: `its release is too new; ${served}`,
  [EvictionReason.invalidRequestOperation]: "it asked for an operation that does not exist",
  [EvictionReason.invalidRequestBody]: "its request makes no sense",
  [EvictionReason.invalidRequestBodySize]: "its request has a size that none can have",
  [EvictionReason.sessionTooLow]: "its session was begun again by somebody else",
  [EvictionReason.sessionReleaseMismatch]: "its release is not that of its session",
};

/** @param eviction - The message. */
export function evictionText(eviction: Uint8Array): string {
  const reason = eviction[evictionHeader.at.reason]!;
  return texts[reason] ?? `reason ${reason}`;
}
