/** Opening a data file that may still belong to another machine: the process can be stopped while it waits. */
import { LockPatience, LockWait } from "../native/lock-patience.ts";

interface PatientOptions<T> {
  /** Opens the file; `LockWait` is what it throws when it has to be called again later. */
  readonly open: (patience: LockPatience) => T;
  readonly onOpened: (opened: T) => void;
  readonly log: (text: string) => void;
  /** The caller no longer waits for the file. */
  readonly isOver: () => boolean;
  /** The wait has ended by that. */
  readonly onOver: () => void;
  /** Opening has failed after a wait. */
  readonly onError: (error: unknown) => void;
}

/**
 * Opens at once where nothing has to be waited for.
 * @throws what `open` throws then.
 */
export function openPatiently<T>(options: PatientOptions<T>): void {
  const patience = new LockPatience();
  const attempt = (): void => {
    let opened: T;
    try {
      opened = options.open(patience);
    } catch (error) {
      if (!(error instanceof LockWait)) throw error;
      if (!patience.hasWatched) options.log(waitText(error.pid));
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

function waitText(pid: number): string {
  return (
    `process ${pid} has left a lock on the data file, from another machine or from before a ` +
    "reboot; waiting up to 20 s to see whether it is still running"
  );
}
