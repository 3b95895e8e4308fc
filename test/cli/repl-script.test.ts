/** Statements from files and pipes: nothing is executed after one that failed, and the message says where to go on. */
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { PassThrough, Readable } from "node:stream";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Ledger, openLedger } from "../../src/embedded/ledger.ts";
import type { Terminal } from "../../src/formats/terminal/terminal.ts";
import { readScript } from "../../src/tools/shell/input.ts";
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
  ledger = await openLedger(join(temporaryFolder(), "books.pacioli"));
});
afterAll(async () => {
  await ledger.close();
  await cleanUp();
});

async function script(text: string | Buffer[], keepGoing = false, isFile = false) {
  const { terminal, printed } = recordingTerminal();
  const shell = new Shell(ledger, terminal, true, { script: true, keepGoing });
  await readScript(
    shell,
    Readable.from(typeof text === "string" ? [Buffer.from(text)] : text),
    isFile,
  );
  return { ...printed, failures: shell.failures };
}

/** Those of the accounts that exist. */
async function existing(...ids: bigint[]): Promise<bigint[]> {
  return (await ledger.lookupAccounts(ids)).map(({ id }) => id);
}

test("a script with bytes that are no UTF-8 stops, and says where to continue", async () => {
  const { error, failures } = await script([
    Buffer.from("create_accounts id=880 ledger=1 code=1;\ncreate_accounts id=881\n"),
    Buffer.from("ledger=1 code=1; -- Gebühr\n", "latin1"),
  ]);
  expect(error).toMatch(/^the input is not valid UTF-8; .*--encoding=.*\n.*from line 2\.\n$/);
  expect([failures, await existing(880n, 881n)]).toEqual([1, [880n]]);
});

test("a hold is not posted without its amount", async () => {
  await script("create_accounts id=90 ledger=1 code=1, id=91 ledger=1 code=1;");
  const hold =
    "id=92 debit_account_id=90 credit_account_id=91 amount=7 ledger=1 code=1 flags=pending";
  const post = "create_transfers id=93 pending_id=92 flags=post_pending_transfer";
  const { out, error } = await script(`create_transfers ${hold};\n${post};\n`);
  expect(out).toContain('"created"');
  expect(error).toContain("line 2: posting a hold needs amount; write amount=amount_max");
  expect((await script(`${post} amount=amount_max;`)).failures).toBe(0);
  const [account] = await ledger.lookupAccounts([91n]);
  expect(account).toMatchObject({ credits_pending: 0n, credits_posted: 7n });
});

test("a refusal ends the file", async () => {
  const { error, failures } = await script(`-- accounts;
create_accounts id=100 ledger=1 code=1;

create_accounts id=101 ledger=1 code=1,
  id=102 ledger=0 code=1;
create_accounts id=103 ledger=1 code=1;
`);
  expect(failures).toBe(1);
  expect(error).toBe(
    "line 4: create_accounts refused 1 of 2: id=102 ledger_must_not_be_zero.\n" +
      "1 statement before it was executed, nothing after it. To continue, start again from line 4.\n",
  );
  expect(await existing(100n, 101n, 102n, 103n)).toEqual([100n, 101n]);
});

/** What a pipe delivers whose writer ends after these characters of a payment of 1250. */
const payment =
  "create_transfers id=121 debit_account_id=120 credit_account_id=122 ledger=1 code=1 amount=1250";

test("a pipe that breaks off within a statement moves nothing", async () => {
  await script("create_accounts id=120 ledger=1 code=1, id=122 ledger=1 code=1");
  expect(await existing(120n, 122n)).toEqual([]);
  await script("create_accounts id=120 ledger=1 code=1, id=122 ledger=1 code=1;");
  const { out, error, failures } = await script(`lookup_accounts id=120;\n${payment.slice(0, -2)}`);
  expect(out).toContain('"debits_posted":"0"');
  expect(error).toMatch(
    /amount=12\n +\^\nline 2: the input ends here, within a line, .*; end it with a semicolon\.\n1 statement before it /,
  );
  expect(failures).toBe(1);
  for (let length = 1; length < payment.length; length += 1) {
    expect((await script(payment.slice(0, length))).failures).toBe(1);
  }
  expect(await ledger.lookupTransfers([121n])).toEqual([]);
});

test("a last statement needs no semicolon when its line ends, in a file, and to look something up", async () => {
  await script("create_accounts id=130 ledger=1 code=1\n");
  await script("create_accounts id=131 ledger=1 code=1\r\n  -- the last on");
  await script("create_accounts id=132 ledger=1 code=1", false, true);
  const { out, failures } = await script("lookup_accounts id=130, id=131, id=132");
  expect(out.match(/"id":"13\d"/g)).toEqual(['"id":"130"', '"id":"131"', '"id":"132"']);
  expect(failures).toBe(0);
});

