/** The health of the replicas, as of the last check. */
import { isOutage, Problem } from "../api.ts";
import { momentText } from "../days.ts";
import { Badge, Card, Heading, Loaded } from "../parts/basics.tsx";
import { Table } from "../parts/table.tsx";
import { checkMs, checkNow, useCheck } from "../watch.ts";

export function Health() {
  const { value, error } = useCheck() ?? {};
  if (error instanceof Problem && error.status === 0)
    return <Badge tone="bad" text="does not answer" />;
  if (isOutage(error)) return <Badge tone="bad" text="unavailable" />;
  if (value === undefined) return error ? <Badge tone="plain" text="unknown" /> : null;
  if (!value.healthy) return <Badge tone="bad" text="down" />;
  const whole = value.replicas.every(({ health }) => health === "ready");
  return <Badge tone={whole ? "good" : "warn"} text={whole ? "healthy" : "degraded"} />;
}

export function Replicas() {
  const check = useCheck();
  return (
    <Card title="Replicas" aside={<Health />}>
      <Loaded load={{ ...check, retry: checkNow }}>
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
      {check && <p class="note">Last checked at {momentText(check.at)}.</p>}
    </Card>
  );
}

export const Cluster = () => (
  <>
    <Heading title="Cluster" about={`Checked every ${checkMs / 1000} seconds`} />
    <Replicas />
  </>
);
