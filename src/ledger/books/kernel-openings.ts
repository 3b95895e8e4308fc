/**
 * Prepares the entries that open accounts for the kernel. The kernel knows no chart, so it gets a *form* for each rule and
 * currency: the row of an account that has that type and those limits, and nothing else.
 *
 * Invariant: an item stays ready only if each of its new accounts has a name without a record, which no earlier item of the
 * request names. So the name is still unused when the item's turn comes. Nor may the account lie in a branch that the item
 * guards, because the kernel judges a branch by one account, nor below a name that freezes or limits it.
 */
import { copyWords } from "../../core/copy-words.ts";
import type { Rule } from "../../protocol/books/chart.ts";
import { roomMax } from "../../protocol/books/envelope.ts";
import { accountTypes } from "../../protocol/books/format.ts";
import { lineageOf } from "../../protocol/books/rules.ts";
import { textAt } from "../../protocol/books/words.ts";
import { applyRule, bookAccountLayout, bookAccountWords, writeNameKey } from "./book-accounts.ts";
import type { Book } from "./directory.ts";
import { none, type Work } from "./disk.ts";
import { loadAbove } from "./frozen-branches.ts";
import { ItemState, type KernelMemory } from "./kernel-memory.ts";
import { keyWords, lengthOfParts } from "./keys.ts";
import type { BookParts } from "./parts.ts";
import { KeyPlaces } from "./places.ts";

const field = bookAccountLayout.word;

export class KernelOpenings {
  private readonly names = new KeyPlaces(roomMax);
  /** By account key: 1 if the account is new, and its name is unused until then. */
  private readonly isUnused = new Uint8Array(roomMax);
  /** The names above the request's new accounts, and whether each freezes or limits them. */
  private readonly binds = new Map<string, boolean>();
  /** By form. */
  private readonly rules: Rule[] = [];
  /** By item: the accounts that it opens. */
  private readonly opens: Uint8Array;
  private readonly nameKey = new Uint32Array(keyWords);
  private readonly time = new Uint32Array(2);

  constructor(
    private readonly parts: BookParts,
    private readonly memory: KernelMemory,
  ) {
    this.opens = new Uint8Array(memory.state.length);
  }

  /** After `EntryKernel.sift`, and after the names of the new ones among the request's first `accounts` were looked up. */
  *plan(book: Book, items: number, accounts: number): Work {
    const { opens, time } = this;
    const { plain, disk } = this.parts;
    const { state, itemLines, itemTime } = this.memory;
    this.findUnused(accounts);
    if (this.parts.coversBranches && book.freezes > 0) yield* this.leaveBound(book, items);
    this.rules.length = 0;
    for (let item = 0; item < items; item += 1) {
      opens[item] = state[item] === ItemState.ready ? this.giveForms(book, item) : 0;
      copyWords(time, 0, itemTime, 2 * item, 2);
      for (let open = 0; open < opens[item]!; open += 1)
        plain.wantAccountId(time, itemLines[item]! + open);
    }
    yield* disk.bring();
    for (let item = 0; item < items; item += 1) {
      copyWords(time, 0, itemTime, 2 * item, 2);
      for (let open = 0; open < opens[item]!; open += 1)
        if (!plain.lacksAccountId(time, itemLines[item]! + open)) state[item] = ItemState.forTwin;
    }
  }

  /** Leaves the items to the twin that open an account below a name which freezes or limits it. */
  private *leaveBound(book: Book, items: number): Work {
    const { parts, binds } = this;
    const { memory } = parts.envelope;
    const { state, itemAccount, itemPlaces, accountRows, accountNames } = this.memory;
    for (let item = 0; item < items; item += 1) {
      const first = itemAccount[item]!;
      for (
        let at = first;
        state[item] === ItemState.ready && at < first + itemPlaces[item]!;
        at += 1
      ) {
        if (accountRows[at] !== none) continue;
        const nameAt = accountNames[at]!;
        for (const [depth, name] of lineageOf(this.nameOf(at)).slice(0, -1).entries()) {
          const length = lengthOfParts(memory, nameAt, depth + 1);
          if (!binds.has(name))
            binds.set(name, (yield* loadAbove(parts, book, memory, nameAt, length)) !== 0);
          if (binds.get(name)) state[item] = ItemState.forTwin;
        }
      }
    }
    binds.clear();
  }

  /** It includes the accounts of the twin's items, which open names too. */
  private findUnused(accounts: number): void {
    const { names, nameKey } = this;
    const { accountRows, accountKeys, accountCurrencies } = this.memory;
    names.clear(accounts);
    for (let account = 0; account < accounts; account += 1) {
      if (accountRows[account] !== none) continue;
      writeNameKey(nameKey, accountKeys, account * keyWords, accountCurrencies[account]!);
      const { count } = names;
      const isFirst = names.place(nameKey, 0) === count;
      this.isUnused[account] = isFirst && this.parts.index.isKnownAbsent(nameKey) ? 1 : 0;
    }
  }

  /** Returns the number of the item's new accounts, or leaves it to the twin and returns 0. */
  private giveForms(book: Book, item: number): number {
    const { state, itemAccount, itemPlaces, accountRows, accountForms } = this.memory;
    const first = itemAccount[item]!;
    let opens = 0;
    for (let account = first; account < first + itemPlaces[item]!; account += 1) {
      if (accountRows[account] !== none) continue;
      const mayOpen = this.isUnused[account] === 1 && !this.isBelowGuard(item, account);
      const form = mayOpen ? this.formOf(book, account) : none;
      if (form === none) {
        state[item] = ItemState.forTwin;
        return 0;
      }
      accountForms[account] = form;
      opens += 1;
    }
    return opens;
  }

  private isBelowGuard(item: number, account: number): boolean {
    const { itemAccount, itemPlaces, itemBranches, accountCurrencies } = this.memory;
    for (let place = 0; place < itemPlaces[item]!; place += 1) {
      if (((itemBranches[item]! >>> place) & 1) === 0) continue;
      const guarded = itemAccount[item]! + place;
      if (accountCurrencies[guarded] !== accountCurrencies[account]) continue;
      if (this.nameOf(account).startsWith(`${this.nameOf(guarded)}:`)) return true;
    }
    return false;
  }

  private nameOf(account: number): string {
    return textAt(this.parts.envelope.memory, this.memory.accountNames[account]!);
  }

  /** Returns `none` if the account has no rule or would join a sum, or if all forms are taken. */
  private formOf(book: Book, account: number): number {
    const { rules } = this;
    const { forms, formLedgers, accountCurrencies } = this.memory;
    const { shared } = book.rules;
    const name = this.nameOf(account);
    const rule = book.rules.of(name);
    if (rule === null || (!shared.isEmpty && shared.depthsOf(name).length > 0)) return none;
    const currency = accountCurrencies[account]!;
    for (let form = 0; form < rules.length; form += 1) {
      if (rules[form] === rule && forms[form * bookAccountWords + field.currency] === currency)
        return form;
    }
    if (rules.length === formLedgers.length) return none;
    const at = rules.length * bookAccountWords;
    forms.fill(0, at, at + bookAccountWords);
    forms[at + field.currency] = currency;
    forms[at + field.type] = accountTypes.indexOf(rule.type) + 1;
    if (this.parts.coversBranches) forms[at + field.freezes] = book.freezes;
    applyRule(forms, at, book, rule);
    formLedgers[rules.length] = book.ledgers[currency]!;
    return rules.push(rule) - 1;
  }
}
