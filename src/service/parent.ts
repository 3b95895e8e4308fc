/**
 * The parent process id, recorded before anything else loads. Later the parent may have exited, and the process that
 * adopts this one (on Linux, process 1 or the nearest subreaper) would be mistaken for it.
 */
export const parentAtStart: number = process.ppid;
