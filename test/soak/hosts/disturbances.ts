/** Finds in the replicas' metrics what must not happen on a healthy network: a view change, or a connection's end. */

/** The metrics of one replica, by name with labels, and without the prefix. */
export type Samples = ReadonlyMap<string, number>;

/**
 * @param before - By replica. Empty for one that has started since.
 * @param syncing - This replica may reopen its file once, which shuts down all its connections.
 */
export function disturbances(
  before: readonly Samples[],
  now: readonly Samples[],
  syncing = -1,
): string[] {
  const view = Math.max(...before.map((samples) => samples.get("view") ?? 0));
  return now.flatMap((samples, replica) => {
    const found = samples.get("view")! > view ? [`replica ${replica} has left view ${view}`] : [];
    let excused = syncing < 0 || replica === syncing ? 0 : 1;
    for (const [name, value] of samples) {
      const cause = /^connections_closed_total\{cause="(\w+)"/.exec(name)?.[1];
      const count = value - (before[replica]!.get(name) ?? 0);
      if (cause === undefined || count === 0 || (replica === syncing && cause === "shutdown"))
        continue;
      if (count <= excused && ["peer_closed", "socket_error"].includes(cause)) excused -= count;
      else found.push(`replica ${replica} has lost connections (${cause}: ${count})`);
    }
    return found;
  });
}
