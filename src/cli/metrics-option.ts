/** The option `--metrics`, for every command that runs until it is stopped. Loads no library until it is used. */
import type { ListenerOptions, MetricsListener } from "../service/metrics/listener.ts";
import { formatAddress, parseAddresses, type SocketAddress } from "../wire/addresses.ts";
import { CommandError } from "./command-error.ts";
import type { Option } from "./options.ts";

/** For an address that names only a host. */
const metricsPortDefault = 9301;

export const metricsOption: Option<SocketAddress | undefined> = {
  valueName: "ADDRESS",
  help: "Serve /metrics, /livez and /readyz over HTTP at PORT (on 127.0.0.1), HOST:PORT or [IPv6]:PORT",
  defaultText: "off",
  required: false,
  initial: undefined,
  parse: listenAddress(metricsPortDefault),
};

/** Parses the one address at which a process listens. */
export function listenAddress(portDefault: number) {
  return (text: string, name: string): SocketAddress => {
    const list = parseAddresses(text);
    if (typeof list === "string") throw new CommandError(`--${name}: ${list}`);
    if (list.length > 1) {
      throw new CommandError(`--${name} takes one address, that of this process; give one.`);
    }
    const hasPort = /(^|:)\d+$/.test(text.trim());
    return hasPort ? list[0]! : { host: list[0]!.host, port: portDefault };
  };
}

/**
 * Starts the listener. Close it when the command ends.
 * @throws {CommandError} The address cannot be used.
 */
export async function listenForMetrics(options: ListenerOptions): Promise<MetricsListener> {
  const { MetricsListener } = await import("../service/metrics/listener.ts");
  try {
    return await MetricsListener.start(options);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === undefined) throw error;
    const address = formatAddress(options.address.host, options.address.port);
    throw new CommandError(
      `--metrics: cannot listen on ${address} (${code}); choose a free port at an address of this machine.`,
    );
  }
}
