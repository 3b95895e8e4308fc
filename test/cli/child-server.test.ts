/** Servers that are children of another process stop cleanly when they are asked to, also where no signal can ask them. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { afterAll, expect, test } from "vitest";
import { platformRules } from "../../src/native/system/platform.ts";
import { askToStop, childServerOptions } from "../../src/service/child-server.ts";
import { cleanUp, freshDataFile, mainScript } from "../support/processes/server.ts";

afterAll(cleanUp);

test.each(["linux", "win32"])("as on %s", async (name) => {
  const path = freshDataFile();
  const args = [mainScript, "start", "--addresses=0", "--development", path];
  const child = spawn(process.execPath, args, childServerOptions(platformRules(name, undefined)));
  let text = "";
  child.stderr!.on("data", (chunk: Buffer) => {
    text += chunk.toString();
  });
  const ended = once(child, "close");
  await Promise.race([once(child.stdout!, "data"), ended]);
  expect(child.exitCode, text).toBe(null);
  askToStop(child);
  expect(await ended).toEqual([0, null]);
  expect(text).toMatch(/ info +stopping$/m);
});
