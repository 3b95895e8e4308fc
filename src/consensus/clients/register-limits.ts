/**
 * The primary writes its limits into the prepare of a `register`, whose body arrives as zeros. They come from its own
 * configuration. Every replica then executes what the log says, whatever its configuration is. The same goes for the
 * sessions that should make way, because the log does not show which ones have read.
 */
import type { Message } from "../../bus/message-pool.ts";
import { formatLevel } from "../../core/format-level.ts";
import { headerSize, headerWords } from "../../core/limits.ts";
import { registerSessionsMaxWord, registerVictimsWord } from "../../protocol/operations.ts";
import { prepareHeader } from "../../wire/header.ts";
import type { ReplicaOptions } from "../replica-options.ts";

/** Leaves the prepare unsealed. */
export function writeRegisterLimits(
  { words }: Message,
  level: number,
  {
    requestSizeMax,
    sessions,
    sessionsMax,
  }: Pick<ReplicaOptions, "requestSizeMax" | "sessions" | "sessionsMax">,
): void {
  words[headerWords] = requestSizeMax - headerSize;
  const { limitsSessions, readsSkipLog } = formatLevel(level)!;
  const { client } = prepareHeader.word;
  const ownedMax = limitsSessions ? (sessionsMax?.(words, client) ?? 0) : 0;
  words[headerWords + registerSessionsMaxWord] = ownedMax;
  if (readsSkipLog)
    sessions.nameVictims(words, client, ownedMax, headerWords + registerVictimsWord);
}
