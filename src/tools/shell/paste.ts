/**
 * Bracketed paste. On request, terminals enclose pasted text in marks that distinguish it from keystrokes. A pasted tab
 * is then a spreadsheet's separator and does not trigger completion, and the shell can skip the rest of a paste when
 * one of its statements fails.
 */

export const askForMarks = "\u001b[?2004h";
export const endMarks = "\u001b[?2004l";

const begin = "\u001b[200~";
const end = "\u001b[201~";

export class Paste {
  /** More of a pasted text is to come. */
  active = false;
  /** A possible start of the end mark. If a split mark were missed, the rest of the session would count as pasted. */
  private held = "";

  /** @param take - Is called with the text between two marks; `active` says whether it was pasted. */
  read(text: string, take: (part: string) => void): void {
    let rest = this.held + text;
    this.held = "";
    for (;;) {
      const mark = this.active ? end : begin;
      const at = rest.indexOf(mark);
      if (at < 0 && this.active) {
        this.held = beginningOf(end, rest);
        rest = rest.slice(0, rest.length - this.held.length);
      }
      const part = at < 0 ? rest : rest.slice(0, at);
      if (part !== "") take(this.active ? part.replaceAll("\t", " ") : part);
      if (at < 0) return;
      this.active = !this.active;
      rest = rest.slice(at + mark.length);
    }
  }
}

/** The longest beginning of `mark` with which `text` ends. */
function beginningOf(mark: string, text: string): string {
  for (let length = mark.length - 1; length > 0; length -= 1) {
    if (text.endsWith(mark.slice(0, length))) return mark.slice(0, length);
  }
  return "";
}
