/** The CPU time that a load takes per transfer or request, in the servers together and in this process. */
import type { Figure } from "./scenarios.ts";

/** The servers' CPU time so far, in seconds. NaN where it is not known. */
export type ServersCpu = () => number;

/** Starts to measure. Call the result with the number of transfers or requests when the load has ended. */
export function measureCpu(
  serversS: ServersCpu,
): (count: number) => Pick<Figure, "serversUs" | "clientUs"> {
  const [servers, client] = [serversS(), process.cpuUsage()];
  return (count) => {
    const { user, system } = process.cpuUsage(client);
    const serversUs = ((serversS() - servers) * 1e6) / count;
    return { clientUs: (user + system) / count, ...(serversUs >= 0 && { serversUs }) };
  };
}
