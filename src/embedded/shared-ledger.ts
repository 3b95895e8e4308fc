/**
 * The ledgers that `openBooks` opens. All books of one file share one ledger, which closes with the last of them.
 *
 * Invariants:
 * - `shared` has a ledger from the start of its opening until that fails, the ledger fails, or its last user leaves. A
 *   later user opens the file anew, and `openLedger` waits for a close in progress.
 * - Nothing is awaited between looking for a ledger and adding it, so concurrent users find each other.
 * - An open file is known by its identity, never by a path, which may lead to another file by now.
 */
import { realpathSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { DataFileError, DataFileErrorCode } from "../core/data-file-error.ts";
import { identityOf } from "./closing.ts";
import { inMemory, type Ledger, type LedgerOptions, openLedger, pathOf } from "./ledger.ts";
import type { LedgerShare } from "./open-ledger.ts";
import { ledgerOptionNames } from "./option-names.ts";
import { checkLedgerOptions } from "./options.ts";

const shared = new Set<SharedLedger>();

class SharedLedger {
  /** The options of each user, which are its own copy. */
  readonly users = new Set<LedgerOptions>();
  readonly opened: Promise<Ledger>;
  private readonly realPath: string;
  /** Null until it is open. */
  private file: string | null = null;

  constructor(
    path: string,
    private readonly options: LedgerOptions,
  ) {
    this.realPath = realPathOf(path);
    this.opened = this.open(path);
  }

  private async open(path: string): Promise<Ledger> {
    try {
      const ledger = await openLedger(path, {
        ...this.options,
        onRequest: (report) => this.forEachUser(({ onRequest }) => onRequest?.(report)),
        onFailure: (error) => {
          shared.delete(this);
          if ([...this.users].some(({ onFailure }) => !onFailure)) process.emitWarning(error);
          this.forEachUser(({ onFailure }) => onFailure?.(error));
        },
      });
      this.file = identityOf(this.realPath);
      return ledger;
    } catch (error) {
      shared.delete(this);
      throw isHeldHere(error) ? heldByOpenLedger(path) : error;
    }
  }

  /** One callback that throws does not keep the others from being called. */
  private forEachUser(call: (user: LedgerOptions) => void): void {
    const errors: unknown[] = [];
    for (const user of [...this.users]) {
      try {
        call(user);
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  isAt(path: string): boolean {
    const file = identityOf(path);
    if (this.file !== null) return file === this.file;
    if (realPathOf(path) === this.realPath) return true;
    return file !== null && file === identityOf(this.realPath);
  }

  /** An option that is left out accepts what the ledger has. */
  refuseOtherOptions(path: string, options: LedgerOptions): void {
    for (const name of ledgerOptionNames) {
      if (name === "onFailure" || name === "onRequest") continue;
      const wanted = options[name];
      const present = this.options[name] ?? (name === "largeJournal" ? false : undefined);
      if (wanted === undefined || wanted === present) continue;
      const state = present === undefined ? `without ${name}` : `with ${name}: ${present}`;
      throw new Error(
        `another book has '${path}' open ${state}, so this one cannot have ${name}: ${wanted}; ` +
          "give all books of a file the same options",
      );
    }
  }
}

/** Also for a file that does not exist yet. */
function realPathOf(path: string): string {
  try {
    return realpathSync.native(path);
  } catch {
    const full = resolve(path);
    const folder = dirname(full);
    return folder === full ? full : join(realPathOf(folder), basename(full));
  }
}

const isHeldHere = (error: unknown): boolean =>
  error instanceof DataFileError && error.message.includes("in use by this process itself");

function heldByOpenLedger(path: string): DataFileError {
  return new DataFileError(
    DataFileErrorCode.locked,
    `'${path}' is in use by this process itself; if openLedger opened it, pass that ledger to ` +
      "openBooks instead of the path, or else close it first.",
  );
}

/** Applications call this through open-ledger.ts. */
export async function shareLedger(place: string | URL, given: LedgerOptions): Promise<LedgerShare> {
  const path = pathOf(place, "openBooks(path): the path of the data file");
  const options = checkLedgerOptions(given, path === inMemory);
  if (path === inMemory) {
    const ledger = await openLedger(path, options);
    return { ledger, release: ledger.close };
  }
  const found = [...shared].find((each) => each.isAt(path));
  found?.refuseOtherOptions(path, options);
  const one = found ?? new SharedLedger(path, options);
  shared.add(one);
  one.users.add(options);
  const ledger = await one.opened;
  const release = async (): Promise<void> => {
    // The last user stays, to hear of a failure during the close.
    if (one.users.size > 1) {
      one.users.delete(options);
      return;
    }
    shared.delete(one);
    await ledger.close();
  };
  return { ledger, release };
}
