/** Defines `--encoding` for every command that reads a user's text. formats/decode-text.ts has the rule. */
import { text } from "./options.ts";

export const encodingOption = text({
  help: "Of a file without a byte order mark, such as windows-1252",
  valueName: "NAME",
  defaultText: "UTF-8",
});
