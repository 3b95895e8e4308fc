/** The shell at a server that takes statements and does not answer them. */
import { PassThrough } from "node:stream";
import { setImmediate as turn } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { headerSize } from "../../src/core/limits.ts";
import { readTerminal } from "../../src/tools/shell/input.ts";
import { Shell } from "../../src/tools/shell/shell.ts";
import { connect, endAll, requests, start, until } from "../client/harness.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { recordingTerminal } from "../support/terminal.ts";

// Where the history goes.
process.env["XDG_STATE_HOME"] = temporaryFolder();
afterEach(() => void vi.useRealTimers());
afterEach(endAll);
afterEach(cleanUp);

test.each([
  ["exit;", "exit;\r"],
  ["Ctrl-D", "\u0004"],
])("%s ends it, and it tells the ids that it gave", async (_, keys) => {
  const replica = await start();
  replica.onRequest = () => {};
  const { terminal, printed } = recordingTerminal(true);
  const shell = new Shell(connect([replica]), terminal, false);
  const input = new PassThrough();
  const done = readTerminal(shell, terminal, input, new PassThrough().resume());
  const [first, second, third] = ["", "id=5", ""].map((id) => `${id} debit_account_id=1 amount=1`);
  input.write(`create_transfers ${first}, ${second}, ${third};\r`);
  await until(() => requests(replica).length === 1);

  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  input.write(keys);
  // The key has to arrive before time passes.
  for (let turns = 0; turns < 5; turns += 1) await turn();
  vi.advanceTimersByTime(3000);
  await done;
  expect(shell.ended).toBe(true);
  const { buffer } = requests(replica)[0]!.bytes;
  const sent = [0, 2].map((index) => {
    const view = new DataView(buffer, headerSize + 128 * index);
    return (view.getBigUint64(8, true) << 64n) | view.getBigUint64(0, true);
  });
  expect(printed.error).toContain(`were sent with id=${sent[0]}, id=${sent[1]}, in that order.`);
});
