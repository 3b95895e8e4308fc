/** Each part of a page loads on its own, so a slow sum never delays a quick list. Leaving a page cancels its requests. */
import { useLayoutEffect, useState } from "preact/hooks";
import { type Get, getter } from "./api.ts";

/** Neither a value nor an error means that it is loading. */
export interface Load<T> {
  readonly value?: T;
  readonly error?: unknown;
  retry(): void;
}

/**
 * Pages are built anew for each URL, so most need no `subject`.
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
  return { ...(result.key === key && result), retry: () => setAttempt(attempt + 1) };
}
