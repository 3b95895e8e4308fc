/**
 * Clients pause for seconds, so the timer's pulse would end nearly every hold, and no expiry step would run out of rows.
 * In half of the seeds with books, clients therefore post many short holds, and the primary is as careless as the protocol
 * allows: its timer ignores holds, and it gives some steps too few rows.
 */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import type { World } from "./interfaces.ts";

export const strainsSteps = ({ seed }: World): boolean => seed % 2n === 1n;

export function strainSteps({ replica, stateMachine }: ReplicaParts, world: World): void {
  if (!strainsSteps(world)) return;
  const { primary } = replica;
  const holds = primary["holds"];
  const rowsFor = holds.rowsFor.bind(holds);
  holds.rowsFor = (item, wall) => {
    const rows = rowsFor(item, wall);
    return Math.min(rows, [0, 63, rows][replica.op % 3]!);
  };
  const { holdDue } = stateMachine;
  const never = () => false;
  const tickPulse = primary["tickPulse"].bind(primary);
  primary["tickPulse"] = () => {
    if (!world.enough) stateMachine.holdDue = never;
    tickPulse();
    stateMachine.holdDue = holdDue;
  };
}
