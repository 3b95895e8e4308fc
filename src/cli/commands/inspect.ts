/** `pacioli inspect`: shows the content of the data file of a stopped replica. */
import { existsSync } from "node:fs";
import { nearest } from "../../formats/terminal/nearest.ts";
import { formatJson } from "../../formats/terminal/output.ts";
import { type InspectTopic, inspectTopics } from "../../tools/inspect/topics.ts";
import { defineCommand } from "../command.ts";
import { CommandError } from "../command-error.ts";
import { flag } from "../options.ts";
import { userPath } from "../paths.ts";
import { Progress } from "../progress.ts";

export const inspectCommand = defineCommand({
  name: "inspect",
  summary: "Examine and verify a data file",
  description:
    "Reads the data file of a stopped replica and changes nothing. Without a topic it prints a " +
    "summary.\n" +
    "  superblock  the four copies, the format options, the checkpoint\n" +
    "  wal         every slot of the journal: what it holds and what is wrong with it\n" +
    "  replies     the stored reply of every session\n" +
    "  grid        blocks in use, by table\n" +
    "  tables      space used by each table and index\n" +
    "  integrity   verifies all live data; exit code 1 when something is damaged",
  options: {
    json: flag("JSON instead of tables"),
    quick: flag("integrity: do not check the indexes of ids and the balances"),
  },
  positionals: ["[TOPIC]", "FILE"],
  examples: ["pacioli inspect ledger.pacioli", "pacioli inspect integrity --json ledger.pacioli"],
  async run(values, positionals, terminal) {
    const [topic, file] = topicAndFile(positionals);
    if (values.quick && topic !== "integrity") {
      throw new CommandError("--quick applies only to 'pacioli inspect integrity'; leave it out.");
    }
    const { inspectFile } = await import("../../tools/inspect/inspect.ts");
    const progress = new Progress(terminal);
    const path = userPath(file);
    const { json, text, damaged } = await inspectFile(topic, path, progress.step, values.quick);
    progress.clear();
    terminal.out(values.json ? formatJson(json) : text);
    return damaged ? 1 : 0;
  },
});

function topicAndFile(positionals: readonly string[]): [InspectTopic, string] {
  const [word, file] = positionals as [string, string | undefined];
  const topic = topicNamed(word);
  if (file === undefined) {
    if (topic === undefined || existsSync(userPath(word))) return ["summary", word];
    throw new CommandError(
      `inspect ${word} needs FILE; for example 'pacioli inspect ${word} ledger.pacioli'.`,
    );
  }
  if (topic !== undefined) return [topic, file];
  if (topicNamed(file) !== undefined) {
    throw new CommandError(`the topic comes before the file: 'pacioli inspect ${file} ${word}'.`);
  }
  const guess = nearest(word, inspectTopics);
  throw new CommandError(
    guess === undefined
      ? `inspect has no topic '${word}'; the topics are ${inspectTopics.join(", ")}.`
      : `inspect has no topic '${word}'; did you mean '${guess}'?`,
  );
}

function topicNamed(word: string): InspectTopic | undefined {
  return inspectTopics.find((name) => name === word);
}
