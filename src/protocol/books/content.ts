/** The content of an item or of its result. A reply is untrusted, so every decoder checks what it reads. */

import { ErrorCodes, type Outcome, RequestError } from "../../core/request-error.ts";
import { WordReader, type Words } from "./words.ts";

/** The words memory.words[at … end). */
export interface Content {
  readonly memory: Words;
  readonly at: number;
  readonly end: number;
}

export function checkReply(sound: boolean, outcome: Outcome = "unknown"): void {
  if (!sound) throw new RequestError(ErrorCodes.ERR_INVALID_REPLY, outcome);
}

export function readerOf({ memory, at, end }: Content): WordReader {
  return new WordReader().open(memory, at, end);
}
