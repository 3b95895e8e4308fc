/** What `help` says: an example of each operation, and how values are written. Lines end between words. */
import { forms } from "./forms.ts";

/** Longer lines are hard to read. Characters. */
const widthMax = 100;

const rules =
  "A statement ends with a semicolon and may span lines; a comma begins the next object.\n";

const notes =
  "Numbers are decimal, or hexadecimal after 0x, and may have _ between digits; amount_max is the " +
  "largest amount. Flags are joined with |. Fields that are left out are 0.\nTimestamps may be " +
  "written as 2026-12-20T21:04:05Z. A comment begins with --, # or // and ends with its line.\nThe " +
  "Tab key completes names, and Ctrl-R searches the history. 'exit' or Ctrl-D ends the shell; " +
  "Ctrl-C discards the current input.\n";

/** @param width - Characters in a line of the terminal. */
export function helpText(width: number): string {
  const examples = Object.values(forms).map(({ example }) => broken(example, width, "  ", "    "));
  const paragraphs = (text: string): string =>
    text.replace(/.+/g, (line) => broken(line, width, "", ""));
  return `${paragraphs(rules)}\n${examples.join("\n")}\n\n${paragraphs(notes)}`;
}

/** @param first - Margin of the first line. @param others - Margin of those that follow. */
function broken(text: string, width: number, first: string, others: string): string {
  const lines: string[] = [];
  let line = first;
  for (const word of text.split(" ")) {
    const longer = line.trim() === "" ? line + word : `${line} ${word}`;
    const fits = longer.length <= Math.min(width, widthMax) || line.trim() === "";
    if (!fits) lines.push(line);
    line = fits ? longer : others + word;
  }
  return [...lines, line].join("\n");
}
