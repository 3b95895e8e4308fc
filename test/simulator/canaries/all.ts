/** Every canary, by the part that it is wrong about. */

import { amnesiaCanaries } from "./amnesia.ts";
import { bookCanaries } from "./books.ts";
import { bundleCanaries } from "./bundles.ts";
import type { Canary } from "./canary.ts";
import { carryCanaries } from "./carries.ts";
import { checkOrderCanaries } from "./check-order.ts";
import { clientCancellationCanaries } from "./client-cancellation.ts";
import { clientFailureCanaries } from "./client-failures.ts";
import { clientWindowCanaries } from "./client-windows.ts";
import { clientCanaries } from "./clients.ts";
import { consensusCanaries } from "./consensus.ts";
import { copyCanaries } from "./copies.ts";
import {
  ackBeforeDurable,
  believeRottenPrepare,
  skipCheckpointSync,
  skipStoredReplies,
  stopSkipsReplies,
  trustPageCache,
  unsyncedReplies,
} from "./durability.ts";
import { equalTimeCanaries } from "./equal-times.ts";
import { expiryCanaries } from "./expiry.ts";
import { fitnessCanaries } from "./fitness.ts";
import { ledgerCanaries } from "./ledger.ts";
import { levelCanaries } from "./levels.ts";
import { logChoiceCanaries } from "./log-choice.ts";
import { logEndCanaries } from "./log-ends.ts";
import { machineCanaries } from "./machines.ts";
import { markCanaries } from "./marks.ts";
import { promiseCanaries } from "./promises.ts";
import { readCanaries } from "./reads.ts";
import { repairCanaries } from "./repair.ts";
import { roomCanaries } from "./room.ts";
import { runCanaries } from "./runs.ts";
import {
  endUnknownSessions,
  evictConnected,
  evictYoungest,
  forgetSessions,
  loseRepeatedReply,
} from "./sessions.ts";
import { shortcutCanaries } from "./shortcuts.ts";
import { anyAddress, reuseBlocksEarly } from "./storage.ts";
import { tieCanaries } from "./ties.ts";
import { viewRuleCanaries } from "./view-rules.ts";
import { forgetView, volatileView } from "./views.ts";
import { wideNumberCanaries } from "./wide-numbers.ts";
import { windowCanaries } from "./windows.ts";

export const canaries: readonly Canary[] = [
  ackBeforeDurable,
  trustPageCache,
  skipCheckpointSync,
  skipStoredReplies,
  unsyncedReplies,
  stopSkipsReplies,
  believeRottenPrepare,
  forgetSessions,
  loseRepeatedReply,
  evictYoungest,
  evictConnected,
  endUnknownSessions,
  ...ledgerCanaries,
  ...bookCanaries,
  ...expiryCanaries,
  ...markCanaries,
  ...bundleCanaries,
  ...copyCanaries,
  anyAddress,
  reuseBlocksEarly,
  volatileView,
  forgetView,
  ...consensusCanaries,
  ...viewRuleCanaries,
  ...runCanaries,
  ...clientCanaries,
  ...logChoiceCanaries,
  ...repairCanaries,
  ...wideNumberCanaries,
  ...equalTimeCanaries,
  ...checkOrderCanaries,
  ...clientFailureCanaries,
  ...logEndCanaries,
  ...carryCanaries,
  ...tieCanaries,
  ...clientCancellationCanaries,
  ...clientWindowCanaries,
  ...levelCanaries,
  ...amnesiaCanaries,
  ...shortcutCanaries,
  ...readCanaries,
  ...windowCanaries,
  ...promiseCanaries,
  ...fitnessCanaries,
  ...roomCanaries,
  ...machineCanaries,
];
