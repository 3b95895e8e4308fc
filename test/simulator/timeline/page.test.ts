/** The page as a file: nothing of the run becomes markup or script, and it is small and whole. */
import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { inflateRawSync } from "node:zlib";
import { beforeAll, expect, test } from "vitest";
import { projectRoot } from "../../../src/service/project-root.ts";
import { readData, type TimelineData } from "./data.ts";
import { timelinePage } from "./page.ts";
import { rowsMax, TimelineRecorder } from "./recorder.ts";

const hostile = `</script><script>alert("1")</script><!--<script> ' & {{data}} $& \u2028`;

/** Messages of the page: so small a part of the most that there can be. */
const part = 20;

/** Pseudo-random where a run repeats itself. */
function large(): TimelineData {
  const recorder = new TimelineRecorder({ replicas: 6, standbys: 2, clients: 10 });
  recorder.onEvent(0, { timeUs: 1, who: hostile, event: hostile, detail: hostile });
  let state = 1;
  const below = (most: number): number => {
    state = (state * 48271) % 0x7fff_ffff;
    return state % most;
  };
  for (let count = 0; count < rowsMax.messages / part; count += 1) {
    recorder.onMessage({
      at: count * 1000 + below(1000),
      took: below(5000),
      from: below(18),
      to: below(18),
      command: below(25),
      view: count >>> 14,
      number: count >>> 10,
      size: 256,
      fate: 0,
    });
  }
  const endUs = 1000 * rowsMax.messages;
  const end = { seed: "7", failure: hostile, command: `run ${hostile}`, endUs };
  return { ...recorder.finish(end), messagesLeftOut: 12_345 };
}

const data = large();
let page = "";

beforeAll(async () => {
  page = await timelinePage(data);
});

function between(start: string, end: string): string {
  const from = page.indexOf(start) + start.length;
  return page.slice(from, page.indexOf(end, from));
}

test("texts of the run are nothing but text", () => {
  // Of the page itself: a test that fails is not to print megabytes.
  expect(page.includes(hostile)).toBe(false);
  expect(page.match(/<script/g)).toHaveLength(2);
  expect(page.match(/<\/script/g)).toHaveLength(2);
  expect(page.includes("<!--")).toBe(false);
  const reason = between('<p id="reason">', "</p>");
  const read = reason.replace(/&#(\d+);/g, (_, code) => String.fromCharCode(Number(code)));
  expect(read).toBe(hostile);
});

test("the browser runs this script alone, and asks nobody for anything", () => {
  const policy = between('Content-Security-Policy" content="', '">');
  const hash = (text: string): string =>
    `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
  const script = hash(between('<script type="module">', "</script>"));
  const style = hash(between("<style>", "</style>"));
  expect(policy).toBe(`default-src 'none'; script-src ${script}; style-src ${style}`);
  expect(/\b(?:src|href)=|@import|url\(/.exec(page)).toBe(null);
});

test("the data in it is that of the run", () => {
  const packed = Buffer.from(between('id="data">', "<"), "base64");
  expect(readData(inflateRawSync(packed).toString())).toEqual(data);
});

test("what was left out is said, and the largest page has a few megabytes", () => {
  expect(between('<p class="facts">', "</p>")).toContain(
    "12,345 messages before 0.0 s are left out",
  );
  expect(between('id="data">', "<").length * part).toBeLessThan(6_000_000);
});

test("its script has the types of a browser", () => {
  const compiler = join(projectRoot, "node_modules", "typescript", "bin", "tsc");
  const project = join(projectRoot, "test", "simulator", "timeline", "page");
  const args = [compiler, "--noEmit", "-p", project];
  const { status, stdout } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(stdout).toBe("");
  expect(status).toBe(0);
});
