/**
 * The tags of accounts at one moment. An account that lacks a tag takes it from the nearest name above that has it, which
 * may be a group.
 *
 * A list of all names is the fastest way to learn them. If too many have an asked tag to keep, it looks up the names of
 * each page of accounts instead.
 *
 * Invariants:
 * - No later change of settings shows, although the ledger looks up only a name's newest ones.
 * - It holds no more than its budgets and the names of one page, whatever the size of the book.
 */
import { skipRecord } from "../../protocol/books/decode.ts";
import { colon } from "../../protocol/books/entry.ts";
import { ItemKind, recordHeadWords, recordLayout } from "../../protocol/books/format.ts";
import { wideAt } from "../../protocol/books/integers.ts";
import { accountNameAt, settingsAt } from "../../protocol/books/records.ts";
import { lineageOf } from "../../protocol/books/rules.ts";
import { textWords, type Words } from "../../protocol/books/words.ts";
import { itemsOf, lookUpAll, type ReadChannel } from "../transport/channel.ts";
import { type AskedTag, type Dimension, dimensionOf } from "./asked-tags.ts";
import type { Branch } from "./branches.ts";
import { pagesAhead, skipListed } from "./lists.ts";

const head = recordLayout.word;
const pageNames = 4096;
/** What a map needs for a name and its value, beside their characters. */
const entryBytes = 80;

/** Tests shrink these. */
export const nameBudgets = {
  /** Of the listed names that have an asked tag: about 280,000 short ones. */
  listedBytes: 2 ** 25,
  /** The names that were looked up for earlier pages. Other columns and later entries often need them again. */
  lookedUp: 2 ** 14,
};

export class NameTags {
  /** For each asked tag, by name. */
  private readonly values: Map<string, string>[];
  private readonly lookedUp = new Set<string>();
  private bytes = 0;
  /** No longer name has an asked tag. Usually that spares the accounts of tagged groups a look at their own names. */
  private longest = 0;
  private isListed = false;
  /** The last call of `knowing`. */
  private turn: Promise<unknown> = Promise.resolve();

  /** @param snapshot - Gives all reads one moment. */
  constructor(
    private readonly snapshot: Pick<ReadChannel, "read">,
    private readonly asked: readonly AskedTag[],
  ) {
    this.values = asked.map(() => new Map());
  }

  /** Learns the tags of all accounts in these branches, if they fit. No others may be asked for afterwards. */
  async readBranches(branches: readonly Branch[]): Promise<void> {
    const whole = branches.filter(({ exact }) => !exact);
    await Promise.all([
      this.readNames(
        branches.flatMap(({ name, exact }) => (exact ? name : (lineageOf(name).at(-2) ?? []))),
      ),
      lookUpAll(whole, ({ name }) => this.list(name)),
    ]);
    this.isListed = !this.isFull;
    if (this.isFull) this.forget();
  }

  /** Calls `use` while these accounts' tags are known. Calls run one at a time, because each may drop older tags. */
  async knowing<T>(accounts: () => readonly string[], use: () => T): Promise<T> {
    if (this.isListed) return use();
    const result = this.turn.then(async () => {
      if (this.lookedUp.size > nameBudgets.lookedUp) this.forget();
      await this.readNames(accounts());
      return use();
    });
    this.turn = result;
    return result;
  }

  /** Only within `knowing`. Undefined if it does not pass the filter. */
  dimensionOf(account: string): Dimension | undefined {
    return dimensionOf(
      this.asked,
      this.values.map((byName) => nearest(byName, account, this.longest)),
    );
  }

  private get isFull(): boolean {
    return this.bytes > nameBudgets.listedBytes;
  }

  private forget(): void {
    for (const kept of [this.lookedUp, ...this.values]) kept.clear();
  }

  private async readNames(names: readonly string[]): Promise<void> {
    const unknown = new Set(names.flatMap(lineageOf)).difference(this.lookedUp);
    for (const name of unknown) this.lookedUp.add(name);
    await lookUpAll([...unknown], (name) => this.lookUp(name));
  }

  private async lookUp(name: string): Promise<void> {
    const page = await this.snapshot.read({ kind: ItemKind.readSettings, text: name });
    if (page.count === 0) return;
    const reader = page.items();
    const { memory } = reader;
    const at = skipRecord(reader);
    if (wideAt(memory.words, at + head.time) <= page.next.knownAt) this.keep(memory, at);
    // Only the list of names knows the settings that these have replaced.
    else if (memory.words[at + head.sequence]! > 0) await this.list(name, true);
  }

  /** @param exact - Without the names below. */
  private async list(text: string, exact = false): Promise<void> {
    const query = { kind: ItemKind.listNames, text, limit: pageNames };
    for await (const page of pagesAhead(this.snapshot, query)) {
      const { memory } = page.items();
      for (const at of itemsOf(page, skipListed)) {
        if (exact && accountNameAt(memory, at) !== text) continue;
        this.keep(memory, at);
        if (exact) return;
      }
      if (!exact && this.isFull) return;
    }
  }

  private keep(memory: Words, at: number): void {
    const nameAt = at + recordHeadWords;
    const jsonBytes = memory.words[nameAt + textWords(memory.words, nameAt)];
    // Most names are accounts without settings, which need no parsing.
    if (jsonBytes === "{}".length) return;
    const { tags } = settingsAt(memory, at);
    if (tags === undefined) return;
    const name = accountNameAt(memory, at);
    for (const [index, tag] of this.asked.entries()) {
      if (!Object.hasOwn(tags, tag.name)) continue;
      const value = tags[tag.name]!;
      this.values[index]!.set(name, value);
      this.longest = Math.max(this.longest, name.length);
      this.bytes += entryBytes + 2 * (name.length + value.length);
    }
  }
}

function nearest(
  byName: ReadonlyMap<string, string>,
  account: string,
  longest: number,
): string | undefined {
  for (let end = Math.min(account.length, longest); end > 0; end -= 1) {
    if (end < account.length && account.charCodeAt(end) !== colon) continue;
    const value = byName.get(account.slice(0, end));
    if (value !== undefined) return value;
  }
  return undefined;
}
