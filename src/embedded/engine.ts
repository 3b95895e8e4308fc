/** The interface of what runs a ledger's replica: over a data file (`Server`), or in memory (`MemoryEngine`). */
import type { BackupSource } from "../server/backup-source/backup-source.ts";
import type { LocalBus } from "./local-bus.ts";

export interface EngineEvents {
  /** The replica is ready for requests. */
  onOpened(bus: LocalBus, cluster: Uint32Array): void;
  /** Reports a problem that needs an operator's attention. */
  onWarning(text: string): void;
  /** Opening the file failed after a wait. Without a wait, the same error is thrown instead. */
  onRefused(error: unknown): void;
  /** Called once when the engine ends: with null after `stop`, otherwise with a one-sentence reason. */
  onStopped(error: string | null): void;
}

export interface Engine {
  /** Null for a ledger in memory. */
  backups(): BackupSource | null;
  /** Whether a move or an exact import is unfinished. */
  awaitsCopies(): boolean;
  stop(): void;
}

/** What a backup needs of an open ledger. */
export interface BackupAccess {
  readonly engine: Engine;
  readonly cluster: Uint32Array;
  /** Aborts when the ledger closes or fails, after which the engine answers nothing. */
  readonly closed: AbortSignal;
}

/** By ledger, outside its public interface. `pacioli backup --file` runs a recorder of its own, and `export` asks the engine. */
export const backupAccess = new WeakMap<object, BackupAccess>();

/** The options of `openLedger` that concern the engine, already checked. */
export interface EngineOptions {
  readonly levelMax?: number | undefined;
  /** The file is raised only as far as serving it requires, and without a warning. */
  readonly isVisit: boolean;
  /** See `DriverOptions.logsNothing`. */
  readonly logsNothing?: boolean;
  readonly changedAccountsBytes?: number | undefined;
  readonly cacheGridBytes?: number | undefined;
  readonly cacheAccountsBytes?: number | undefined;
  readonly cacheFiltersBytes?: number | undefined;
}
