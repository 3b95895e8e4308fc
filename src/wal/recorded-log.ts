/**
 * The superblock's record of the log: the log view, and the log's last headers when the replica adopted or left it. The
 * record shows whether a prepare in the journal, or its redundant header, belongs to the log, or was truncated by a
 * view change and not yet overwritten:
 *
 *   … recorded head − 10 … recorded head │ recorded head + 1 …
 *     only what is recorded, or of the     only what was prepared in the log view
 *     log view and has come since
 *
 * Older ops are committed, and the journal holds nothing from a view after the log view.
 */
import { headerWords, viewHeadersMax } from "../core/limits.ts";
import { headerOp, headerView, sameHeader } from "./headers.ts";

/** A superblock has this shape. */
export interface RecordedLog {
  readonly logView: number;
  /** `viewHeaderCount` headers, highest op first. */
  readonly viewHeaders: Uint32Array;
  readonly viewHeaderCount: number;
}

/** True when the prepare with the header at words[at] is not of the recorded log, nor can have come since. */
export function isCutOff(log: RecordedLog, words: Uint32Array, at: number): boolean {
  const { logView, viewHeaders, viewHeaderCount } = log;
  if (viewHeaderCount === 0) return false;
  const op = headerOp(words, at);
  const view = headerView(words, at);
  const head = headerOp(viewHeaders, 0);
  if (view > logView) return true;
  if (op > head) return view < logView;
  if (op <= head - viewHeadersMax) return false;
  for (let index = 0; index < viewHeaderCount; index += 1) {
    const recorded = index * headerWords;
    if (headerOp(viewHeaders, recorded) === op) {
      return !sameHeader(viewHeaders, recorded, words, at);
    }
  }
  return view < logView;
}
