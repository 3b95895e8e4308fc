/**
 * A search without an index. It asks for one stretch after another, and shows the matches as they come.
 *
 * Invariant: it says "all" only at the end of the list, so a stopped or failed search never looks like "nothing found".
 */
import type { ComponentChildren as Children } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { figure } from "../amounts.ts";
import { getter, type Query, type ScanPage } from "../api.ts";
import { dayText } from "../days.ts";
import { useRecovery } from "../load.ts";
import { Card, Failure, Pending } from "./basics.tsx";

/** A search that nobody has continued pauses after so many, so a forgotten tab does not read a whole large book. */
const unaskedMax = 100_000;

interface Progress<T> extends ScanPage<T> {
  state: "running" | "paused" | "complete";
  error?: unknown;
}

interface Props<T> {
  title: string;
  path: string;
  query: Query;
  what: "entries" | "accounts";
  /** It pauses after so many matches. */
  rows: number;
  /** What else to try if nothing matches. */
  advice?: Children;
  children: (items: T[], noMatch: Children) => Children;
}

function useScan<T>({ path, query, rows }: Props<T>) {
  const [progress, setProgress] = useState<Progress<T>>({
    items: [],
    scanned: 0,
    state: "running",
  });
  const running = progress.state === "running";
  useLayoutEffect(() => {
    if (!running) return;
    const abort = new AbortController();
    const get = getter(abort.signal);
    const wanted = progress.items.length + rows;
    const scannedMax = progress.scanned === 0 ? unaskedMax : Number.POSITIVE_INFINITY;
    let now = progress;
    async function scan(): Promise<void> {
      while (now.state === "running") {
        const limit = wanted - now.items.length;
        const page = await get<ScanPage<T>>(path, { ...query, after: now.next, limit });
        if (abort.signal.aborted) return;
        const items = [...now.items, ...page.items];
        const scanned = now.scanned + page.scanned;
        const state = items.length < wanted && scanned < scannedMax ? "running" : "paused";
        now = { ...page, items, scanned, state: page.next ? state : "complete" };
        setProgress(now);
      }
    }
    scan().catch(
      (error: unknown) => abort.signal.aborted || setProgress({ ...now, state: "paused", error }),
    );
    return () => abort.abort();
  }, [running]);
  const toggle = () =>
    setProgress({ ...progress, error: undefined, state: running ? "paused" : "running" });
  return { ...progress, error: useRecovery(running, progress.error, toggle), toggle };
}

export function Scan<T>(props: Props<T>) {
  const { items, scanned, reached, state, error, toggle } = useScan(props);
  const count = `${figure(BigInt(scanned))} ${props.what}`;
  return (
    <Card title={props.title}>
      {props.children(
        items,
        <p class="nothing">
          No match{state !== "complete" && " yet"}
          {props.advice && <>. {props.advice}</>}
        </p>,
      )}
      {error !== undefined && <Failure error={error} retry={toggle} />}
      <div class="pager">
        <span role="status">
          {state === "complete"
            ? `Searched all ${scanned > 1 ? count : props.what}.`
            : `Searched ${count} so far${reached ? `, back to ${dayText(reached)}` : ""}.`}{" "}
          {state === "running" && <Pending />}
        </span>
        {state !== "complete" && (state === "running" || error === undefined) && (
          <button type="button" onClick={toggle}>
            {state === "running" ? "Stop" : "Search further"}
          </button>
        )}
      </div>
    </Card>
  );
}
