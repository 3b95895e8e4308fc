/**
 * Lets two builds take turns, because a machine's speed drifts within seconds. Each round of a build is a process of its
 * own, so that they share neither a heap nor compiled code. It takes its options as JSON.
 *
 * Invariant: a round makes calls only during its turn. It ends a turn with the message "waiting", and any message begins
 * the next. Its last message has its figures.
 */
import { ok } from "node:assert";
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { projectRoot } from "../../src/service/project-root.ts";
import { unpackInto } from "../../test/releases/modules.ts";
import { temporaryFolder } from "../peers/processes.ts";

/** For a round. */
export async function nextTurn(): Promise<void> {
  process.send!("waiting");
  await once(process, "message");
}

/**
 * Returns the figures of this build, and then those of the other.
 * @param options - For `script`, which also gets its build as `folder`.
 * @param against - A built checkout, an installed package, or a package's archive.
 */
export async function runRounds<Figures>(
  script: string,
  options: object,
  rounds: number,
  against: string | undefined,
): Promise<Figures[][]> {
  const folders = against ? [projectRoot, unpacked(resolve(against))] : [projectRoot];
  const figures = folders.map((): Figures[] => []);
  // scripts/bench.mjs names this build's addon, which another build must not load.
  const { PACIOLI_ADDON_PATH: _addon, ...env } = process.env;
  for (let round = 1; round <= rounds; round += 1) {
    const children = folders.map((folder) =>
      fork(script, [JSON.stringify({ ...options, folder })], { env }).on("exit", (code) =>
        ok(code === 0, `the round of ${folder} failed; see above`),
      ),
    );
    for (const [index, some] of (await takeTurns<Figures>(children, round % 2 === 0)).entries())
      figures[index]!.push(...some);
    console.error(`round ${round} ended after ${Math.round(process.uptime())} s`);
  }
  return figures;
}

/** Within the project, an archive finds its dependencies. */
function unpacked(path: string): string {
  return path.endsWith(".tgz")
    ? unpackInto(temporaryFolder(join(projectRoot, "build")), path)
    : path;
}

/** They have equally many turns. */
async function takeTurns<Figures>(
  children: readonly ChildProcess[],
  reversed: boolean,
): Promise<Figures[][]> {
  const said = async (child: ChildProcess): Promise<Figures[] | "waiting"> =>
    (await once(child, "message"))[0];
  const last = await Promise.all(children.map(said));
  const order = [...children.keys()];
  if (reversed) order.reverse();
  while (last.includes("waiting")) {
    for (const index of order) {
      children[index]!.send("go");
      last[index] = await said(children[index]!);
    }
  }
  for (const child of children) child.disconnect();
  await Promise.all(children.map((child) => once(child, "exit")));
  return last as Figures[][];
}
