/**
 * The tags of accounts at one moment. An account that lacks a tag takes it from the nearest name above that has it, which
 * may be a group.
 *
 * Invariants:
 * - No later change of settings shows, although the ledger looks up only a name's newest ones.
 * - Of a branch, it keeps only the names that have an asked tag themselves.
 */
import { skipRecord } from "../../protocol/books/decode.ts";
import { ItemKind, recordLayout } from "../../protocol/books/format.ts";
import { wideAt } from "../../protocol/books/integers.ts";
import { accountNameAt, settingsAt } from "../../protocol/books/records.ts";
import { lineageOf } from "../../protocol/books/rules.ts";
import type { Words } from "../../protocol/books/words.ts";
import { itemsOf, lookUpAll, type ReadChannel } from "../transport/channel.ts";
import { type AskedTag, type Dimension, dimensionOf } from "./asked-tags.ts";
import type { Branch } from "./branches.ts";
import { pagesAhead, skipListed } from "./lists.ts";

const head = recordLayout.word;
const pageNames = 4096;

export class NameTags {
  /** For each asked tag, by name. */
  private readonly values: Map<string, string>[];
  private readonly lookedUp = new Set<string>();

  /** @param snapshot - Gives all reads one moment. */
  constructor(
    private readonly snapshot: Pick<ReadChannel, "read">,
    private readonly asked: readonly AskedTag[],
  ) {
    this.values = asked.map(() => new Map());
  }

  /** Learns the tags of all accounts in these branches. */
  async readBranches(branches: readonly Branch[]): Promise<void> {
    const whole = branches.filter(({ exact }) => !exact);
    await Promise.all([
      this.readNames(
        branches.flatMap(({ name, exact }) => (exact ? name : (lineageOf(name).at(-2) ?? []))),
      ),
      lookUpAll(whole, ({ name }) => this.list(name)),
    ]);
  }

  /** Learns the tags of these accounts. */
  async readNames(names: readonly string[]): Promise<void> {
    const unknown = new Set(names.flatMap(lineageOf)).difference(this.lookedUp);
    for (const name of unknown) this.lookedUp.add(name);
    await lookUpAll([...unknown], (name) => this.lookUp(name));
  }

  /** Of an account whose tags were read. Undefined if it does not pass the filter. */
  dimensionOf(account: string): Dimension | undefined {
    return dimensionOf(
      this.asked,
      this.values.map((byName) => nearest(byName, account)),
    );
  }

  private async lookUp(name: string): Promise<void> {
    const page = await this.snapshot.read({ kind: ItemKind.readSettings, text: name });
    if (page.count === 0) return;
    const reader = page.items();
    const { memory } = reader;
    const at = skipRecord(reader);
    if (wideAt(memory.words, at + head.time) <= page.next.knownAt) this.keep(name, memory, at);
    // Only the list of names knows the settings that these have replaced.
    else if (memory.words[at + head.sequence]! > 0) await this.list(name, true);
  }

  /** @param exact - Without the names below. */
  private async list(text: string, exact = false): Promise<void> {
    const query = { kind: ItemKind.listNames, text, limit: pageNames };
    for await (const page of pagesAhead(this.snapshot, query)) {
      const { memory } = page.items();
      for (const at of itemsOf(page, skipListed)) {
        const name = accountNameAt(memory, at);
        if (exact && name !== text) continue;
        this.keep(name, memory, at);
        if (exact) return;
      }
    }
  }

  private keep(name: string, memory: Words, at: number): void {
    const { tags } = settingsAt(memory, at);
    if (tags === undefined) return;
    for (const [index, tag] of this.asked.entries())
      if (Object.hasOwn(tags, tag.name)) this.values[index]!.set(name, tags[tag.name]!);
  }
}

function nearest(byName: ReadonlyMap<string, string>, account: string): string | undefined {
  for (let end = account.length; end > 0; end = account.lastIndexOf(":", end - 1)) {
    const value = byName.get(account.slice(0, end));
    if (value !== undefined) return value;
  }
  return undefined;
}
