/** The shell at a terminal: what people read, and the keys that bring back what they typed. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import type { Terminal } from "../../src/formats/terminal/terminal.ts";
import { visible } from "../../src/formats/terminal/visible.ts";
import { History, readHistory, writeHistory } from "../../src/tools/shell/history.ts";
import { readTerminal } from "../../src/tools/shell/input.ts";
import { parseStatements } from "../../src/tools/shell/parse.ts";
import { Paste } from "../../src/tools/shell/paste.ts";
import { rowsForPeople } from "../../src/tools/shell/print.ts";
import { type Editor, Search } from "../../src/tools/shell/search.ts";
import { Shell } from "../../src/tools/shell/shell.ts";
import { cleanUp, temporaryFolder } from "../support/processes/server.ts";
import { recordingTerminal } from "../support/terminal.ts";

let ledger: Ledger;
beforeAll(async () => {
  ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
});
beforeEach(() => {
  process.env["XDG_STATE_HOME"] = temporaryFolder();
});
afterAll(async () => {
  await ledger.close();
  await cleanUp();
});

const enter = "\r";
const ctrlC = "\u0003";
const ctrlR = "\u0012";
const up = "\u001b[A";
const left = "\u001b[D";

/** A shell that gets these keys, and what it answered. */
async function type(...keys: string[]): Promise<{ out: string; error: string; shell: Shell }> {
  const { terminal, printed } = recordingTerminal(true);
  const shell = new Shell(ledger, terminal, true);
  const input = new PassThrough();
  const done = readTerminal(shell, terminal, input, new PassThrough().resume());
  for (const key of keys) input.write(key);
  input.write(`exit${enter}`);
  await done;
  return { ...printed, shell };
}

describe("the history", () => {
  test("brings back every digit, whatever was copied with them", () => {
    const history = new History([]);
    // Windows encloses copied numbers in marks for the direction of writing.
    for (const line of ["create_transfers amount=\u202a1500\u202c -- rent", "id=7;"]) {
      history.add(line);
    }
    const [entry] = history.entries;
    const [statement] = parseStatements(entry!);
    expect(statement!.objects[0]!.wide("amount")).toBe(1500n);
  });

  test("has a statement of several lines as one", () => {
    const history = new History(["help"]);
    for (const line of [
      "create_accounts id=1 ledger=1 code=1, -- the first; of two",
      "",
      "  id=2 ledger=1 code=1;",
      "-- nothing",
      "lookup_accounts id=1; lookup_accounts",
      "id=2;",
      "exit",
      "lookup_accounts",
    ]) {
      history.add(line);
    }
    const whole = [
      "exit",
      "lookup_accounts id=1; lookup_accounts id=2;",
      "create_accounts id=1 ledger=1 code=1, id=2 ledger=1 code=1;",
      "help",
    ];
    expect(history.entries).toEqual(["lookup_accounts", ...whole]);
    history.drop();
    history.add("help");
    expect(history.entries).toEqual(["help", "lookup_accounts", ...whole.slice(0, -1)]);
  });

  test("brings a statement of several lines back with one key, also in the next shell", async () => {
    await type(`create_accounts id=10${enter}ledger=1${enter}code=1;${enter}`);
    const entry = "create_accounts id=10 ledger=1 code=1;";
    const file = join(process.env["XDG_STATE_HOME"]!, "pacioli", "repl-history");
    expect(readFileSync(file, "utf8")).toBe(`exit\n${entry}\n`);
    const { out } = await type(
      `${up}${up}${enter}`,
      `lookup_accounts${enter}id=10;${enter}`,
      up,
      enter,
    );
    const rows = out.split("\n").filter((line) => line.startsWith("{"));
    expect(rows.map((row) => (JSON.parse(row) as { status?: string }).status)).toEqual([
      "exists",
      undefined,
      undefined,
    ]);
  });

  test("is missing where there is no folder for it", () => {
    const file = join(temporaryFolder(), "file");
    writeFileSync(file, "");
    process.env["XDG_STATE_HOME"] = file;
    const history = readHistory();
    history.add("help");
    writeHistory(history);
    expect(readHistory().entries).toEqual([]);
  });
});

describe("Ctrl-R", () => {
  const entries = ["lookup_accounts id=2;", "help", "lookup_accounts id=1;", "query_accounts;"];

  /** The line and the prompt after the keys, and what went on to the line editor. */
  function search(...keys: string[]): { line: string; prompt: string | null; typed: string } {
    const state = { line: "begun", prompt: null as string | null, typed: "" };
    const editor: Editor = {
      get line() {
        return state.line;
      },
      show(prompt, line) {
        Object.assign(state, { prompt, line });
      },
      type(text) {
        state.typed += text;
      },
    };
    const it = new Search(editor, () => entries);
    for (const text of keys) it.keys(text);
    return state;
  }

  test("finds the newest entry, and then older ones", () => {
    expect(search(ctrlR, "Look")).toMatchObject({ line: entries[0], prompt: "search 'Look': " });
    expect(search(ctrlR, "look", ctrlR)).toMatchObject({ line: entries[2] });
    expect(search(ctrlR, "look", ctrlR, ctrlR)).toMatchObject({ line: entries[2] });
    expect(search(`${ctrlR}look${ctrlR} \u007fx`)).toMatchObject({
      line: "",
      prompt: "search 'lookx' (not found): ",
    });
    expect(search(ctrlR, "id=1")).toMatchObject({ line: entries[2] });
  });

  test("hands what it found to the line editor, or nothing", () => {
    expect(search(`${ctrlR}id=1${enter}`)).toEqual({
      line: entries[2],
      prompt: null,
      typed: enter,
    });
    expect(search(ctrlR, "id=1", left)).toEqual({ line: entries[2], prompt: null, typed: left });
    expect(search(ctrlR, "id=1", ctrlC)).toEqual({ line: "begun", prompt: null, typed: "" });
    expect(search(ctrlR, "nonsense", enter)).toEqual({ line: "begun", prompt: null, typed: "" });
    expect(search("no search")).toMatchObject({ typed: "no search" });
  });

  test("executes what was found", async () => {
    const made = `create_accounts id=20 ledger=1 code=1;${enter}`;
    const { out } = await type(made, `lookup_accounts id=21;${enter}`, `${ctrlR}id=20${enter}`);
    expect(out).toMatch(/"created".*\n.*"exists"/);
  });
});

