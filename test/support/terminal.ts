/** A terminal that keeps what is printed on it. */
import type { Terminal } from "../../src/formats/terminal/terminal.ts";

export function recordingTerminal(interactive = false) {
  const printed = { out: "", error: "" };
  const terminal: Terminal = {
    out: (text) => {
      printed.out += text;
    },
    error: (text) => {
      printed.error += text;
    },
    interactive,
  };
  return { terminal, printed };
}
