/** A chart's file may give an account a `title`, as the charts that an import proposes do. A book stores it as a setting. */
import type { Books, ChartPart } from "../../books/index.ts";
import { shown } from "../../formats/tables/table.ts";
import { isObject } from "../../protocol/books/chart.ts";
import { CommandError } from "../command-error.ts";

/** Characters. It is checked first, so that a title is not refused after its chart was defined. */
const titleMax = 1000;

export interface TitleChange {
  readonly field: "title";
  readonly of: string;
  readonly from: string | null;
  readonly to: string;
}

/** The library checks the rest. @throws {CommandError} */
export function splitTitles(file: ChartPart): { chart: ChartPart; titles: Map<string, string> } {
  const titles = new Map<string, string>();
  if (!isObject(file?.accounts)) return { chart: file, titles };
  const accounts = Object.entries<unknown>(file.accounts).map(([name, written]) => {
    if (!isObject(written) || !("title" in written)) return [name, written];
    const { title, ...rule } = written;
    if (typeof title !== "string" || title.length > titleMax || name.includes("*")) {
      throw new CommandError(
        `${shown(name)} cannot have this title; give a text of up to ${titleMax} characters, to a name without "*".`,
      );
    }
    titles.set(name, title);
    return [name, rule];
  });
  return { chart: { ...file, accounts: Object.fromEntries(accounts) }, titles };
}

export async function setTitles(
  books: Books,
  titles: ReadonlyMap<string, string>,
  dryRun: boolean,
): Promise<TitleChange[]> {
  const exists = titles.size > 0 && (await books.chart()) !== undefined;
  const set = async ([name, title]: [string, string]): Promise<TitleChange[]> => {
    const from = exists ? ((await books.account(name))?.title ?? null) : null;
    if (from === title) return [];
    if (!dryRun) await books.update(name, { title });
    return [{ field: "title", of: name, from, to: title }];
  };
  return (await Promise.all([...titles].map(set))).flat();
}
