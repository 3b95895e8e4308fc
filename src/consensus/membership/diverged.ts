/**
 * The fatal message of a replica that finds a history different from its own. Which replica noticed says nothing about
 * which is right, and rebuilding the wrong one would make the other history win.
 */
export function divergedText(what: string): string {
  return (
    `${what}: replicas have diverged; keep all data files, and compare their checkpoints ` +
    "with `pacioli inspect` to find the outlier before you rebuild it."
  );
}
