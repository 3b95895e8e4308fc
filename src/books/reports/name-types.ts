/**
 * The types of many accounts, for a report that adds up entries. `Rules.of` would take a third of that report's time.
 *
 * Two names have the same rule if they differ only in parts that no rule spells out, as `loans:1:fees` and
 * `loans:2:fees` do. An automaton, built as names arrive, leads such names to one state. The rules are asked once for
 * each state.
 */
import { colon } from "../../protocol/books/entry.ts";
import type { AccountType } from "../../protocol/books/format.ts";
import type { Rules } from "../../protocol/books/rules.ts";

/** From one state to the next. Each takes about a kilobyte at most. A name that needs more goes to the rules. */
const linksMax = 2 ** 12;

class State {
  type: AccountType | undefined;
  /** By the code of the next character. */
  readonly next: (State | undefined)[] = [];
  /** After a character with which no rule goes on. */
  other: State | undefined;

  /** @param part - What was read of the current part. Undefined once no part of a rule begins like it. */
  constructor(readonly part: string | undefined) {}
}

export class NameTypes {
  /** How the parts of the rules begin. */
  private readonly beginnings = new Set<string>();
  private readonly first = new State("");
  private links = 0;

  constructor(readonly rules: Rules) {
    for (const part of Object.keys(rules.inForce).flatMap((pattern) => pattern.split(":")))
      for (let end = 1; end <= part.length; end += 1) this.beginnings.add(part.slice(0, end));
  }

  /** @param name - It has a rule. */
  of(name: string): AccountType {
    let state = this.first;
    for (let at = 0; at < name.length; at += 1) {
      const code = name.charCodeAt(at);
      const next = state.next[code] ?? this.link(state, code);
      if (next === undefined) return this.rules.of(name)!.type;
      state = next;
    }
    state.type ??= this.rules.of(name)!.type;
    return state.type;
  }

  private link(state: State, code: number): State | undefined {
    if (this.links === linksMax) return undefined;
    this.links += 1;
    state.next[code] = this.after(state, code);
    return state.next[code];
  }

  private after(state: State, code: number): State {
    if (code === colon) return new State("");
    if (state.part === undefined) return state;
    const part = state.part + String.fromCharCode(code);
    if (this.beginnings.has(part)) return new State(part);
    state.other ??= new State(undefined);
    return state.other;
  }
}
