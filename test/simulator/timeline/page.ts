/**
 * Writes the timeline page: one HTML file with its script, styles and data inside, which makes no network requests. A
 * content security policy holds the browser to that: it runs this script alone, whatever texts of the run may say.
 *
 * In a lane, the line is the log's head, the area shows executed ops, and diamonds are checkpoints. Hatched requests
 * got no reply. The page keeps the last 300,000 messages.
 */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { deflateRawSync } from "node:zlib";
import { projectRoot } from "../../../src/service/project-root.ts";
import { EventKind, type TimelineData, writeData } from "./data.ts";

/** The simulator is in clones of the project alone: its sources are there. */
const folder = join(projectRoot, "test", "simulator", "timeline", "page");

export async function timelinePage(data: TimelineData): Promise<string> {
  const script = await bundle();
  const styles = ["colours.css", "page.css"]
    .map((name) => readFileSync(join(folder, name), "utf8"))
    .join("");
  const body = readFileSync(join(folder, "body.html"), "utf8");
  const packed = deflateRawSync(writeData(data)).toString("base64");
  const title = `Seed ${data.seed} ${data.failure === null ? "passed" : "failed"}`;
  const texts: Readonly<Record<string, string>> = {
    title,
    reason: data.failure ?? "Every request was answered, and the replicas agree.",
    facts: factsOf(data),
    command: data.command,
    outcome: data.failure === null ? "passed" : "failed",
    data: packed,
  };
  const policy = `default-src 'none'; script-src ${hashOf(script)}; style-src ${hashOf(styles)}`;
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<meta http-equiv="Content-Security-Policy" content="${policy}">
<title>${escapeHtml(title)} · Pacioli simulator</title>
<style>${styles}</style>
</head>
${body.replace(/\{\{(\w+)\}\}/g, (_, name: string) => escapeHtml(texts[name]!))}
<script type="module">${script}</script>
</html>
`;
}

/** Text and attributes of HTML. */
export function escapeHtml(text: string): string {
  return text.replace(/[&<>"']/g, (letter) => `&#${letter.charCodeAt(0)};`);
}

function hashOf(text: string): string {
  return `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
}

function factsOf(data: TimelineData): string {
  const count = (number: number, one: string, many: string): string =>
    `${number.toLocaleString("en")} ${number === 1 ? one : many}`;
  // Columns are too long for the arguments of a call.
  const ops = data.states.flatMap(({ commit }) => commit).reduce((a, b) => Math.max(a, b), 0);
  const faults = data.events.kind.filter((kind) => kind === EventKind.fault).length;
  const facts = [
    count(data.replicas, "replica", "replicas"),
    count(data.standbys, "standby", "standbys"),
    count(data.clients, "client", "clients"),
    `${(data.endUs / 1e6).toFixed(1)} simulated seconds`,
    count(ops, "op", "ops"),
    count(faults, "fault", "faults"),
  ].filter((fact) => !fact.startsWith("0 standbys"));
  if (data.messagesLeftOut > 0) {
    const since = (data.messages.at.reduce((a, b) => Math.min(a, b)) / 1e6).toFixed(1);
    const left = data.messagesLeftOut.toLocaleString("en");
    facts.push(`${left} messages before ${since} s are left out`);
  }
  if (data.eventsLeftOut > 0) {
    facts.push(`${data.eventsLeftOut.toLocaleString("en")} older lines of the log are left out`);
  }
  return facts.join(" · ");
}

/** The script of the page as one module. */
async function bundle(): Promise<string> {
  const { rolldown } = await import("rolldown");
  const build = await rolldown({
    input: join(folder, "main.ts"),
    platform: "browser",
    checks: { pluginTimings: false },
  });
  const { output } = await build.generate({ format: "esm", minify: true });
  await build.close();
  // In a string these would end the script's element, or hide its end.
  return output[0].code.replaceAll("</", "<\\/").replaceAll("<!--", "<\\!--");
}
