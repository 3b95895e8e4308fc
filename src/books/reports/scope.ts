/** The accounts that a report covers, by `under`, `match` and `accountTags`, and where the ledger lists them. */
import type { Chart } from "../../protocol/books/chart.ts";
import { QueryFlag } from "../../protocol/books/format.ts";
import { type Query, sumsTag } from "../../protocol/books/items.ts";
import { isUnder } from "../input.ts";
import type { Dimension } from "../reads/asked-tags.ts";
import { type Branch, branchesOf } from "../reads/branches.ts";
import { NameTags } from "../reads/name-tags.ts";
import { type Selection, selectionOf } from "../reads/selection.ts";
import { forEachPage, type Visit, visitPage } from "../reads/totals.ts";
import type { Page } from "../transport/channel.ts";
import { type Question, reportTypes } from "./question.ts";
import type { Snapshot } from "./snapshot.ts";

export class Scope {
  /** All its accounts are at or below this name. Empty for the whole book. */
  readonly root: string;
  /** Those that have the accounts which the report needs. */
  readonly branches: readonly Branch[];
  private readonly selection: Selection | undefined;
  private readonly tags: NameTags | undefined;

  constructor(
    private readonly snapshot: Snapshot,
    private readonly chart: Chart,
    { kind, under, match, accountTags }: Question,
  ) {
    this.selection = match === undefined ? undefined : selectionOf("match", match);
    const prefix = this.selection?.prefix ?? "";
    this.root = isUnder(prefix, under) ? prefix : under;
    // The other kinds need all types, because they show the net income.
    this.branches =
      kind === "income" ? this.earningBranches() : [{ name: this.root, exact: false }];
    this.tags = accountTags && new NameTags(snapshot, accountTags);
  }

  /** If the question asks about the tags of accounts, this must end before any account is visited. */
  async readTags(): Promise<void> {
    await this.tags?.readBranches(this.branches);
  }

  earningBranches(): Branch[] {
    return branchesOf(this.chart, reportTypes.income, this.root);
  }

  /** The tags of a query for totals that are wanted down to this depth. No sum may hide a name that decides. */
  sumsTo(depth: number | undefined): string[] {
    if (depth === undefined || this.tags !== undefined) return [];
    return [sumsTag + Math.max(depth, this.selection?.depth ?? 0)];
  }

  /** Visits the totals of these branches. @param isEnough - Asked after each page. */
  async forEachIn(
    branches: readonly Branch[],
    query: Omit<Query, "kind">,
    visit: Visit,
    isEnough?: () => boolean,
  ): Promise<void> {
    const read = ({ name, exact }: Branch): Promise<bigint> => {
      const own = { ...query, text: name, flags: exact ? QueryFlag.exact : 0 };
      return forEachPage(this.snapshot, own, (page) => this.visitPage(page, name, visit), isEnough);
    };
    await Promise.all(branches.map(read));
  }

  visitPage(page: Page, under: string, visit: Visit): Promise<void> | void {
    const names = (): string[] => {
      const found: string[] = [];
      visitPage(page, under, (name) => void found.push(name));
      return found;
    };
    return this.knowing(names, () => visitPage(page, under, visit));
  }

  /** Calls `use` while `dimensionOf` knows these accounts. */
  knowing(accounts: () => readonly string[], use: () => void): Promise<void> | void {
    if (this.tags === undefined) return use();
    return this.tags.knowing(() => accounts().filter((name) => this.hasName(name)), use);
  }

  /** Only within a visit or `knowing`. Undefined if the report does not cover the account. */
  dimensionOf(name: string): Dimension | undefined {
    if (!this.hasName(name)) return undefined;
    return this.tags === undefined ? null : this.tags.dimensionOf(name);
  }

  private hasName(name: string): boolean {
    return isUnder(name, this.root) && this.selection?.has(name) !== false;
  }
}
