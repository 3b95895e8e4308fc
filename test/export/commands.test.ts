/** `pacioli export` and `pacioli import` as processes, between two servers. */
import { existsSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { run } from "../../src/cli/run.ts";
import { createClient } from "../../src/client/index.ts";
import { pacioli, startFresh } from "../process/server.ts";
import { closeAll, fillBooks, move, newPath, send } from "./books.ts";

afterAll(closeAll);

async function inProcess(...args: string[]): Promise<{ code: number; text: string }> {
  let text = "";
  const print = (more: string): void => {
    text += more;
  };
  const code = await run(args, { out: print, error: print, interactive: true });
  return { code, text };
}

test("the printed timestamp combines two exports of a changing cluster", async () => {
  const [from, to] = (await Promise.all([startFresh(), startFresh()])).map(
    ({ server }) => server.port,
  );
  const client = createClient({ cluster_id: 0n, replica_addresses: [from!] });
  await fillBooks(client);
  const [accounts, transfers] = [newPath("csv"), newPath("parquet")];
  const first = await inProcess("export", `--addresses=${from}`, "--what=accounts", accounts);
  expect(first.text).toContain(`writing   [${"#".repeat(30)}]100%`);
  expect(first.text).toContain("exported 11 rows of accounts");
  const until = /--until=\S+/.exec(first.text)![0];
  await send(client, [move(200n, 1n, 5n, 1n)]);
  client.destroy();
  const second = pacioli(["export", `--addresses=${from}`, until, "--json", transfers]);
  expect(JSON.parse(second.stdout)).toMatchObject({
    rows: 23,
    format: "parquet",
    until: until.slice(8),
  });

  const importing = ["import", `--addresses=${to}`, accounts, transfers];
  expect((await inProcess(...importing, "--dry-run")).text).toContain("nothing was imported");
  expect(pacioli(importing)).toEqual({
    status: 0,
    stdout: "imported 11 accounts and 23 transfers; all balances match\n",
    stderr: expect.stringContaining("1 of the open ones had a timeout (115)"),
  });
  expect(await inProcess(...importing)).toEqual({
    code: 1,
    text: expect.stringContaining("is not empty"),
  });
  expect((await inProcess(...importing, "--resume")).text).toContain("(34 were there already)");

  const path = newPath("csv");
  for (const [args, message] of [
    [[accounts], "exists and is not overwritten"],
    [["--until=2200-01-01T00:00Z", path], "is in the future"],
    [["--until=1700000000", path], "must be a time with a zone"],
    [["--since=2021-01-01T00:00Z", "--until=2020-01-01T00:00Z", path], "--since is later"],
    [[`${path}.txt`], "does not tell the format"],
    [[`${path}/in.csv`], "cannot be created (ENOENT)"],
  ] as const) {
    const result = await inProcess("export", `--addresses=${from}`, ...args);
    expect(result).toEqual({ code: 1, text: expect.stringContaining(message) });
  }
  expect(existsSync(path)).toBe(false);
});
