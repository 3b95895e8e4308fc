/** The points of a balance chart, in a bounded number of requests and as known at one moment. */
import { unitsOf } from "./amounts.ts";
import type { Balance, Day, Get, Moment, Page, StatementRow } from "./api.ts";
import type { Book } from "./book.ts";
import { addDays, dayMs } from "./days.ts";
import { period } from "./place.ts";

const statementPages = 3;
const samples = 52;

/** Null without entries in the period. @param single - No account is below the name, so its statement tells all. */
export async function balanceHistory(
  get: Get,
  book: Book,
  name: string,
  single: boolean,
  knownAt: Moment,
) {
  const { currency } = book;
  const dates = { ...period(), knownAt };
  const [first] = (await book.entries(get, { ...dates, account: name, order: "oldest", limit: 1 }))
    .items;
  if (first === undefined) return null;
  const end = book.activePeriod().through;
  const balances = new Map<Day, bigint>();
  const sample = async (through: Day) => {
    const { posted } = await get<Balance>(book.path("accounts", name, "balance"), {
      currency,
      through,
      knownAt,
      side: sideFor(book, name),
    });
    balances.set(through, unitsOf(posted));
  };
  const history = async (stepDays: number) => {
    await Promise.all([sample(dates.from ?? first.date), sample(end)]);
    const days = [...balances.keys()].sort();
    return { days, stepDays, units: days.map((day) => balances.get(day)!) };
  };

  let after: string | undefined;
  for (let asked = 0; single && asked < statementPages; asked += 1) {
    const page = await get<Page<StatementRow>>(book.path("accounts", name, "statement"), {
      ...dates,
      currency,
      after,
      limit: 1000,
    });
    for (const { date, balance } of page.items) balances.set(date, unitsOf(balance));
    after = page.next;
    if (after === undefined) return history(1);
  }
  balances.clear();
  const step = Math.max(1, Math.ceil((Date.parse(end) - Date.parse(first.date)) / dayMs / samples));
  for (let day = first.date; day < end; day = addDays(day, step)) await sample(day);
  return history(step);
}

/** A shared branch has the side of its limits. Another group with accounts of both sides is shown as in a trial balance. */
export const sideFor = ({ rules }: Book, name: string) =>
  rules.shared.sideOf(name) ?? (rules.isMixed(name) ? "debit" : undefined);
