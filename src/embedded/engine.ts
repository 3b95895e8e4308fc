/** The interface of what runs a ledger's replica: over a data file (`Server`), or in memory (`MemoryEngine`). */
import type { LocalBus } from "./local-bus.ts";

export interface EngineEvents {
  /** The replica answers. */
  onOpened(bus: LocalBus, cluster: Uint32Array): void;
  /** Reports a problem that needs an operator's attention. */
  onWarning(text: string): void;
  /** The file could not be opened after a wait, for the reason that is thrown where nothing has to be waited for. */
  onRefused(error: unknown): void;
  /** The end, once: null after `stop`, otherwise one sentence that says why. */
  onStopped(error: string | null): void;
}

export interface Engine {
  stop(): void;
}

export interface Caches {
  readonly cacheGridBytes?: number | undefined;
  readonly cacheAccountsBytes?: number | undefined;
}