test("the end of the keys ends the shell", async () => {
  const terminal: Terminal = { out: () => {}, error: () => {}, interactive: true };
  const input = new PassThrough();
  const shell = new Shell(ledger, terminal, true);
  const done = readTerminal(shell, terminal, input, new PassThrough().resume());
  input.end(`create_accounts id=40 ledger=1 code=1;${enter}`);
  await done;
  expect((await ledger.lookupAccounts([40n])).length).toBe(1);
});

test("lines that came in before a refusal are not executed", async () => {
  const { out, error, shell } = await type(
    `create_accounts id=30 ledger=0 code=1;${enter}create_accounts id=31 ledger=1 code=1;${enter}`,
  );
  expect(out).toContain("ledger_must_not_be_zero");
  expect(out).not.toContain("created");
  expect(error).toBe("Skipped the line entered after the failed statement.\n");
  expect(shell.ended).toBe(true);
});

test("a statement that began on the line of a refusal is not executed", async () => {
  const { out } = await type(
    `create_accounts id=60 ledger=0 code=1; create_accounts${enter}id=61 ledger=1 code=1;${enter}`,
  );
  expect(out).toContain("ledger_must_not_be_zero");
  expect((await ledger.lookupAccounts([61n])).length).toBe(0);
  // What is typed after the answer is a statement of its own.
  expect((await type(`create_accounts id=62 ledger=1 code=1;${enter}`)).out).toContain("created");
});

test("the end of a pasted text is found wherever the terminal parts it", () => {
  const keys = "a\u001b[200~b\tc\u001b[A\u001b[201~d\te";
  for (let at = 7; at < keys.length; at += 1) {
    const paste = new Paste();
    let text = "";
    for (const part of [keys.slice(0, at), keys.slice(at)]) {
      paste.read(part, (some) => {
        text += some;
      });
    }
    expect([text, paste.active]).toEqual(["ab c\u001b[Ad\te", false]);
  }
});

test("a pasted text is not executed after a refusal, however late its rest comes in", async () => {
  let answered = (): void => {};
  const refusal = new Promise<void>((resolve) => {
    answered = resolve;
  });
  const terminal: Terminal = {
    out: (text) => void (text.includes("zero") && answered()),
    error: () => {},
    interactive: true,
  };
  const input = new PassThrough();
  const done = readTerminal(
    new Shell(ledger, terminal, true),
    terminal,
    input,
    new PassThrough().resume(),
  );
  input.write(
    `\u001b[200~create_accounts id=50 ledger=1\tcode=1;${enter}create_accounts id=51 ledger=0 code=1;${enter}`,
  );
  await refusal;
  await new Promise((resolve) => setImmediate(resolve));
  input.write(`create_accounts id=52 ledger=1 code=1;${enter}\u001b[201~`);
  input.write(`create_accounts id=53 ledger=1 code=1;${enter}exit${enter}`);
  await done;
  const found = await ledger.lookupAccounts([50n, 51n, 52n, 53n]);
  expect(found.map(({ id }) => id)).toEqual([50n, 53n]);
});

describe("answers for people", () => {
  const account = {
    id: 7n,
    debits_pending: 0n,
    debits_posted: 1250n,
    credits_pending: 0n,
    credits_posted: 2000n,
    user_data_128: 0n,
    ledger: 1,
    code: 1,
    flags: ["history", "linked"],
    timestamp: 1797614987677970208n,
  };

  test("have balances and readable times, in a table where it fits", () => {
    expect(rowsForPeople([account, { ...account, id: 8n, flags: [] }], 120)).toBe(
      [
        "id  debits_posted  credits_posted     balance  ledger  code  flags           timestamp",
        " 7           1250            2000  750 credit       1     1  history|linked  2026-12-18T17:29:47.677970208Z",
        " 8           1250            2000  750 credit       1     1                  2026-12-18T17:29:47.677970208Z",
        "",
      ].join("\n"),
    );
    const debit = { ...account, credits_posted: 0n };
    expect(rowsForPeople([debit], 120)).toContain("1250 debit");
  });

  test("have a field on each line where the table is too wide", () => {
    const text = rowsForPeople([account, { ...account, debits_pending: 5n }], 80);
    const lines = text.split("\n");
    expect(Math.max(...lines.map((line) => line.length))).toBeLessThanOrEqual(80);
    expect(text).toMatch(/^id +7\ndebits_pending +0\ndebits_posted +1250\n/);
    expect(text).toMatch(/\n\nid +7\ndebits_pending +5\n/);
  });
});

test("what a user wrote is shown without being obeyed by the terminal", () => {
  expect(visible("a\u001b[2Jb\tc\n\u009b1m\u202e\u007f")).toBe("a␛[2Jb\tc\n�1m�␡");
});
