/**
 * The shell's messages for a failed statement: what was refused, which earlier statements ran, and where to resume. A
 * payment must not run twice, so every message states what has already been executed.
 */
import { CreateTransferStatus } from "../../client/records.ts";
import { TransferStatus, transferStatusTransient } from "../../protocol/status.ts";
import type { Fields, Row } from "./forms.ts";

/** A statement's position in a file, a pipe or a text. */
export interface Place {
  readonly line: number;
  /** Earlier statements on the same line were executed. */
  readonly shared: boolean;
}

const namedMax = 3;

/** Lists first the event that broke a chain: the other events only report that it was broken. */
export function refusalText(operation: string, rows: readonly Row[]): string {
  const refused = rows.filter(({ status }) => status !== "created" && status !== "exists");
  const causes = refused.filter(({ status }) => status !== "linked_event_failed");
  const named = [...causes, ...refused.filter((row) => !causes.includes(row))].slice(0, namedMax);
  const list = named.map(({ id, status }) => `id=${String(id)} ${String(status)}`).join(", ");
  const more = refused.length > named.length ? ", …" : "";
  return `${operation} refused ${refused.length} of ${rows.length}: ${list}${more}.`;
}

/**
 * @param done - Statements that were executed before it.
 * @param again - Events of the failed statement itself that were created under ids which are not written in it.
 * @param usedUp - Ids that are written in it, and would be refused for good.
 */
export function progressText(
  place: Place,
  done: number,
  again: readonly Fields[],
  usedUp: readonly string[],
): string {
  const before =
    done === 0
      ? "It was the first statement; nothing after it was executed."
      : `${done === 1 ? "1 statement before it was" : `${done} statements before it were`} executed, nothing after it.`;
  const where = place.shared ? `this statement on line ${place.line}` : `line ${place.line}`;
  const rest = place.shared ? "; those before it on that line are done" : "";
  const next =
    usedUp.length === 0
      ? `To continue, start again from ${where}${rest}.`
      : `${areUsedUp(usedUp)}: give ${where} ${usedUp.length === 1 ? "a new id" : "new ids"}, ` +
        `then continue from there${rest}.`;
  const ids = again.map((fields) => `id=${fields.wide("id")}`).join(", ");
  const twice =
    again.length === 0
      ? ""
      : ` Some of its events had no id and were created, as ${ids}: do not send them again.`;
  return `${before} ${next}${twice}\n`;
}

/** Ids that a refused transfer has used up permanently (docs/protocol/operations.md §11.7). */
export function usedUpIds(rows: readonly Row[]): string[] {
  const isUsedUp = ({ status }: Row): boolean => {
    const code = CreateTransferStatus[status as keyof typeof CreateTransferStatus];
    return code === TransferStatus.idAlreadyFailed || transferStatusTransient[code] === 1;
  };
  return rows.filter(isUsedUp).map(({ id }) => String(id));
}

function areUsedUp(ids: readonly string[]): string {
  const list = ids.slice(0, namedMax).join(", ") + (ids.length > namedMax ? ", …" : "");
  return ids.length === 1 ? `The id ${list} is used up` : `The ids ${list} are used up`;
}

/** The short message for users who can see the failed statement. */
export function usedUpText(ids: readonly string[]): string {
  return `${areUsedUp(ids)}: to try again, use ${ids.length === 1 ? "a new one" : "new ones"}.\n`;
}

export function skippedText(count: number): string {
  return `Not executed: the ${count === 1 ? "statement" : `${count} statements`} after it.\n`;
}
