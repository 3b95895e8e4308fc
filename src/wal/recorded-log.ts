/**
 * The superblock's record of the log: the log view, and the log's last headers when the replica adopted or left it. The
 * record shows whether a prepare in the journal, or its redundant header, belongs to the log, or was truncated by a
 * view change and not yet overwritten:
 *
 *   … commitMax                 │ … recorded head              │ recorded head + 1 …
 *     what is recorded, or else │ what is recorded, or was     │ only what was prepared in the log view
 *     unknown until the chain   │ prepared in the log view and │
 *     of checksums reaches it   │ has come since               │
 *
 * The record reaches back 11 ops, and older ones are committed. The journal holds nothing from a view after the log
 * view.
 */
import { headerWords, viewHeadersMax } from "../core/limits.ts";
import { headerOp, headerView, sameHeader } from "./headers.ts";

/** A superblock has this shape. */
export interface RecordedLog {
  readonly logView: number;
  /** The log is committed up to here. */
  readonly commitMax: number;
  /** `viewHeaderCount` headers, highest op first. */
  readonly viewHeaders: Uint32Array;
  readonly viewHeaderCount: number;
}

/** True when the prepare with the header at words[at] is certainly not of the recorded log, nor has come since. */
export function isCutOff(log: RecordedLog, words: Uint32Array, at: number): boolean {
  const { logView, viewHeaders, viewHeaderCount } = log;
  if (viewHeaderCount === 0) return false;
  const op = headerOp(words, at);
  const view = headerView(words, at);
  const head = headerOp(viewHeaders, 0);
  if (view > logView) return true;
  if (op > head) return view < logView;
  if (op <= head - viewHeadersMax) return false;
  const recorded = recordedAt(log, op);
  if (recorded !== -1) return !sameHeader(viewHeaders, recorded, words, at);
  return view < logView && op > log.commitMax;
}

/** The first word in `viewHeaders` of this op's header, or −1 if it is not recorded. */
export function recordedAt({ viewHeaders, viewHeaderCount }: RecordedLog, op: number): number {
  for (let index = 0; index < viewHeaderCount; index += 1) {
    if (headerOp(viewHeaders, index * headerWords) === op) return index * headerWords;
  }
  return -1;
}
