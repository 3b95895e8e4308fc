/** Statements as people type them, and as editors, word processors and spreadsheets save them. */

import { describe, expect, test } from "vitest";
import { formatTimestamp, readTimestamp } from "../../src/formats/timestamps.ts";
import { utc } from "../../src/formats/zones.ts";
import { InputText } from "../../src/tools/shell/input-text.ts";
import { parseStatements, refuseSlips, StatementError } from "../../src/tools/shell/parse.ts";

const sample = [
  "create_accounts id=1 ledger=700 code=10 flags=history|debits_must_not_exceed_credits,",
  "  id=2 ledger=700 code=10;",
  "create_transfers id=11 debit_account_id=2 credit_account_id=1 amount=1500 ledger=700 code=1;",
  "",
].join("\n");

/** What would be executed: operations, and the fields of their objects. */
function meaning(text: string): unknown {
  return parseStatements(text).map(({ operation, objects }) => [
    operation,
    objects.map((fields) =>
      ["id", "ledger", "code", "flags", "debit_account_id", "credit_account_id", "amount"].map(
        (name) => fields.wide(name),
      ),
    ),
  ]);
}

/** Through pieces of every length, as pipes deliver them. */
function linesOf(bytes: Buffer, piece: number, encoding?: string): string[] {
  const text = new InputText(encoding);
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += piece) {
    lines.push(...text.push(bytes.subarray(at, at + piece)));
  }
  return [...lines, ...text.end()];
}

const utf16be = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();
const bom = "\ufeff";
const note = "-- Überweisung für Łódź; 1 €\n";

describe("a file", () => {
  test.each<[string, Buffer, string?]>([
    ["UTF-8", Buffer.from(sample)],
    ["UTF-8 with a mark", Buffer.from(bom + sample)],
    ["UTF-16", Buffer.from(bom + note + sample, "utf16le")],
    ["UTF-16, big end first", utf16be(bom + note + sample)],
    ["UTF-16 without a mark", Buffer.from(sample, "utf16le"), "utf-16le"],
    ["UTF-16 without a mark, big end first", utf16be(sample), "utf-16be"],
    [
      "a code page of Windows",
      Buffer.from(`-- Geb\u00fchr \u0080;\n${sample}`, "latin1"),
      "windows-1252",
    ],
    [
      "a code page with no-break spaces",
      Buffer.from(sample.replaceAll(" ", "\u00a0"), "latin1"),
      "windows-1252",
    ],
    ["line ends of Windows", Buffer.from(sample.replaceAll("\n", "\r\n"))],
    ["line ends of old Macs", Buffer.from(sample.replaceAll("\n", "\r"))],
    ["several line ends", Buffer.from(sample.replace("\n", "\r\n").replace(/\n$/, "\r"))],
    ["no last line end", Buffer.from(sample.trimEnd())],
    ["no last semicolon", Buffer.from(sample.trimEnd().slice(0, -1))],
  ])("in %s", (_, bytes, encoding) => {
    for (const piece of [1, 2, 3, 7, bytes.length]) {
      expect(meaning(linesOf(bytes, piece, encoding).join("\n"))).toEqual(meaning(sample));
    }
  });

  test.each<[string, Buffer]>([
    ["UTF-16 without a mark", Buffer.from(sample, "utf16le")],
    ["UTF-32", Buffer.from([0xff, 0xfe, 0, 0, 0x6c, 0, 0, 0])],
    ["a code page of Windows", Buffer.from(`${sample}-- Gebühr`, "latin1")],
  ])("in %s is refused with advice", (_, bytes) => {
    for (const piece of [1, bytes.length])
      expect(() => linesOf(bytes, piece)).toThrow(/save it as UTF-8, .*--encoding=/);
  });

  test("keeps the numbers of its lines", () => {
    for (const end of ["\n", "\r\n", "\r"]) {
      for (const piece of [1, 2, 100]) {
        expect(linesOf(Buffer.from(["a1", "", "b2", "c3"].join(end)), piece)).toEqual([
          "a1",
          "",
          "b2",
          "c3",
        ]);
      }
    }
  });

  test("gives a line as soon as it has ended", () => {
    const text = new InputText();
    expect(text.push(Buffer.from("lookup_accounts id=1;\nlook"))).toEqual([
      "lookup_accounts id=1;",
    ]);
    expect(text.push(Buffer.from("up_accounts id=2;\r"))).toEqual(["lookup_accounts id=2;"]);
    expect(text.push(Buffer.from("\nexit\n"))).toEqual(["exit"]);
  });

  test.each<[string, Buffer]>([
    ["a document in Rich Text Format", Buffer.from("{\\rtf1\\ansi lookup_accounts id=1;}")],
    ["a document, a spreadsheet or an archive", Buffer.from("PK\u0003\u0004rest")],
    ["compressed", Buffer.from([0x1f, 0x8b, 8, 0, 0])],
  ])("that is no text is refused: %s", (what, bytes) => {
    expect(() => linesOf(bytes, bytes.length)).toThrow(`the input is ${what}`);
  });
});

