/**
 * The process warnings of the books, and what `strict` makes of those about ambiguous calls (docs/guide/strict.md).
 *
 * Invariant: a code never changes, because programs filter by it.
 */
import { Refused } from "../protocol/books/refused.ts";

export interface Notice {
  readonly code: `PACIOLI_${string}`;
  /** What the call does, and the explicit form. It is also the message of a refusal. */
  readonly text: string;
  /** A process gets one warning of each kind. Default: the text. */
  readonly kind?: string;
}

const warned = new Set<string>();

export function warn({ code, text, kind = text }: Notice): void {
  warned.add(kind);
  process.emitWarning(text, "PacioliWarning", code);
}

export function warnOnce(notice: Notice): void {
  if (!warned.has(notice.kind ?? notice.text)) warn(notice);
}

/** What a book does about an ambiguous call. Our own tools are silent: their user cannot change their calls. */
export class Strictness {
  static readonly silent = new Strictness(false);
  static readonly warning = new Strictness(false);
  static readonly strict = new Strictness(true);

  private constructor(
    private readonly refuses: boolean,
    readonly ofEveryEntry: Refused | null = null,
  ) {}

  /** For one call of a strict book, whose options are ambiguous. */
  static refusingEntries(refusal: Refused): Strictness {
    return new Strictness(true, refusal);
  }

  /** For what `strict` allows too. */
  warn(notice: Notice): void {
    if (this !== Strictness.silent) warnOnce(notice);
  }

  /** Null if the call may go on. */
  refusalOf(notice: Notice): Refused | null {
    if (this.refuses) return new Refused("malformed", notice.text);
    this.warn(notice);
    return null;
  }

  /** @throws {Refused} if the book is strict. */
  check(notice: Notice): void {
    const refusal = this.refusalOf(notice);
    if (refusal !== null) throw refusal;
  }
}
