/**
 * Finds the date and the amount of a statement by its first rows, if it has no header or unknown names.
 *
 * Invariant: a result is certain only if no other column could be the amount. Any other is only advice.
 */
import {
  bankSideOf,
  isFigureLike,
  isMoneyLike,
  isNegative,
} from "../../formats/columns/cell-kinds.ts";
import type { Column, ColumnFile } from "../../formats/columns/column-file.ts";
import type { Role } from "./statement-names.ts";

export interface Proposal {
  readonly roles: Partial<Record<Role, Column<Role>>>;
  readonly isCertain: boolean;
}

interface Values {
  readonly column: Column<Role>;
  /** One for each row. */
  readonly texts: readonly string[];
}

const nothing: Proposal = { roles: {}, isCertain: false };

/** In hundredths. It is exact enough to compare columns. */
function roughly(text: string): number {
  const [, whole = "", decimals = ""] = /(\d[\d.,'’ ]*?)(?:[.,](\d\d?))?\D*$/.exec(text) ?? [];
  const size = Number(whole.replace(/\D/g, "") + decimals.padEnd(2, "0"));
  return isNegative(text) ? -size : size;
}

/**
 * Whether each balance is its neighbor's plus a change, whichever end the file begins with. Balances before each row
 * count only beside an amount with a sign, because they look like those after it with the sides exchanged.
 */
function follows({ texts }: Values, { roles, changes, isSigned }: Reading): boolean {
  const balances = texts.map(roughly);
  const steps = balances.slice(1).map((balance, at) => balance - balances[at]!);
  const fits = (next: number): boolean =>
    steps.every((step, at) => step === changes[at + next]) ||
    steps.every((step, at) => -step === changes[at + 1 - next]);
  return steps.length > 0 && (fits(1) || (isSigned && "amount" in roles && fits(0)));
}

const most = ({ texts }: Values, fits: (text: string) => boolean): boolean =>
  2 * texts.filter(fits).length > texts.length;

export class RolesByValues {
  private readonly all: readonly Values[];

  constructor(private readonly file: ColumnFile<Role>) {
    const rows = file.sample.filter((cells) => cells.some(isFigureLike));
    this.all = file.columns.map((column) => ({
      column,
      texts: rows.map((cells) => cells[column.at] ?? ""),
    }));
  }

  /** Of several, the first is the day of booking or of the payment. Neither changes an amount. */
  date(): Proposal {
    const first = this.free.find((values) => most(values, this.file.isDate));
    if (first === undefined) return nothing;
    return { roles: { date: first.column }, isCertain: first.texts.every(this.file.isDate) };
  }

  /** The column with the most letters. */
  memo(): Column<Role> | undefined {
    const letters = ({ texts }: Values): number => texts.join("").replace(/\P{L}/gu, "").length;
    const texts = this.free.filter((values) => letters(values) > 3 * values.texts.length);
    return texts.sort((a, b) => letters(b) - letters(a))[0]?.column;
  }

  amount(): Proposal {
    const figures = this.all.filter(
      ({ column, texts }) =>
        [undefined, "debit", "credit", "balance", "skip"].includes(column.role) &&
        texts.some((text) => isMoneyLike(text) && !this.file.isDate(text)) &&
        texts.every((text) => text === "" || isFigureLike(text)),
    );
    const amounts = figures.filter(({ column }) => !["balance", "skip"].includes(column.role!));
    const readings = [...this.singles(amounts), ...pairs(amounts)];
    const proven = readings.flatMap((reading): Proposal["roles"][] =>
      figures
        .filter(
          ({ column }) => column.role !== "skip" && !Object.values(reading.roles).includes(column),
        )
        .filter((values) => !values.texts.includes("") && follows(values, reading))
        .map(({ column }) => ({ ...reading.roles, balance: column })),
    );
    const [roles, other] = proven;
    // A debt may be shown with either sign, so a balance only confirms the usual order of debit and credit.
    if (roles && !other && (roles.debit?.at ?? 0) <= (roles.credit?.at ?? 0))
      return { roles, isCertain: !roles.side && figures.length === Object.keys(roles).length };
    const likely = readings.filter(({ isSigned, roles }) => isSigned || "amount" in roles);
    const [only] = likely;
    if (likely.length !== 1 || amounts.length > Object.keys(only!.roles).length) return nothing;
    return {
      roles: only!.roles,
      isCertain: only!.isSigned && "amount" in only!.roles && figures.length === amounts.length,
    };
  }

  private get free(): Values[] {
    return this.all.filter(({ column }) => column.role === undefined);
  }

  private *singles(amounts: readonly Values[]): Generator<Reading> {
    if (this.file.column("debit") || this.file.column("credit")) return;
    const side = this.free.find(({ texts }) => texts.every(bankSideOf));
    for (const { column, texts } of amounts.filter(({ texts }) => !texts.includes(""))) {
      const changes = texts.map(roughly);
      const isSigned = changes.some((change) => change < 0);
      if (isSigned || side === undefined) yield { roles: { amount: column }, changes, isSigned };
      else {
        yield {
          roles: { amount: column, side: side.column },
          changes: changes.map((size, at) =>
            bankSideOf(side.texts[at]!) === "debit" ? -size : size,
          ),
          isSigned,
        };
      }
    }
  }
}

interface Reading {
  readonly roles: Proposal["roles"];
  readonly changes: readonly number[];
  /** A minus, or a known name, shows which way the money went. */
  readonly isSigned: boolean;
}

/** Each row has a figure in exactly one of the two columns. */
function* pairs(amounts: readonly Values[]): Generator<Reading> {
  const may = ({ column }: Values, role: Role): boolean => (column.role ?? role) === role;
  for (const debit of amounts.filter((values) => may(values, "debit"))) {
    for (const credit of amounts.filter((values) => may(values, "credit"))) {
      const [debits, credits] = [debit.texts.map(roughly), credit.texts.map(roughly)];
      if (debits.some((size, at) => (size === 0) === (credits[at] === 0))) continue;
      if (credits.some((size) => size < 0)) continue;
      yield {
        roles: { debit: debit.column, credit: credit.column },
        changes: debits.map((size, at) => credits[at]! - Math.abs(size)),
        isSigned:
          debits.every((size) => size <= 0) ||
          (debit.column.role ?? credit.column.role) !== undefined,
      };
    }
  }
}
