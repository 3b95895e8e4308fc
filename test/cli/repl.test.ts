/** The shell: statements and their mistakes, what it prints, and a real server at the other end. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import * as fc from "fast-check";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import type { Terminal } from "../../src/formats/terminal/terminal.ts";
import { complete } from "../../src/tools/shell/complete.ts";
import { forms } from "../../src/tools/shell/forms.ts";
import { readTerminal } from "../../src/tools/shell/input.ts";
import { parseStatements, StatementError } from "../../src/tools/shell/parse.ts";
import { mistake } from "../../src/tools/shell/print.ts";
import { Shell } from "../../src/tools/shell/shell.ts";
import {
  cleanUp,
  format,
  mainScript,
  ServerProcess,
  temporaryFolder,
} from "../support/processes/server.ts";
import { recordingTerminal } from "../support/terminal.ts";

let ledger: Ledger;
beforeAll(async () => {
  // Where the history goes.
  process.env["XDG_STATE_HOME"] = temporaryFolder();
  ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
});
afterAll(async () => {
  await ledger.close();
  await cleanUp();
});

function shell(json = false): { shell: Shell; out: () => string; error: () => string } {
  const { terminal, printed } = recordingTerminal();
  return {
    shell: new Shell(ledger, terminal, json),
    out: () => printed.out,
    error: () => printed.error,
  };
}

describe("statements", () => {
  test("every example of the help is one", () => {
    for (const { example } of Object.values(forms)) {
      expect(parseStatements(example)).toHaveLength(1);
    }
  });

  test("all fields come back as they were written, however they are parted", async () => {
    const names = Object.entries(forms["create_transfers"]!.fields);
    const space = fc.constantFrom(" ", "\n", "\t ", "\r\n");
    const object = fc.record(
      Object.fromEntries(
        names.map(([name, rule]) => [
          name,
          typeof rule === "bigint"
            ? fc.bigInt(0n, rule)
            : fc.subarray(Object.keys(rule), { minLength: 1 }),
        ]),
      ),
      { requiredKeys: [] },
    );
    await fc.assert(
      fc.property(fc.array(object, { minLength: 1, maxLength: 4 }), space, (objects, gap) => {
        const written = objects.map((fields) =>
          Object.entries(fields)
            .map(([name, value]) => {
              const text = Array.isArray(value) ? value.join(`${gap}|`) : String(value);
              return `${name}${gap}=${gap}${text}`;
            })
            .join(gap),
        );
        const [statement] = parseStatements(`create_transfers ${written.join(`,${gap}`)}${gap};`);
        expect(statement!.objects).toHaveLength(objects.length);
        for (const [index, fields] of objects.entries()) {
          for (const [name, rule] of names) {
            const given = fields[name];
            let value = 0n;
            if (Array.isArray(given)) {
              const flags = rule as Readonly<Record<string, number>>;
              for (const flag of given) value |= BigInt(flags[flag]!);
            } else if (given !== undefined) {
              value = given as bigint;
            }
            expect(statement!.objects[index]!.wide(name)).toBe(value);
            expect(statement!.objects[index]!.has(name)).toBe(given !== undefined);
          }
        }
      }),
    );
  });

  test("several stand in one text, empty ones and a last one without a semicolon among them", () => {
    const statements = parseStatements(";lookup_accounts id=1;;\nlookup_transfers id=0x10, id=2");
    expect(statements.map(({ operation }) => operation)).toEqual([
      "lookup_accounts",
      "lookup_transfers",
    ]);
    expect(statements[1]!.objects.map((fields) => fields.wide("id"))).toEqual([16n, 2n]);
  });

  test.each([
    [
      "lookup_acounts id=1;",
      "^",
      "there is no operation 'lookup_acounts'; did you mean lookup_accounts?",
    ],
    ["lookup_accounts idd=1;", "                ^", "there is no field 'idd'; did you mean id?"],
    ["lookup_accounts id=x;", "                   ^", "id must be a whole number, not 'x'"],
    ["lookup_accounts id=--1;", "                   ^", "id must be a whole number, not '--1'"],
    ["lookup_accounts id=1_;", "                   ^", "id must be a whole number, not '1_'"],
    ["query_accounts code=-65536;", "                    ^", "code must be at most 65535"],
    ["lookup_accounts id 1;", "                   ^", "expected '=' and a value after id"],
    ["lookup_accounts id=;", "                   ^", "a number for id is missing"],
    [
      "lookup_accounts id=1 id=2;",
      "                     ^",
      "id appears twice in one object; a comma begins the next one",
    ],
    ["lookup_accounts ;", "                ^", "lookup_accounts needs id"],
    ["lookup_accounts id=1,,id=2;", "                     ^", "lookup_accounts needs id"],
    ["create_transfers ;", "                 ^", "create_transfers needs fields"],
    ["query_accounts code=65536;", "                    ^", "code must be at most 65535"],
    [
      "query_accounts flags=revers;",
      "                     ^",
      "there is no flag 'revers'; did you mean reversed?",
    ],
    ["query_accounts code=1, code=2;", "                     ^", "query_accounts takes one filter"],
    [
      "create_accounts constructor=1;",
      "                ^",
      "there is no field 'constructor'; expected one of id, debits_pending, debits_posted, credits_pending, credits_posted, user_data_128, user_data_64, user_data_32, ledger, code, flags, timestamp",
    ],
    ["= 1;", "^", "an operation is missing"],
  ])("%s", (text, pointer, message) => {
    let error: unknown;
    try {
      parseStatements(text);
    } catch (caught) {
      error = caught;
    }
    expect(error).toBeInstanceOf(StatementError);
    expect(mistake(text, error as StatementError)).toBe(
      `${text}\n${pointer}\n${message}${message.endsWith("?") ? "" : "."}\n`,
    );
  });

  test("a mistake on a later line is pointed at on that line", () => {
    const text = "lookup_accounts\n\tid=1,\n\tid=y;\nlookup_accounts id=1;";
    expect(() => parseStatements(text)).toThrow(StatementError);
    try {
      parseStatements(text);
    } catch (error) {
      expect(mistake(text, error as StatementError)).toBe(
        "\tid=y;\n\t   ^\nid must be a whole number, not 'y'.\n",
      );
    }
  });
});

test.each([
  ["1_000", 1000n],
  ["0xff_ff", 0xffffn],
  ["0o17", 15n],
  ["0b101", 5n],
  ["-0", 2n ** 128n - 1n],
  ["-1", 2n ** 128n - 2n],
  ["amount_max", 2n ** 128n - 1n],
])("an amount of %s", (written, value) => {
  const [statement] = parseStatements(`create_transfers amount=${written};`);
  expect(statement!.objects[0]!.wide("amount")).toBe(value);
});

test("a comma behind the last object begins no other", () => {
  for (const end of [",;", ",", ", ;"]) {
    const [statement] = parseStatements(`create_transfers id=1, id=2${end}`);
    expect(statement!.objects).toHaveLength(2);
  }
});

describe("completion", () => {
  test.each<[string, string, string[], string]>([
    ["", "look", ["lookup_accounts", "lookup_transfers"], "look"],
    ["", "lookup_accounts ", ["id="], ""],
    ["", "lookup_accounts id=1, i", ["id="], "i"],
    ["", "create_transfers id=1 debit", ["debit_account_id="], "debit"],
    ["", "create_accounts flags=hi", ["history"], "hi"],
    ["", "create_accounts flags=history|cl", ["closed"], "cl"],
    ["create_accounts id=1\n", "led", ["ledger="], "led"],
    ["", "lookup_accounts id=1; query_t", ["query_transfers"], "query_t"],
    ["", "create_accounts id=", [], ""],
    ["", "nonsense le", [], "le"],
  ])("%j then %j", (before, line, words, word) => {
    expect(complete(before, line)).toEqual([words, word]);
  });
});

test("Ctrl-C drops the whole line, and nothing of it is executed later", async () => {
  const { shell: it, out } = shell();
  const keys = new PassThrough();
  const terminal: Terminal = { out: () => {}, error: () => {}, interactive: true };
  const screen = new PassThrough().resume();
  const done = readTerminal(it, terminal, keys, screen);
  const left = "\u001b[D";
  keys.write(`create_accounts id=80 ledger=1 code=1;${left.repeat(5)}\u0003`);
  keys.write("lookup_accounts\r\u0003lookup_accounts id=80;\r");
  keys.write("exit;\r");
  await done;
  expect(out()).toBe("nothing found\n");
  expect(it.failed).toBe(false);
});

describe("a shell", () => {
  test("keeps books, and shows only what rows have", async () => {
    const { shell: it, out, error } = shell();
    await it.line("create_accounts id=1 ledger=700 code=10 flags=history,");
    expect(it.begun).not.toBe("");
    await it.line("id=2 ledger=700 code=10; create_transfers id=7 debit_account_id=1");
    await it.line("credit_account_id=2 amount=10 ledger=700 code=10;");
    await it.line("lookup_accounts id=1, id=3, id=2;");
    expect(error()).toBe("");
    expect(it.failed).toBe(false);
    const lines = out()
      .replace(/\d{19}/g, "TIME")
      .split("\n")
      .map((line) => line.trim().split(/ +/));
    expect(lines).toEqual([
      ["id", "status", "timestamp"],
      ["1", "created", "TIME"],
      ["2", "created", "TIME"],
      ["id", "status", "timestamp"],
      ["7", "created", "TIME"],
      "id debits_pending debits_posted credits_pending credits_posted ledger code flags timestamp".split(
        " ",
      ),
      ["1", "0", "10", "0", "0", "700", "10", "history", "TIME"],
      ["2", "0", "0", "0", "10", "700", "10", "TIME"],
      [""],
    ]);
  });

  test("prints an object a row for programs", async () => {
    const { shell: it, out } = shell(true);
    await it.execute("create_accounts id=1000 ledger=9 code=1, id=1001 ledger=9 code=1;");
    await it.execute(
      "create_transfers debit_account_id=1000 credit_account_id=1001 amount=0xff ledger=9 code=3 user_data_64=5;",
    );
    const before = out().length;
    await it.execute("get_account_transfers account_id=1000; query_transfers user_data_64=5;");
    await it.execute("get_account_transfers account_id=1000 flags=credits;");
    const rows = out()
      .slice(before)
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    expect(rows).toHaveLength(2);
    expect(rows[0]).toEqual(rows[1]);
    expect(rows[0]).toMatchObject({ amount: "255", debit_account_id: "1000", code: 3, flags: [] });
    expect(BigInt(rows[0]!["id"] as string)).toBeGreaterThan(1n << 100n);
  });

  test("executes nothing of a text with a mistake", async () => {
    const { shell: it, out, error } = shell();
    await it.execute("create_accounts id=50 ledger=1 code=1; lookup_accounts ix=50;");
    expect([out(), it.failed, it.ended]).toEqual(["", true, false]);
    expect(error()).toContain("there is no field 'ix'");
    await it.execute("lookup_accounts id=50;");
    expect(out()).toBe("nothing found\n");
  });

  test("tells what was refused, and that what exists is fine", async () => {
    const first = shell();
    await first.shell.execute(
      "create_accounts id=60 ledger=1 code=1; create_accounts id=60 ledger=1 code=1;",
    );
    expect(first.shell.failed).toBe(false);
    expect(first.out()).toContain("exists");
    await first.shell.execute("create_accounts id=60 ledger=2 code=1;");
    expect(first.shell.failed).toBe(true);
    expect(first.out()).toContain("exists_with_different_ledger");
  });

  test("drops what was begun, helps, and leaves", async () => {
    const { shell: it, out } = shell();
    await it.line("lookup_accounts");
    it.drop();
    await it.line("help;");
    expect(out()).toContain("lookup_accounts id=1, id=2;");
    expect(it.ended).toBe(false);
    await it.execute("help;");
    expect(it.failed).toBe(false);
    await it.line("lookup_accounts id=12345; exit; help;");
    expect(out().endsWith("nothing found\n")).toBe(true);
    expect(it.ended).toBe(true);
  });
});

/** The command as a process, with statements on its input. */
function repl(
  input: string,
  ...args: string[]
): { status: number | null; stdout: string; stderr: string } {
  const { status, stdout, stderr } = spawnSync(process.execPath, [mainScript, "repl", ...args], {
    input,
    encoding: "utf8",
  });
  return { status, stdout, stderr };
}

test("a pipe of statements, a command, and the wrong cluster", async () => {
  const path = join(temporaryFolder(), "served.pacioli");
  format(path);
  const server = await ServerProcess.start(path);
  const at = `--addresses=${server.port}`;
  const made = repl(
    "create_accounts id=1 ledger=1 code=1,\r\nid=2 ledger=1 code=1;\r\nlookup_accounts id=2",
    at,
    "--json",
  );
  expect(made).toMatchObject({ status: 0, stderr: "" });
  expect(made.stdout.trim().split("\n")).toHaveLength(3);
  const asked = repl("", at, "--command=lookup_accounts id=1");
  expect(asked).toMatchObject({ status: 0, stderr: "" });
  expect(asked.stdout).toContain("debits_posted");
  const other = repl("", at, "--cluster=5", "--command=lookup_accounts id=1");
  expect(other).toMatchObject({ status: 1, stdout: "" });
  expect(other.stderr).toContain(
    "perhaps all its connections are taken, or it serves another cluster",
  );
  await server.stop();
});
