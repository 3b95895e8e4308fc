// @module-tag quick
import { EventEmitter } from "node:events";
import { expect, test, vi } from "vitest";
import { runLocalCluster } from "./local-cluster.ts";

vi.mock("node:child_process", () => ({
  // As Node.js does it when not even pipes can be made: no process, no streams, and the reason later.
  spawn: () => {
    const child = Object.assign(new EventEmitter(), { kill: () => false });
    const error = Object.assign(new Error("spawn node EMFILE"), { code: "EMFILE", path: "node" });
    process.nextTick(() => child.emit("error", error));
    return child;
  },
}));

test("replicas that cannot be started for want of files end the cluster with what to do", async () => {
  const terminal = { out: () => {}, error: () => {}, interactive: false };
  const options = { files: ["0", "1", "2"], addresses: "1,2,3", startOptions: [] };
  const ended = runLocalCluster(options, terminal, () => {});
  await expect(ended).rejects.toThrow(/^replica 0 did not start: .*raise the limit \('ulimit -n'/);
});
