/**
 * The primary writes its limits into the prepare of a `register`, whose body arrives as zeros. They come from its own
 * configuration. Every replica then executes what the log says, whatever its configuration is.
 */
import type { Message } from "../../bus/message-pool.ts";
import { formatLevel } from "../../core/format-level.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { registerSessionsMaxWord } from "../../protocol/operations.ts";
import { prepareHeader } from "../../wire/header.ts";
import type { ReplicaOptions } from "../replica-options.ts";

/** Leaves the prepare unsealed. */
export function writeRegisterLimits(
  { words }: Message,
  level: number,
  { requestSizeMax, sessionsMax }: Pick<ReplicaOptions, "requestSizeMax" | "sessionsMax">,
): void {
  words[headerWords] = requestSizeMax - headerSize;
  if (sessionsMax === undefined || !formatLevel(level)!.limitsSessions) return;
  words[headerWords + registerSessionsMaxWord] = sessionsMax(words, prepareHeader.word.client);
}
