/**
 * Ctrl-R: searches the history for the typed text, newest entry first, as other shells do. `node:readline` has no such
 * search. This one sits between the keyboard and the line editor, and shows the match as the editor's line.
 *
 * Another Ctrl-R moves to an older entry, Enter executes the match, and Ctrl-C or Ctrl-G cancels. Any other control
 * key, such as an arrow, accepts the match for editing.
 */

/** The line editor, as far as a search needs it. */
export interface Editor {
  readonly line: string;
  /** Shows a line after a prompt; null means the usual prompt. */
  show(prompt: string | null, line: string): void;
  /** Passes on keys that the search does not handle. */
  type(keys: string): void;
}

const ctrlC = "\u0003";
const ctrlG = "\u0007";
const ctrlR = "\u0012";
const erase = new Set(["\u0008", "\u007f"]);

export class Search {
  private wanted: string | null = null;
  private found = -1;
  /** The line's content before the search. */
  private before = "";

  constructor(
    private readonly editor: Editor,
    private readonly entries: () => readonly string[],
  ) {}

  get active(): boolean {
    return this.wanted !== null;
  }

  keys(text: string): void {
    let rest = text;
    while (rest !== "") {
      if (this.wanted === null) {
        const at = rest.indexOf(ctrlR);
        if (at !== 0) this.editor.type(at < 0 ? rest : rest.slice(0, at));
        if (at < 0) return;
        rest = rest.slice(at + 1);
        this.before = this.editor.line;
        this.wanted = "";
        this.look(0);
      } else {
        const key = String.fromCodePoint(rest.codePointAt(0)!);
        rest = this.key(key) ? rest.slice(key.length) : rest;
      }
    }
  }

  /** Returns false for a key that ends the search and must be passed to the editor. */
  private key(key: string): boolean {
    if (key === ctrlR) {
      this.look(this.found + 1);
    } else if (erase.has(key)) {
      this.wanted = [...this.wanted!].slice(0, -1).join("");
      this.look(0);
    } else if (key >= " ") {
      this.wanted += key;
      this.look(Math.max(0, this.found));
    } else if (key === ctrlC || key === ctrlG) {
      this.end(this.before);
    } else {
      // Enter must not execute what was there before when nothing was found.
      const isEnter = key === "\r" || key === "\n";
      const nothing = this.found < 0;
      this.end(nothing ? this.before : this.entries()[this.found]!);
      return nothing && isEnter;
    }
    return true;
  }

  private look(from: number): void {
    const wanted = this.wanted!.toLowerCase();
    const entries = this.entries();
    const at =
      wanted === ""
        ? -1
        : entries.findIndex(
            (entry, index) => index >= from && entry.toLowerCase().includes(wanted),
          );
    // If there is no older match, keep the last one.
    if (at >= 0 || !entries[this.found]?.toLowerCase().includes(wanted) || wanted === "") {
      this.found = at;
    }
    const line = this.found < 0 ? "" : entries[this.found]!;
    const nothing = wanted !== "" && this.found < 0 ? " (not found)" : "";
    this.editor.show(`search '${this.wanted}'${nothing}: `, line);
  }

  private end(line: string): void {
    this.wanted = null;
    this.found = -1;
    this.editor.show(null, line);
  }
}
