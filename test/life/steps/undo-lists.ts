/**
 * The ways in which an operator names mistakes for an undo: by hand, or with rows that our commands have exported.
 *
 * Invariant: the options that are returned leave no doubt about the book. If the file does, it must be refused alone.
 */
import { writeFileSync } from "node:fs";
import { parse } from "csv-parse/sync";
import type { Life } from "../life.ts";
import type { Post, Transfers } from "../model/calls.ts";
import { entryName } from "../model/undone.ts";
import { linesOf } from "../world/commands.ts";

const csvOf = (rows: readonly (readonly string[])[]): string[] =>
  rows.map((row) => row.map((cell) => `"${cell.replaceAll('"', '""')}"`).join());

/**
 * @param restore - The command without its list.
 * @returns The options that name the mistakes, and their names in the model.
 */
export async function writeMistakes(
  life: Life,
  mistakes: readonly (Post | Transfers)[],
  restore: readonly string[],
): Promise<{ options: string[]; named: Set<string> }> {
  const posts = mistakes.filter((call) => call.kind === "post");
  const ids = mistakes.flatMap((call) =>
    call.kind === "post" ? [] : `${life.pick(call.chain).id}`,
  );
  const named = new Set([...posts.map(entryName), ...ids]);
  const save = (name: string, lines: readonly string[]) => {
    const path = life.newPath(name);
    writeFileSync(path, `${lines.join("\n")}\n`);
    life.note(`  ${path}: ${lines.join(" / ").slice(0, 300)}`);
    return { options: [`--without=${path}`], named };
  };
  const exported = async (what: string, nameOf: (row: Post & { id: string }) => string) => {
    const path = life.newPath(`${what}.jsonl`);
    await life.command(["export", ...life.cluster.options, `--what=${what}`, path]);
    life.reach("an undo takes lines of an export");
    const isNamed = (line: string) => named.has(nameOf(JSON.parse(line)));
    return save("mistakes.jsonl", linesOf(path).filter(isNamed));
  };

  const byExport = life.random.chance(0.3);
  if (posts.length === 0)
    return byExport ? exported("transfers", ({ id }) => id) : save("ids.txt", ids);
  if (ids.length === 0 && byExport) return exported("books", entryName);
  const { book } = posts[0]!;
  if (ids.length > 0 || posts.some((post) => post.book !== book)) {
    const rows = [...ids.map((id) => [id, "", ""]), ...posts.map((one) => ["", one.book, one.key])];
    return save("mistakes.csv", csvOf([["id", "book", "key"], ...rows]));
  }

  const args = ["books", ...life.cluster.options, `--book=${book}`, "entries", "--format=csv"];
  const [head, ...rows]: string[][] = parse((await life.command(args)).stdout, { bom: true });
  const isNamed = (row: string[]) => named.has(`${book} ${row[head!.indexOf("key")]}`);
  const { options } = save("entries.csv", csvOf([head!, ...rows.filter(isNamed)]));
  life.reach("an undo takes rows of 'books entries'");
  const others = [...life.model.books].filter(([name]) => name !== book);
  if (!others.some(([, { entries }]) => posts.some(({ key }) => entries.has(key))))
    return { options, named };
  const { status, text } = await life.attempt([
    ...restore,
    ...options,
    "--dry-run",
    "--accept=all",
  ]);
  life.check(status !== 0 && /--book/.test(text), "a key that several books have is never guessed");
  life.reach("an undo gets a key that several books have");
  return { options: [...options, `--book=${book}`], named };
}
