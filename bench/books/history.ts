/**
 * What history adds to reads and to a start, in an embedded ledger. Each figure comes from a new process, so the first
 * read has nothing in memory. Times are CPU time of all threads.
 */
import { strictEqual } from "node:assert";
import { execFileSync } from "node:child_process";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type * as library from "../../src/books/index.ts";
import { projectRoot } from "../../src/service/project-root.ts";
import { temporaryFolder } from "../peers/processes.ts";

type Books = library.Books;

interface Load {
  readonly title: string;
  readonly counts: readonly number[];
  write(books: Books, index: number): Promise<unknown>[];
  /** Without it, the start is measured. */
  read?(books: Books): Promise<void>;
}

const lines = (index: number) => [
  { debit: "bank", credit: `wallets:${index % 1000}`, amount: "1.00 USD" },
];

const loads: readonly Load[] = [
  {
    title: "one open hold beside ended ones",
    counts: [2000, 200_000],
    write: (books, index) => [
      books.post(`cart-${index}`, { hold: {}, lines: lines(index) }),
      ...(index === 50 ? [] : [books.post(`paid-${index}`, { settles: `cart-${index}` })]),
    ],
    async read(books) {
      strictEqual((await books.entries({ state: "held" }).page()).items.length, 1);
    },
  },
  {
    title: "a start after a clean close, with entries",
    counts: [0, 100_000],
    write: (books, index) => [books.post(`sale-${index}`, { lines: lines(index) })],
  },
];

async function cpuMsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** In the child process. With a count it fills the file, and otherwise it prints its figures. */
async function runChild([root, file, load, count]: string[]): Promise<void> {
  const { write, read } = loads[Number(load)]!;
  const { openBooks }: typeof library = createRequire(self)(join(root!, "dist/entry/books.cjs"));
  let books!: Books;
  const startMs = await cpuMsOf(async () => {
    books = await openBooks(file!);
  });
  if (count !== undefined) {
    const accounts = { bank: { type: "asset" }, "wallets:*": { type: "liability" } } as const;
    await books.define({ zone: "UTC", currencies: { USD: 2 }, accounts });
    for (let first = 0; first < Number(count); first += 1000) {
      const length = Math.min(1000, Number(count) - first);
      await Promise.all(Array.from({ length }, (_, at) => write(books, first + at)).flat());
    }
  } else if (read === undefined) {
    console.log(JSON.stringify([startMs]));
  } else {
    const firstMs = await cpuMsOf(() => read(books));
    const laterMs = await cpuMsOf(async () => {
      for (let time = 0; time < 10; time += 1) await read(books);
    });
    console.log(JSON.stringify([firstMs, laterMs / 10]));
  }
  await books.close();
}

const self = fileURLToPath(import.meta.url);

/** @param against - Another built checkout. */
export function measureHistory(scale: number, rounds: number, against?: string): void {
  for (const [load, { title, counts }] of loads.entries()) {
    for (const count of counts.map((each) => Math.ceil(each * scale))) {
      for (const root of against === undefined ? [projectRoot] : [projectRoot, against]) {
        const file = join(temporaryFolder(tmpdir()), "ledger");
        const child = (...more: string[]): string =>
          String(execFileSync(process.execPath, [self, root, file, String(load), ...more]));
        child(String(count));
        const runs = Array.from({ length: rounds }, (): number[] => JSON.parse(child()));
        const medians = runs[0]!.map((_, at) => {
          const sorted = runs.map((run) => run[at]!).sort((a, b) => a - b);
          return `${sorted[rounds >> 1]!.toFixed(1)} ms`;
        });
        const build = root === projectRoot ? "" : ", other build";
        console.log(`${title} (${count})${build}: ${medians.join(" at first, then ")}`);
      }
    }
  }
}

if (process.argv[1] === self) await runChild(process.argv.slice(2));
