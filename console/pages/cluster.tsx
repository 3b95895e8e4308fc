/** The health of the replicas. One poll serves the navigation and the pages. */
import { createContext } from "preact";
import { useContext, useEffect, useRef } from "preact/hooks";
import { type Load, useLoad } from "../load.ts";
import { Badge, Card, Heading, Loaded } from "../parts/basics.tsx";
import { Table } from "../parts/table.tsx";

interface Status {
  healthy: boolean;
  replicas: {
    address: string;
    role: string | null;
    view: number | null;
    lag: number | null;
    version: string | null;
    health: string;
    reason: string;
  }[];
}

const pollMs = 10_000;

export const StatusContext = createContext<Load<Status>>({ retry() {} });

/** Keeps the last answer until the next has come. */
export function useStatus(): Load<Status> {
  const load = useLoad((get) => get<Status>("v1/status"));
  const last = useRef(load);
  const done = "value" in load || "error" in load;
  if (done) last.current = load;
  useEffect(() => {
    const timer = setInterval(() => done && !document.hidden && load.retry(), pollMs);
    return () => clearInterval(timer);
  }, [done, load.value, load.error]);
  return last.current;
}

export function Health() {
  const { value, error } = useContext(StatusContext);
  if (value === undefined) return error ? <Badge tone="plain" text="unknown" /> : null;
  if (!value.healthy) return <Badge tone="bad" text="down" />;
  const whole = value.replicas.every(({ health }) => health === "ready");
  return <Badge tone={whole ? "good" : "warn"} text={whole ? "healthy" : "degraded"} />;
}

export function Replicas() {
  return (
    <Card title="Replicas" aside={<Health />}>
      <Loaded load={useContext(StatusContext)}>
        {({ replicas }) => (
          <Table
            rows={replicas}
            columns={[
              ["Address", ({ address }) => <code>{address}</code>],
              ["Role", ({ role }) => role ?? "–"],
              [
                "Health",
                ({ health, reason }) => (
                  <>
                    <Badge tone={health === "ready" ? "good" : "bad"} text={health} /> {reason}
                  </>
                ),
              ],
              ["Version", ({ version }) => version ?? "–", "wide"],
              ["View", ({ view }) => view ?? "–", "number wide"],
              ["Ops behind", ({ lag }) => lag ?? "–", "number wide"],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

export const Cluster = () => (
  <>
    <Heading title="Cluster" about={`Checked every ${pollMs / 1000} seconds`} />
    <Replicas />
  </>
);
