/**
 * Each part of a page loads on its own, so a slow sum never delays a quick list. Leaving a page cancels its requests.
 *
 * Invariants: nothing waits for a silent gateway without saying so, and no error outlasts the outage that caused it.
 */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { type Get, getter, isOutage } from "./api.ts";
import { isUp, silence, useCheck } from "./watch.ts";

/** Neither a value nor an error means that it is loading. */
export interface Load<T> {
  readonly value?: T;
  readonly error?: unknown;
  retry(): void;
}

/** Retries after each good check while the error is that of an outage. Returns the error to show. */
export function useRecovery(isWaiting: boolean, error: unknown, retry: () => void): unknown {
  const check = useCheck(isWaiting || isOutage(error));
  const seen = useRef(check);
  useLayoutEffect(() => {
    if (check && check !== seen.current && isUp(check) && isOutage(error)) retry();
    seen.current = check;
  }, [check]);
  return isWaiting && check?.error === silence ? silence : error;
}

/**
 * Pages are built anew for each visit, so most need no `subject`.
 * @param work - Undefined while its input is missing.
 * @param subject - Another one loads again. The result for the old one is never shown.
 */
export function useLoad<T>(work: ((get: Get) => Promise<T>) | undefined, subject = ""): Load<T> {
  const [attempt, setAttempt] = useState(0);
  const key = `${attempt} ${work === undefined} ${subject}`;
  const [result, setResult] = useState<{ key?: string; value?: T; error?: unknown }>({});
  useLayoutEffect(() => {
    const abort = new AbortController();
    const finish = (outcome: typeof result) =>
      abort.signal.aborted || setResult({ key, ...outcome });
    work?.(getter(abort.signal)).then(
      (value) => finish({ value }),
      (error: unknown) => finish({ error }),
    );
    return () => abort.abort();
  }, [key]);
  const outcome = result.key === key ? result : undefined;
  const retry = () => setAttempt(attempt + 1);
  const error = useRecovery(work !== undefined && outcome === undefined, outcome?.error, retry);
  return error === undefined ? { ...outcome, retry } : { error, retry };
}

/** Reads again after each check, and meanwhile keeps the last value for this subject. */
export function useWatched<T>(
  work: ((get: Get, before: T | undefined) => Promise<T>) | undefined,
  subject = "",
): T | undefined {
  const kept = useRef<{ subject: string; value: T } | undefined>(undefined);
  if (kept.current?.subject !== subject) kept.current = undefined;
  const before = kept.current?.value;
  const { value } = useLoad(work && ((get) => work(get, before)), `${useCheck()?.at} ${subject}`);
  if (value !== undefined) kept.current = { subject, value };
  return value ?? before;
}
