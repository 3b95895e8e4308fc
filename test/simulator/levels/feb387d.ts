/**
 * The real code of release feb387d as a simulated replica. It comes from the release's package, with its own addon, bus
 * and header rules, so it shares no code with today's replicas.
 *
 * The checkers know today's names. This adapter adds them to the old objects, and changes nothing that they do.
 */
import type { ReplicaParts } from "../../../src/consensus/open-replica.ts";
import type { Replica } from "../../../src/consensus/replica.ts";
import { settingsFirst } from "../../../src/core/format-level.ts";
import { loadFrozen } from "./frozen.ts";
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

let loaded: Release | null = null;

/** Loaded on first use, because many seeds do without it. */
export function feb387d(): Release {
  loaded ??= load();
  return loaded;
}

function load(): Release {
  const release = loadFrozen("feb387d", "io/message-bus.js");
  return { ...release, composeReplica: (options) => adapt(release.composeReplica(options)) };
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