describe("a statement", () => {
  test.each<[string, string]>([
    ["comments", `-- first; second\n# third;\n${sample.replace(",\n", ", // fourth;\n")}-- last`],
    [
      "a comment without a blank",
      sample.replace("code=10;", "code=10;--x").replace("=1;", "=1#;\n;"),
    ],
    [
      "an object in a comment",
      sample.replace("code=10;", "code=10\n--, id=3 ledger=1\n--id=4\n;--a=1"),
    ],
    ["dashes of a word processor", `– rent; and fee\n— more;\n${sample}`],
    ["quotes", sample.replace(/=(\w+)/g, '="$1"')],
    ["quotes of a word processor", sample.replace(/=(\w+)/g, "=“$1”")],
    ["lines in quotes, and empty cells", sample.replace(/^(.+;)$/gm, '"$1",,')],
    ["semicolons of empty cells", sample.replaceAll(";", ";;;")],
    ["tabs", sample.replaceAll(" ", "\t")],
    ["no-break and narrow spaces", sample.replace(/ /g, "\u00a0").replace("\u00a0", "\u202f")],
    ["capitals", sample.toUpperCase()],
    ["names as programs have them", sample.replace(/_(\w)/g, (_, letter) => letter.toUpperCase())],
    ["hyphens", sample.replaceAll("_", "-")],
    ["marks that nobody sees", sample.replaceAll("_", "_\u200b").replace("1500", "15\u00ad00")],
    [
      "wide characters",
      sample.replace(/[=,;|0-9]/g, (c) => String.fromCharCode(c.charCodeAt(0) + 0xfee0)),
    ],
    [
      "the prompt and a fence",
      `\`\`\`sql\n${sample.replace(/^create/gm, "pacioli> create")}\`\`\`\n`,
    ],
    ["a line that goes on in a shell", sample.replace(",\n", ", \\\n")],
    ["other bases", sample.replace("1500", "0X5DC")],
  ])("with %s means the same", (_, text) => {
    expect(meaning(text)).toEqual(meaning(sample));
  });

  test.each<[string, string]>([
    ["amount=1,500", "a number is written without spaces, points or commas"],
    ["amount=1 500", "a number is written without spaces, points or commas"],
    ["amount=1'500", "a number is written without spaces, points or commas"],
    ["amount=1.500", "amounts count the smallest unit"],
    ["amount=15.00", "amounts count the smallest unit"],
    ["id=1.23457E+18", "a spreadsheet has rounded it"],
    ["amount=10²", "U+00B2"],
    ["аmount=10", "there is no field 'аmount' (with 'а', U+0430"],
    ["timestamp=20.12.2026", "has no zone; add --zone"],
    ["timestamp=2026-12-20T10:00", "has no zone; add --zone"],
    ["timestamp=2026-02-30T10:00Z", "a time is written as"],
    ["amount=--5", "amount must be a whole number, not '--5'"],
    ["amount=5 ledgr=1", "did you mean ledger?"],
    ["amount=5 --flags=pending", "'--flags' may be a field or a comment"],
    ["amount=5\nlookup_accounts id=1", "a semicolon is missing before lookup_accounts"],
  ])("with %s is refused with its cause", (fields, cause) => {
    expect(() => parseStatements(`create_transfers ${fields};`)).toThrow(StatementError);
    expect(() => parseStatements(`create_transfers ${fields};`)).toThrow(cause);
  });

  test("whose objects and fields are parted otherwise is refused with its cause", () => {
    expect(() => parseStatements("create_accounts id=1, ledger=1, code=1;")).toThrow(
      "create_accounts needs id; a comma begins the next object, and spaces separate fields",
    );
    expect(() => parseStatements("create_accounts id=1 ledger=1 code=1; id=2 ledger=1;")).toThrow(
      "a comma separates the objects",
    );
    const transfer = "create_transfers id=1, debit_account_id=1, credit_account_id=2, amount=5;";
    expect(() => refuseSlips(parseStatements(transfer))).toThrow("a comma begins the next object");
    const hold = "create_transfers debit_account_id=1 credit_account_id=2 amount=5 ledger=1 code=1";
    for (const rest of ["flags=pending", "id=7 timeout=60 flags=pending"]) {
      expect(() => refuseSlips(parseStatements(`${hold}, ${rest};`))).toThrow(
        "this object has none of debit_account_id, credit_account_id, pending_id; a comma begins",
      );
    }
    refuseSlips(parseStatements("lookup_accounts id=1, id=2;"));
    refuseSlips(parseStatements(`${hold}, pending_id=3 flags=void_pending_transfer;`));
  });

  test("posts no hold without an amount, which would release it", () => {
    const check = (text: string): void => refuseSlips(parseStatements(text));
    const post = "create_transfers id=2 pending_id=1 flags=post_pending_transfer";
    expect(() => check(post)).toThrow("write amount=amount_max to post all of it");
    for (const flags of ["balancing_debit", "pending|balancing_credit"]) {
      expect(() => check(`create_transfers id=2 flags=${flags}`)).toThrow("needs amount");
    }
    const fine = [
      `${post} amount=amount_max`,
      `${post} amount=0`,
      "create_transfers id=2 pending_id=1 flags=void_pending_transfer",
      "create_transfers id=2 flags=linked",
      "help",
    ];
    for (const text of fine) expect(() => check(text)).not.toThrow();
  });
});

