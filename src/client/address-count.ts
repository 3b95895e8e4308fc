/**
 * Warns when the address list has another length than the cluster, as after a resize. Calls still work while one
 * address leads to a replica, but slowly, and they stop with that replica. A short list may be on purpose, behind a
 * load balancer. So this is no error, and a cluster that `restore` has not made, and cannot have resized, causes none.
 */
import { restoredViewMin } from "../core/limits.ts";
import { readClusterSize } from "../wire/cluster-size.ts";
import { frame } from "../wire/header.ts";
import type { Link } from "./link.ts";

/** An application may create many clients with one list. */
let lastText = "";

/** @param pong - Answers `clusterSizeQuestion`. */
export function warnOfAddressCount(links: readonly Link[], pong: Uint32Array): void {
  const count = readClusterSize(pong);
  if (count === null || count === links.length || pong[frame.word.view]! < restoredViewMin) return;
  const text =
    `the cluster has ${count} replica${count === 1 ? "" : "s"}, but the address list has ${links.length} ` +
    `(${links.map(({ addressText }) => addressText).join(", ")}), so calls may be slow or stall: if the cluster ` +
    "was resized, give the address of every replica, in order";
  if (text !== lastText) process.emitWarning(text, "PacioliWarning", "PACIOLI_ADDRESS_COUNT");
  lastText = text;
}
