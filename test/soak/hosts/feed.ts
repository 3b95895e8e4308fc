/** What `pacioli feed --to=stdout` has delivered, over all its starts. After a kill, it may repeat events. */
import type { ReferenceLedger } from "../../reference/ledger.ts";
import { Anomaly } from "../checker.ts";
import type { Listeners } from "../program.ts";

export class Feed {
  /** In the order of their first delivery. An event that is repeated with other content counts twice. */
  readonly lines = new Set<string>();
  /** The time of the last event. Milliseconds since 1970. */
  latestMs = 0;

  /** For one process, whose last line may be incomplete. */
  listen(): Listeners {
    let rest = "";
    const onStdout = (text: string): void => {
      const lines = (rest + text).split("\n");
      rest = lines.pop()!;
      for (const line of lines) this.lines.add(line);
      if (lines.length > 0) this.latestMs = Date.parse(JSON.parse(lines.at(-1)!).timestamp);
    };
    return { onStdout };
  }

  /** It must begin with all events of a feed that met no fault, and with the model's records. Holds go on expiring. */
  check(undisturbed: Feed, model: Pick<ReferenceLedger, "accounts" | "transfers">): void {
    const lines = [...this.lines];
    expectStart("event", lines, [...undisturbed.lines]);
    const events = lines.map((line) => JSON.parse(line));
    for (const type of ["account", "transfer"] as const) {
      const ids = events.filter((event) => event.type === type).map(({ data }) => data.id);
      expectStart(type, ids, [...model[`${type}s`].keys()].map(String));
    }
  }
}

function expectStart(what: string, actual: readonly string[], expected: readonly string[]): void {
  const at = expected.findIndex((each, index) => each !== actual[index]);
  if (at >= 0)
    throw new Anomaly(`wrong feed: ${what} ${at} is ${actual[at]} instead of ${expected[at]}`);
}