test("a negative amount moves nothing, least of all nearly the largest one", () => {
  const check = (text: string): void => refuseSlips(parseStatements(`create_transfers ${text};`));
  for (const minus of ["-", "−"]) {
    expect(() => check(`debit_account_id=1 credit_account_id=2 amount=${minus}5`)).toThrow(
      "to move money back, swap the accounts",
    );
  }
  for (const fine of ["amount=-0", "amount=amount_max", "amount=-5 flags=balancing_debit"]) {
    expect(() => check(fine)).not.toThrow();
  }
});

describe("a timestamp", () => {
  test("is read as it was printed", () => {
    for (const ns of [1n, 1797614987677970208n, 1797614987000000000n, 2n ** 64n - 1n]) {
      expect(readTimestamp(formatTimestamp(ns))).toBe(ns);
    }
    expect(formatTimestamp(1797614987677970208n)).toBe("2026-12-18T17:29:47.677970208Z");
  });

  test("may have several words, or be a date in the shell's zone", () => {
    const text =
      'query_transfers timestamp_min="Sun, 20 Dec 2026 21:04:00 +0100" timestamp_max=2026-12-20 limit=1;';
    const filter = parseStatements(text, { zone: utc })[0]!.objects[0]!;
    expect(formatTimestamp(filter.wide("timestamp_min"))).toBe("2026-12-20T20:04:00.000000000Z");
    expect(formatTimestamp(filter.wide("timestamp_max"))).toBe("2026-12-20T23:59:59.999999999Z");
    expect(
      parseStatements("create_accounts id=1 timestamp=2026-12-20 10:00Z, id=2,")[0]!.objects,
    ).toHaveLength(2);
  });

  test("in seconds is pointed out", () => {
    const doubts: string[] = [];
    parseStatements("query_transfers timestamp_min=1 timestamp_max=1797797040", {
      warn: (doubt) => doubts.push(doubt),
    });
    expect(doubts).toEqual([expect.stringMatching(/^timestamp_max.* looks like seconds/)]);
  });

  test("may have a zone and fewer digits", () => {
    const [statement] = parseStatements(
      "query_transfers timestamp_min=2026-12-20T21:04+01:00 timestamp_max=2026-12-20t20:04:00.5z;",
    );
    const [filter] = statement!.objects;
    const minute = BigInt(Date.UTC(2026, 11, 20, 20, 4)) * 1_000_000n;
    expect(filter!.wide("timestamp_min")).toBe(minute);
    expect(filter!.wide("timestamp_max")).toBe(minute + 500_000_000n);
  });
});
