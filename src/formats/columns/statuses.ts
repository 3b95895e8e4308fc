/** Tells from a row's status whether it moved money. A word with two meanings, such as "Authorized", is unknown. */
import { UserError } from "../../core/user-error.ts";
import { shown } from "../tables/table.ts";
import { nameKey, wordKey, wordTable } from "./cell-kinds.ts";

const meanings = ["posted", "pending", "failed", "memo"] as const;
export type Status = (typeof meanings)[number];

const known = wordTable<Status>({
  // A payment that was refunded or reversed did move money, and another row takes it back.
  posted: `*, C, R, Posted, Booked, Book, Completed, Complete, Cleared, Reconciled, Settled, Paid, Succeeded, Success,
    Successful, Processed, Executed, Done, OK, Confirmed, Approved, Captured, Sent, Received, Issued, Available,
    Refunded, Partially refunded, Reversed, Gebucht, Umsatz gebucht, Abgeschlossen, Ausgeführt, Terminé, Effectué,
    Exécuté, Comptabilisé, Completado, Realizado, Concluído, Contabilizzato, Eseguito, Completato, Voltooid, Geboekt,
    Bokförd, Utförd, Bokført, Udført, Zaksięgowana, Zrealizowana, Provedeno, Исполнено, 交易成功, 支付成功`,
  pending: `Pending, Pdng, Processing, In progress, In transit, Hold, On hold, Held, Reserved, Scheduled, Unposted,
    Not posted, Unsettled, Awaiting, Draft, Vorgemerkt, Umsatz vorgemerkt, Ausstehend, In Bearbeitung, En attente,
    En cours, Pendiente, Pendente, In attesa, In sospeso, Non contabilizzato, In behandeling, Gereserveerd,
    Reserverat, Reservert, Reserveret, Venter, Oczekująca, Blokada, Függőben, В обработке`,
  failed: `Failed, Failure, Declined, Denied, Rejected, Refused, Cancelled, Canceled, Reverted, Void, Voided, Expired,
    Deleted, Unsuccessful, Abgelehnt, Fehlgeschlagen, Abgebrochen, Refusé, Refusée, Rejeté, Annulé, Annulée, Échoué,
    Rechazado, Rechazada, Denegado, Cancelado, Cancelada, Fallido, Recusado, Rifiutato, Annullato, Geweigerd, Mislukt,
    Geannuleerd, Odrzucona, Отклонено, 交易关闭, 交易失败`,
  memo: "Memo, Memo only, Informational, Information only",
});

const yes = /^(?:true|yes|y|x|1)$/i;
const no = /^(?:false|no|n|0)$/i;

export class Statuses {
  private readonly chosen = new Map<string, Status>();

  /** @param option - Each is `MEANING=WORD`, or several with commas between. @throws {UserError} */
  constructor(option: readonly string[] = []) {
    for (const pair of option.flatMap((pairs) => pairs.split(/,(?= ?\w+ ?=)/))) {
      const [start, ...rest] = pair.split("=");
      const meaning = meanings.find((each) => each === start!.trim());
      const word = rest.join("=").trim();
      if (meaning === undefined || word === "") {
        throw new UserError(
          `--statuses has ${shown(pair)}; write MEANING=WORD, with one of the meanings ${meanings.join(", ")}.`,
        );
      }
      this.chosen.set(nameKey(word) || word, meaning);
    }
  }

  /** Of a cell in any column: the whole text must be the word, or say yes in a column such as `Pending`. */
  ofWord(text: string, columnName = ""): Status | undefined {
    if (!yes.test(text) && !no.test(text)) return known.get(wordKey(text));
    const named = known.get(wordKey(columnName.replace(/^is[ _]?/i, "")));
    if (named !== "pending" && named !== "failed") return undefined;
    return yes.test(text) ? named : "posted";
  }

  /** Of a cell in a column of statuses, where a reason may follow the word. An empty one is posted. */
  of(text: string, columnName = ""): Status | undefined {
    if (text === "") return "posted";
    const chosen = this.chosen.size === 0 ? undefined : this.chosen.get(nameKey(text) || text);
    const whole = chosen ?? this.ofWord(text, columnName);
    if (whole !== undefined) return whole;
    // "Sent for approval" is not sent.
    const first = this.ofWord(/^\p{L}*/u.exec(text)![0]);
    return first === "posted" ? undefined : first;
  }
}

/** The end of a sentence. */
export const unknownStatusText = (words: readonly string[]): string =>
  `it is not known whether a row with ${words.map(shown).join(" or ")} moved money; say so for each word, as in --statuses=posted=WORD,pending=WORD,failed=WORD`;
