/**
 * What a replica stops with that finds another history than its own. That it was the one to notice says
 * nothing about which of them is right: to rebuild the wrong one would make the other's history win.
 */
export function divergedText(what: string): string {
  return (
    `${what}: replicas have diverged; keep all data files, and compare their checkpoints ` +
    "with `pacioli inspect` to find the outlier before you rebuild it."
  );
}
