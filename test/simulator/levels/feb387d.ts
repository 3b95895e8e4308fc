/**
 * The real code of release feb387d as a simulated replica. It comes from the release's package, with its own addon, bus
 * and header rules, so it shares no code with today's replicas.
 *
 * The checkers know today's names. This adapter adds them to the old objects, and changes nothing that they do.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { Replica } from "../../../src/consensus/replica.ts";
import { settingsFirst } from "../../../src/core/format-level.ts";
import { portableRunKernels } from "../../../src/native/sorted-runs/kernels.ts";
import type { RunKernels } from "../../../src/native/sorted-runs/run-kernels.ts";
import { releasedModule } from "../../releases/modules.ts";
import { crowdFilters, originOf } from "../kernels.ts";
import type { Release } from "./release.ts";

/** The members of the old objects that have another name today. */
interface OldParts {
  readonly replica: {
    turn(): boolean;
    readonly viewChange: {
      leave(view: number): void;
      adoptLog(op: number, words: Uint32Array, at: number, count: number): void;
    };
  };
  readonly sessions: { replyKept(slot: number): boolean };
}

interface OldKernels {
  readonly portableRunKernels: RunKernels;
  runKernels(): RunKernels;
}

let loaded: Release | null = null;

/** Loaded on first use, because many seeds do without it. */
export function feb387d(): Release {
  loaded ??= load();
  return loaded;
}

function load(): Release {
  const module = <T = Release>(path: string): T => releasedModule<T>("feb387d", path);
  const { composeReplica } = module("server/compose.js");
  const { checkFrame, headerRule } = module("wire/frame-check.js");
  const kernels = module<OldKernels>("native/sorted-runs/kernels.js");
  return {
    name: "feb387d",
    Superblock: module("wal/superblock.js").Superblock,
    MessageBus: module("io/message-bus.js").MessageBus,
    composeReplica: (options) => {
      const runs = { ...options.runs, kernels: sameKind(options.runs!.kernels!, kernels) };
      return adapt(composeReplica({ ...options, runs }));
    },
    openReplica: module("consensus/open-replica.js").openReplica,
    formatDataFile: module("wal/format.js").formatDataFile,
    checkFrame,
    headerRule,
  };
}

/** The old kernels that correspond to those that the seed drew. */
function sameKind(drawn: RunKernels, old: OldKernels): RunKernels {
  const origin = originOf(drawn);
  const own = origin === portableRunKernels ? old.portableRunKernels : old.runKernels();
  return origin === drawn ? own : crowdFilters(own);
}

function adapt(parts: ReplicaParts): ReplicaParts {
  const { replica, sessions } = parts as unknown as OldParts;
  const added: Partial<Replica> = {
    flush: replica.turn,
    fetching: null,
    invariants: () => null,
    // The witness listens to these two transitions, which the old view change made in place.
    enterView: () => {},
    replaceLog: () => {},
  };
  Object.assign(replica, added);
  const { viewChange } = replica;
  const { leave, adoptLog } = viewChange;
  viewChange.leave = (view) => {
    parts.replica.enterView(view);
    leave.call(viewChange, view);
  };
  viewChange.adoptLog = (op, words, at, count) => {
    parts.replica.replaceLog(op, words, at);
    adoptLog.call(viewChange, op, words, at, count);
  };
  Object.assign(sessions, { replyStored: sessions.replyKept });
  Object.assign(parts.storage, { settings: settingsFirst });
  return parts;
}
