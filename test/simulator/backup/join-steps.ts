/** Shows which step of joining a process is in, so that faults can aim at it. */
import type { Host } from "../../../src/backup/host.ts";
import { JoinRound } from "../../../src/backup/join.ts";
import { patch } from "./canaries.ts";

export const joinSteps = ["join", "removeParts"] as const;

export type JoinStep = (typeof joinSteps)[number];

const current = new WeakMap<Host, JoinStep>();

export const joinStepOf = (host: Host): JoinStep | undefined => current.get(host);

/** @returns A function that ends the watch. */
export function watchJoinSteps(): () => void {
  const ends = joinSteps.map((step) =>
    patch(
      JoinRound.prototype,
      step,
      (original) =>
        function (this: JoinRound, milliseconds: number) {
          const { host } = this["catalog"].folder;
          current.set(host, step);
          return original.call(this, milliseconds).finally(() => current.delete(host));
        },
    ),
  );
  return () => {
    for (const end of ends) end();
  };
}
