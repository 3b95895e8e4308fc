/** The data sets with books of each release from 0.3.0 on. make-book-sets.ts writes them; book-set-tests.ts reads them. */
import type { Books, ChartPart } from "../../src/books/index.ts";
import type { Answers } from "./book-questions.ts";
import * as level5 from "./level-5-questions.ts";
import * as level6 from "./level-6-questions.ts";
import * as level7 from "./level-7-questions.ts";
import * as level8 from "./level-8-questions.ts";

/** Opens a book with any release's library. All books share one client. */
export type Open = (book: string) => Promise<Books>;

/** Begins a `define` with new patterns in `shared`, and gives up after the first step of its count. */
export type DefineHalfway = (book: string, part: ChartPart) => Promise<void>;

export interface Questions {
  /** @returns A moment amid the writes. */
  fill(open: Open, defineHalfway: DefineHalfway): Promise<string>;
  /** What also survives an export and import. */
  askFigures(open: Open): Promise<Answers>;
  askHistory(open: Open, moment: string): Promise<Answers>;
  /** New writes that depend on old records. */
  writeMore(open: Open): Promise<Answers>;
}

export const questionsOf = {
  "0514db22": level5,
  "6217dd75": level6,
  "9fd79128": level7,
  "965224d0": level8,
} satisfies Record<string, Questions>;

/** What the release answered from one data set. */
export interface Recorded {
  readonly moment: string;
  readonly figures: Answers;
  readonly history: Answers;
  readonly more: Answers;
}

export async function record(questions: Questions, open: Open, moment: string): Promise<Recorded> {
  return {
    moment,
    figures: await questions.askFigures(open),
    history: await questions.askHistory(open, moment),
    more: await questions.writeMore(open),
  };
}

/** The contents of `books.json.gz`. */
export interface BookSets {
  readonly killed: Recorded;
  readonly stopped: Recorded;
  readonly cluster: Recorded;
  /** After the release imported its own export. */
  readonly imported: Pick<Recorded, "figures" | "more">;
  /** From 0.4.0 on: the files that the release's tools wrote, by name. */
  readonly byTools?: Readonly<Record<string, Recorded>>;
  /** From 0.6.0 on: the three files that `restore` made of the cluster. */
  readonly restored?: Recorded;
  /** From 0.6.0 on: the name of the history that a server gave, by file. */
  readonly historyNames?: Readonly<Record<string, string>>;
}
