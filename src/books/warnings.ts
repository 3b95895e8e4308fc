/**
 * The process warnings of the books.
 *
 * Invariant: a code never changes, because programs filter by it.
 */

export interface Notice {
  readonly code: `PACIOLI_${string}`;
  /** What the call does, and the explicit form. */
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

export function warnOfBook(book: string, { code, text }: Notice): void {
  warn({ code, text: `book ${book}: ${text}` });
}
