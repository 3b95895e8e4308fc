/**
 * What a process knows of host names. A lookup can take the system 20 s, and Node.js runs only two at a time. So all
 * links of a process share their lookups and the last answers, also across a new client or a reopened data file.
 *
 * Invariants:
 * - A name has at most one lookup under way, and an IP address never has one.
 * - Only an answer with addresses replaces those of a name.
 */
import dns from "node:dns";
import { isIP } from "node:net";

/** @param onDone - Never called from inside the call. It gets the addresses, or none and the system's error code. */
export type Lookup = (
  name: string,
  onDone: (hosts: readonly string[], code: string) => void,
) => void;

/** A process that uses more names forgets the oldest. Links that use that name keep it. */
export const namesMax = 1024;

export class Name {
  readonly isNumeric: boolean;
  /** The IP addresses of the last answer, in the system's order. */
  hosts: readonly string[];
  /** The error code of the last lookup, or "" if it succeeded. */
  failure = "";
  /** Null unless a lookup is under way. */
  private waiting: Set<() => void> | null = null;

  constructor(
    readonly text: string,
    private readonly lookup: Lookup,
  ) {
    this.isNumeric = isIP(text) !== 0;
    this.hosts = this.isNumeric ? [text] : [];
  }

  get isAsking(): boolean {
    return this.waiting !== null;
  }

  /** Looks the name up, or joins the lookup that is under way. For an IP address, it calls back at once. */
  refresh(onDone: () => void): void {
    if (this.isNumeric) onDone();
    else if (this.waiting !== null) this.waiting.add(onDone);
    else this.ask(new Set([onDone]));
  }

  /** Withdraws a callback of `refresh`. */
  leave(onDone: () => void): void {
    this.waiting?.delete(onDone);
  }

  private ask(waiting: Set<() => void>): void {
    this.waiting = waiting;
    this.lookup(this.text, (hosts, code) => {
      this.waiting = null;
      this.failure = hosts.length > 0 ? "" : code || "ENOTFOUND";
      if (hosts.length > 0) this.hosts = [...new Set(hosts)];
      for (const onDone of waiting) onDone();
    });
  }
}

export class Names {
  private readonly known = new Map<string, Name>();

  constructor(private readonly lookup: Lookup) {}

  of(text: string): Name {
    const name = this.known.get(text) ?? new Name(text, this.lookup);
    if (name.isNumeric) return name;
    this.known.set(text, name);
    if (this.known.size > namesMax) this.known.delete(this.known.keys().next().value!);
    return name;
  }

  get isAsking(): boolean {
    for (const name of this.known.values()) if (name.isAsking) return true;
    return false;
  }
}

export const systemLookup: Lookup = (name, onDone) => {
  dns.lookup(name, { all: true }, (error, found) => {
    if (error) onDone([], error.code ?? error.message);
    else
      onDone(
        found.map(({ address }) => address),
        "",
      );
  });
};

export const systemNames = new Names(systemLookup);
