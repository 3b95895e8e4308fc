/** What newcomers type into the shell: it must not do something else than they mean, and says what to write instead. */
import { PassThrough, Readable } from "node:stream";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import type { Terminal } from "../../src/formats/terminal/terminal.ts";
import { helpText } from "../../src/tools/shell/help.ts";
import { History } from "../../src/tools/shell/history.ts";
import { readScript, readTerminal } from "../../src/tools/shell/input.ts";
import { parseStatements } from "../../src/tools/shell/parse.ts";
import { Shell, type ShellMode } from "../../src/tools/shell/shell.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";

let ledger: Ledger;
beforeAll(async () => {
  process.env["XDG_STATE_HOME"] = temporaryFolder();
  ledger = await openLedger(":memory:");
  await ledger.createAccounts([1n, 2n].map((id) => ({ id, ledger: 1, code: 1 })));
});
afterAll(async () => {
  await ledger.close();
  await cleanUp();
});

function shell(mode: ShellMode = {}, interactive = false) {
  const seen = { out: "", error: "" };
  const terminal: Terminal = {
    out: (text) => {
      seen.out += text;
    },
    error: (text) => {
      seen.error += text;
    },
    interactive,
  };
  return { shell: new Shell(ledger, terminal, true, mode), terminal, seen };
}

async function script(text: string, keepGoing = false): Promise<string> {
  const { shell: it, seen } = shell({ script: true, keepGoing });
  await readScript(it, Readable.from([Buffer.from(text)]));
  return seen.error;
}

describe("a minus", () => {
  const pay = "create_transfers debit_account_id=1 credit_account_id=2 ledger=1 code=1";

  test.each(["-5", "-1", "−5", "-0x10", `-${2n ** 128n - 1n}`])(
    "in an amount of %s moves nothing",
    async (amount) => {
      const message =
        "amount must not be negative; to move money back, swap the accounts; amount_max is the largest.";
      expect(await script(`${pay} amount=${amount};`)).toContain(message);
      const { shell: it, seen } = shell();
      await it.execute(`${pay} amount=${amount}`);
      expect(seen).toEqual({ out: "", error: expect.stringContaining(message) });
      const [account] = await ledger.lookupAccounts([1n]);
      expect(account!.debits_posted).toBe(0n);
    },
  );

  test("in a timeout makes no hold for 136 years", async () => {
    const hold = `${pay} amount=5 flags=pending timeout`;
    expect(await script(`${hold}=-60;`)).toContain("timeout must not be negative");
    expect(await script(`${hold}=60;`)).toBe("");
  });

  test("counts down from the largest id, as in the reference system's shell", () => {
    const [statement] = parseStatements("create_transfers id=-1 pending_id=-2 timeout=-0");
    const [fields] = statement!.objects;
    expect(fields!.wide("id")).toBe(2n ** 128n - 2n);
    expect(fields!.wide("pending_id")).toBe(2n ** 128n - 3n);
    expect(fields!.small("timeout")).toBe(2 ** 32 - 1);
  });
});

describe("an id that a refusal has used up", () => {
  const to = (id: string, account: number): string =>
    `${id} debit_account_id=1 credit_account_id=${account} amount=1 ledger=1 code=1`;

  test("is named, since the same line would be refused again", async () => {
    const line = `create_transfers ${to("id=10", 3)};\n`;
    const advice = "The id 10 is used up: give line 2 a new id, then continue from there.\n";
    expect(await script(`\n${line}`)).toMatch(new RegExp(`${advice}$`));
    await ledger.createAccounts([{ id: 3n, ledger: 1, code: 1 }]);
    const again = await script(`\n${line}`);
    expect(again).toContain("id_already_failed");
    expect(again).toContain(advice);
    expect(await script(line.replace("id=10", "id=11"))).toBe("");
  });

  test("is told from others of its statement", async () => {
    const chain = `${to("id=20", 2)} flags=linked, ${to("id=21", 9)}`;
    const error = await script(
      `lookup_accounts id=1; create_transfers ${chain}, ${to("", 9)}, ${to("id=22", 9)};`,
    );
    expect(error).toContain(
      "The ids 21, 22 are used up: give this statement on line 1 new ids, then continue from there; " +
        "those before it on that line are done.\n",
    );
  });

  test("is no matter when the event itself is wrong", async () => {
    const wrong = `create_transfers ${to("id=30", 2).replace("code=1", "code=0")};`;
    expect(await script(wrong)).toContain("To continue, start again from line 1.\n");
    expect(await script(wrong.replace("code=0", "code=1"))).toBe("");
  });

  test("is named at a terminal, too, and with --keep-going", async () => {
    const advice = "The id 40 is used up: to try again, use a new one.\n";
    const { shell: it, seen } = shell();
    await it.line(`create_transfers ${to("id=40", 9)};`);
    expect(seen.error).toBe(advice);
    expect(await script(`create_transfers ${to("id=40", 9)};`, true)).toContain(advice);
  });
});

test.each([
  ["lookup_accounts 1001;", "write id=1001"],
  ["lookup_accounts id=1, 1001;", "write id=1001"],
  ["get_account_transfers 7 limit=5;", "write account_id=7"],
  ["create_accounts 0x10 ledger=1;", "write id=0x10"],
  ["create_transfers amount=1,500;", "'500' is read as a separate word"],
  ["lookup_accounts id=1 500;", "'500' is read as a separate word"],
  ["lookup_accounts id=1\nexit\n", "a semicolon is missing before exit"],
])("%j is answered with %j", (text, message) => {
  expect(() => parseStatements(text)).toThrow(message);
});

describe("help", () => {
  test.each([40, 80, 120])("breaks no word in %i columns", (width) => {
    const lines = helpText(width).split("\n");
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(width);
    const words = (text: string): string[] => text.split(/\s+/);
    expect(words(helpText(width))).toEqual(words(helpText(1000)));
  });

  test("and exit explain a forgotten semicolon at once, and leave the statement as it is", async () => {
    const { shell: it, terminal, seen } = shell({}, true);
    const keys = new PassThrough();
    const done = readTerminal(it, terminal, keys, new PassThrough().resume());
    keys.write("create_accounts id=50 ledger=1 code=1\rhelp\rexit\r;\rexit\r");
    await done;
    expect(seen.out).toContain("lookup_accounts id=1, id=2;");
    expect(seen.error.match(/has no semicolon and was not executed/g)).toHaveLength(2);
    expect(seen.out).toContain('"created"');
    expect(it.failed).toBe(false);
  });

  test("does not get into a statement of the history", () => {
    const history = new History([]);
    for (const line of ["lookup_accounts", "help", "id=1;", "exit"]) history.add(line);
    expect(history.entries).toEqual(["exit", "lookup_accounts id=1;"]);
  });
});