test("a mistake ends the file", async () => {
  const { error } = await script(
    "create_accounts id=110 ledger=1 code=1;\r\ncreate_accounts id=111\r\n  legder=1;\r\nhelp;",
  );
  expect(error).toBe(
    "  legder=1;\n  ^\nline 3: there is no field 'legder'; did you mean ledger?\n" +
      "1 statement before it was executed, nothing after it. To continue, start again from line 2.\n",
  );
});

test("the message tells apart what stands on one line", async () => {
  const { error } = await script(
    "create_accounts id=120 ledger=1 code=1; create_accounts id=121 ledger=0 code=1; help;\n",
  );
  expect(error).toContain(
    "again from this statement on line 1; those before it on that line are done",
  );
  const begun = await script("create_accounts id=122 ledger=1 code=1; create_accounts\n id=x;\n");
  expect(begun.error).toContain("again from this statement on line 1;");
});

test("the message names events that would be created twice", async () => {
  await script("create_accounts id=130 ledger=1 code=1, id=131 ledger=1 code=1;");
  const { out, error } = await script(
    "create_transfers debit_account_id=130 credit_account_id=131 amount=1 ledger=1 code=1, " +
      "debit_account_id=130 credit_account_id=139 amount=1 ledger=1 code=1;",
  );
  const { id } = JSON.parse(out.split("\n")[0]!) as { id: string };
  expect(error).toContain(`had no id and were created, as id=${id}: do not send them again.`);
});

test("--keep-going executes what follows, and still fails", async () => {
  const { error, failures } = await script(
    "create_accounts id=140 ledger=0 code=1;\ncreate_accounts id=x;\ncreate_accounts id=141 ledger=1 code=1;",
    true,
  );
  expect(failures).toBe(2);
  expect(error).toContain(
    "line 1: create_accounts refused 1 of 1: id=140 ledger_must_not_be_zero.\n",
  );
  expect(error).toContain("line 2: id must be a whole number, not 'x'.\n");
  expect(error).not.toContain("nothing after it");
  expect(await existing(140n, 141n)).toEqual([141n]);
});

test("a statement is executed when its line has come in, before the input ends", async () => {
  let answered = (): void => {};
  const answer = new Promise<void>((resolve) => {
    answered = resolve;
  });
  const terminal: Terminal = { out: () => answered(), error: () => {}, interactive: false };
  const input = new PassThrough();
  const done = readScript(new Shell(ledger, terminal, true, { script: true }), input);
  input.write("create_accounts id=150 ledger=1 code=1;\n");
  await answer;
  input.end();
  await done;
});

test("the command stops at a failure, whatever the file was saved as", async () => {
  const path = join(temporaryFolder(), "served.pacioli");
  format(path);
  const server = await ServerProcess.start(path);
  const repl = (input: string | Buffer, ...args: string[]) =>
    spawnSync(process.execPath, [mainScript, "repl", `--addresses=${server.port}`, ...args], {
      input,
      encoding: "utf8",
    });
  const accounts = "create_accounts id=1 ledger=1 code=1, id=2 ledger=1 code=1;\r\n";
  const made = repl(Buffer.from(`\ufeff${accounts}`, "utf16le"));
  expect([made.status, made.stderr]).toEqual([0, ""]);
  expect(made.stdout).toMatch(
    /^id +status +timestamp\n 1 +created +\d{19}\n 2 +created +\d{19}\n$/,
  );
  const japanese = Buffer.from("lookup_accounts id=1; -- \x93\xfa\x95\x74\n", "latin1");
  expect([repl(japanese).status, repl(japanese, "--encoding=shift_jis").status]).toEqual([1, 0]);

  const paid = "debit_account_id=1 credit_account_id=2 amount=10 code=1";
  const refund =
    "create_transfers id=12 debit_account_id=2 credit_account_id=1 amount=10 ledger=1 code=1;\n";
  for (const payment of [
    `create_transfers id=11 ${paid} ledger=2;\n`,
    `create_transfers ${paid};`,
  ]) {
    const failed = repl(payment + refund);
    expect(failed.status).toBe(1);
    expect(failed.stderr).toContain("line 1: create_transfers refused");
    const command = repl("", `--command=${payment + refund}`);
    expect(command.status).toBe(1);
    expect(command.stderr).toContain("Not executed: the statement after it.");
  }
  expect(repl("lookup_transfers id=12;").stdout).toBe("nothing found\n");
  const last = repl(`lookup_accounts id=9;\n${"x".repeat(10)} ${refund.repeat(20_000)}`);
  expect(last.stderr).toContain("line 2: there is no operation 'xxxxxxxxxx'");
  const document = repl("{\\rtf1 lookup_accounts id=1;}");
  expect(document).toMatchObject({ status: 1, stdout: "" });
  expect(document.stderr).toMatch(/^pacioli: the input is a document in Rich Text Format/);
  await server.stop();
});
