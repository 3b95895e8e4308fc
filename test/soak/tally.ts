/** What a soak has done, and whether that is enough to call it a success. Calls count once they have been checked. */
import { profiles } from "./clients.ts";
import { type Call, lookupOf, readMethods } from "./history.ts";

class Counts extends Map<string, number> {
  add(name: string, count = 1): void {
    this.set(name, this.of(name) + count);
  }

  of(name: string): number {
    return this.get(name) ?? 0;
  }

  get total(): number {
    return [...this.values()].reduce((sum, count) => sum + count, 0);
  }

  table(title: string): string {
    return [
      title,
      ...[...this.keys()].sort().map((name) => `${`${this.of(name)}`.padStart(9)}  ${name}`),
    ].join("\n");
  }
}

export class Tally {
  readonly faults = new Counts();
  /** Answered calls, without the auditor's. */
  readonly methods = new Counts();
  readonly clients = new Counts();
  readonly other = new Counts();

  addCalls(calls: readonly Call[]): void {
    for (const { client, method, outcome, result } of calls) {
      this.other.add("rows compared", result.length);
      if (outcome !== "answered") {
        this.other.add(`calls that failed with the outcome '${outcome}'`);
      } else if (client !== "auditor") {
        this.methods.add(method);
        this.clients.add(client);
      }
    }
  }

  /** What is still missing. The calls must keep up with the faults: a cluster that hardly serves proves nothing. */
  shortfalls(kinds: readonly string[], faultsMin: number, loaders = profiles): string[] {
    const { faults, methods, clients, other } = this;
    const lack = (what: string, count: number, min: number): string[] =>
      count < min ? [`${what}: ${count} of ${min}`] : [];
    const callsMin = Math.max(10, faultsMin);
    return [
      ...lack("faults", faults.total, faultsMin),
      ...kinds.flatMap((kind) => lack(kind, faults.of(kind), 1)),
      ...[...Object.keys(lookupOf), ...readMethods].flatMap((name) =>
        lack(name, methods.of(name), Math.ceil(callsMin / 10)),
      ),
      ...loaders.flatMap(({ name }) =>
        lack(`calls of '${name}'`, clients.of(name), Math.ceil(callsMin / 4)),
      ),
      ...lack("expired holds", other.of("expired holds"), 1),
    ];
  }

  toString(): string {
    return [
      this.faults.table(`${this.faults.total} faults`),
      this.methods.table(`${this.methods.total} answered calls`),
      this.clients.table("by client"),
      this.other.table("also"),
    ].join("\n");
  }
}
