/** Tools for canaries that change one line in the middle of a method without copying the method. */
import type { QueryRun } from "../../../src/ledger/query-run.ts";
import type { StateMachine } from "../../../src/ledger/state-machine.ts";

/** Runs `body` while `owner[key]` is `value`. */
export function replacing<Owner, Key extends keyof Owner, Result>(
  owner: Owner,
  key: Key,
  value: Owner[Key],
  body: () => Result,
): Result {
  const original = owner[key];
  owner[key] = value;
  try {
    return body();
  } finally {
    owner[key] = original;
  }
}

const queryPatches = new WeakMap<StateMachine, ((run: QueryRun) => void)[]>();

/** For a run that the state machine has not created: the last comparison of a seed makes its own. */
export function applyQueryPatches(stateMachine: StateMachine, run: QueryRun): void {
  for (const patch of queryPatches.get(stateMachine) ?? []) patch(run);
}

/** Calls `patch` once for each query run, just before its first query. */
export function patchQueries(stateMachine: StateMachine, patch: (run: QueryRun) => void): void {
  queryPatches.set(stateMachine, [...(queryPatches.get(stateMachine) ?? []), patch]);
  const watch = (run: QueryRun): QueryRun => {
    const begin = run.begin.bind(run);
    run.begin = (request) => {
      run.begin = begin;
      patch(run);
      begin(request);
    };
    return run;
  };
  watch(stateMachine["queries"]);
  const createQueryRun = stateMachine.createQueryRun.bind(stateMachine);
  stateMachine.createQueryRun = (onFetched) => watch(createQueryRun(onFetched));
}
