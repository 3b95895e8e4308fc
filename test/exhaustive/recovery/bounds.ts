/** How far the search goes. Each scope is covered completely, and independently of the others. */

/** The journal at which every history begins. It has 32 slots, and all its ops are committed. */
export interface Start {
  readonly checkpoint: number;
  readonly head: number;
}

export interface Scope {
  /** 1: a single server. 3: a cluster member. */
  readonly replicas: 1 | 3;
  readonly start: Start;
  /** How far the log may grow. Faults strike the slots of these ops, and their header sectors. */
  readonly ops: number;
  /** New prepares in all views together. */
  readonly prepares: number;
  /** New ops that may commit. A single server commits each as soon as it can. */
  readonly commits: number;
  readonly viewChanges: number;
  readonly checkpoints: number;
  /** Starts after which the history goes on. Every history ends with one more. */
  readonly restarts: number;
  /** Sectors that faults strike. A misplaced write strikes two. What a power cut tears is not counted. */
  readonly faults: number;
  /** Otherwise sectors only tear and rot as a whole, and writes are lost but not misplaced. */
  readonly allKinds: boolean;
  /** Also checks `inspect`, `restore` and `resize`, which costs ten times as much per disk image. */
  readonly tools: boolean;
}

export type RecoveryBounds = readonly Scope[];

/** The new ops share a header sector, and their slots are unused. Without any op, `restore` would trust no file. */
const fresh: Start = { checkpoint: 0, head: 1 };
/** The slots hold ops of the ring before. The first new op is the last of its header sector. */
const wrapped: Start = { checkpoint: 44, head: 46 };
/** The first new op fills the ring and ends it. The second needs a checkpoint, and goes to slot 0. */
const full: Start = { checkpoint: 31, head: 62 };

function member(start: Start, ops: number, more: Partial<Scope>): Scope {
  const none = { commits: 0, viewChanges: 0, checkpoints: 0, restarts: 0 };
  const least = { ...none, prepares: ops, faults: 2, allKinds: false, tools: false };
  return { ...least, replicas: 3, start, ops, ...more };
}

function single(start: Start, ops: number, more: Partial<Scope>): Scope {
  return { ...member(start, ops, more), replicas: 1 };
}

const everything = { allKinds: true, tools: true };

export const sampleBounds: RecoveryBounds = [
  single(fresh, 1, everything),
  single(wrapped, 2, { faults: 1, restarts: 1 }),
  member(fresh, 1, everything),
  member(wrapped, 2, { commits: 1, faults: 1, tools: true }),
  member(fresh, 2, { faults: 0 }),
  member(fresh, 1, { prepares: 2, viewChanges: 2, faults: 1 }),
  member(fresh, 2, { prepares: 3, commits: 1, viewChanges: 1, faults: 0 }),
];

export const fullBounds: RecoveryBounds = [
  ...sampleBounds,
  // A part of a later scope, so that damage beneath a truncated op comes early.
  member(fresh, 2, { prepares: 3, viewChanges: 1 }),
  // Every kind of tear and fault.
  single(fresh, 2, everything),
  single(wrapped, 2, everything),
  member(fresh, 2, { commits: 1, ...everything }),
  member(wrapped, 2, everything),
  member(fresh, 1, { prepares: 2, viewChanges: 2, ...everything }),
  member(fresh, 2, { viewChanges: 1, allKinds: true }),
  // Longer pipelines, and the end of the ring.
  single(wrapped, 4, {}),
  single(full, 2, { checkpoints: 1, tools: true }),
  member(wrapped, 3, { commits: 1 }),
  member(fresh, 4, { commits: 1, faults: 1 }),
  member(full, 2, { commits: 2, checkpoints: 1, tools: true }),
  member(full, 2, { commits: 1, viewChanges: 1, checkpoints: 1, faults: 1 }),
  // View changes.
  member(fresh, 2, { prepares: 3, commits: 1, viewChanges: 1, tools: true }),
  member(fresh, 2, { prepares: 3, commits: 1, viewChanges: 2, faults: 1 }),
  member(fresh, 3, { prepares: 4, commits: 1, viewChanges: 1, faults: 0 }),
  member(wrapped, 1, { prepares: 3, commits: 1, viewChanges: 3 }),
  // Histories that go on after a start.
  single(fresh, 2, { prepares: 3, restarts: 1 }),
  single(wrapped, 2, { prepares: 3, restarts: 2, faults: 1 }),
  member(wrapped, 2, { restarts: 1 }),
  member(fresh, 1, { prepares: 2, viewChanges: 1, restarts: 1 }),
  member(fresh, 1, { prepares: 2, viewChanges: 2, restarts: 1, faults: 1 }),
  member(fresh, 2, { viewChanges: 1, restarts: 1, faults: 1 }),
  member(fresh, 2, { restarts: 1, faults: 1, allKinds: true }),
  member(wrapped, 3, { faults: 1, allKinds: true }),
  member(fresh, 2, { viewChanges: 2 }),
];

export function scopeText(scope: Scope): string {
  const { replicas, start, ops, prepares, viewChanges, checkpoints, restarts, faults } = scope;
  return (
    `${replicas === 1 ? "a single server" : "a cluster member"} from checkpoint ${start.checkpoint} and op ${start.head} ` +
    `(ops ${ops}, prepares ${prepares}, view changes ${viewChanges}, checkpoints ${checkpoints}, ` +
    `restarts ${restarts}, faulty sectors ${faults})`
  );
}
