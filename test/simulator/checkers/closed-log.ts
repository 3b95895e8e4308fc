/**
 * After a clean stop, a single server must not take damage for a torn write. If both copies of its newest committed op
 * went bad, the prepare and the redundant header, the next start must refuse rather than drop the op.
 */
import type { DataFileLayout } from "../../../src/wal/data-file.ts";
import { bothCopies, restartNow, type StableDisk } from "./after-power-cut.ts";
import type { Fail } from "./history.ts";

export function checkClosedLog(
  disk: StableDisk,
  layout: DataFileLayout,
  op: number,
  fail: Fail,
): void {
  const { refusal, checkpointOp } = restartNow(disk, {}, bothCopies(layout, op));
  if (refusal !== null || op <= checkpointOp) return;
  fail(`if both copies of op ${op} went bad after this clean stop, the next start would drop it`);
}
