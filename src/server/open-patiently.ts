/** Opens a data file that another machine or a killed process may still hold. The wait can be stopped. */
import { LockPatience, LockWait } from "../io/locks/lock-patience.ts";

interface PatientOptions<T> {
  /** Opens the file. Throws `LockWait` if it must be called again later. */
  readonly open: (patience: LockPatience) => T;
  readonly onOpened: (opened: T) => void;
  readonly log: (text: string) => void;
  /** The caller no longer waits for the file. */
  readonly isOver: () => boolean;
  /** Called when the wait ends because `isOver` returned true. */
  readonly onOver: () => void;
  /** Opening has failed after a wait. */
  readonly onError: (error: unknown) => void;
}

/**
 * Opens the file synchronously if there is no lock to wait for.
 * @throws what `open` throws in that case.
 */
export function openPatiently<T>(options: PatientOptions<T>): void {
  const patience = new LockPatience();
  const attempt = (): void => {
    let opened: T;
    try {
      opened = options.open(patience);
    } catch (error) {
      if (!(error instanceof LockWait)) throw error;
      if (!patience.hasWatched) options.log(error.message);
      void patience
        .watch(options.isOver)
        .then(() => {
          if (options.isOver()) options.onOver();
          else attempt();
        })
        .catch(options.onError);
      return;
    }
    options.onOpened(opened);
  };
  attempt();
}
