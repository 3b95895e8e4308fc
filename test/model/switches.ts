/** Takes the rule behind a switch of the model out of a real replica. Most switches have a canary of the same name. */
import type { ReplicaParts } from "../../src/consensus/open-replica.ts";
import { assert } from "../../src/core/assert.ts";
import { stormCanaries } from "../exhaustive/storms/canaries.ts";
import { amnesiaCanaries } from "../simulator/canaries/amnesia.ts";
import type { CanaryContext } from "../simulator/canaries/canary.ts";
import { logChoiceCanaries } from "../simulator/canaries/log-choice.ts";
import { logEndCanaries } from "../simulator/canaries/log-ends.ts";
import { replacing } from "../simulator/canaries/patch.ts";
import { promiseCanaries } from "../simulator/canaries/promises.ts";
import { readCanaries } from "../simulator/canaries/reads.ts";

const canaries = [
  ...amnesiaCanaries,
  ...logChoiceCanaries,
  ...logEndCanaries,
  ...promiseCanaries,
  ...readCanaries,
  ...stormCanaries,
];

const others: Readonly<Record<string, (parts: ReplicaParts) => void>> = {
  /** A replica nacks an op whose slot is faulty. */
  nack_faulty({ journal }) {
    journal.isFaulty = () => false;
  },
  /** A canonical replica's header counts even if its successor names another. */
  header_by_word({ replica }) {
    const log = replica.viewChange["newLog"];
    const findHeaders = log["findHeaders"].bind(log);
    const parentAt = log["parentAt"].bind(log);
    log["findHeaders"] = (ends, logView) => {
      const hasWord = (op: number): boolean =>
        ends.some((end) => end.known && end.logView === logView && end.headerAt(op) !== -1);
      const byWord = (op: number): number => (hasWord(op) ? -1 : parentAt(op));
      replacing(log as unknown as { parentAt: typeof byWord }, "parentAt", byWord, () =>
        findHeaders(ends, logView),
      );
    };
  },
  /** A pong counts as fresh, whichever start sent its ping. */
  any_pong_counts({ replica }) {
    const stamps = replica.watch["stamps"];
    const sentAt = stamps.sentAt.bind(stamps);
    stamps.sentAt = (words, at) => sentAt(words, at) ?? stamps["openedAt"];
  },
};

export function breakRule(name: string, parts: ReplicaParts): void {
  const canary = canaries.find((each) => each.name === name.replaceAll("_", "-"));
  const install = canary?.install ?? others[name];
  assert(install !== undefined, "the switch has a counterpart in the code");
  // These canaries do not use the simulation.
  install(parts, {} as CanaryContext);
}
