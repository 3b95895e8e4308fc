/**
 * Binds the addresses of a replica's own entry in `--addresses`. After a power cut, a machine may be up before the
 * network that gives it its name or an address, so the binder waits for those.
 *
 * Invariant: a replica needs one address of its name. Each of the others is bound as soon as the machine has it.
 */
import type { Log } from "../core/log.ts";
import type { PeerAddress } from "../dial/peer-address.ts";
import { lateAddressMs } from "../service/listening.ts";
import { formatAddress, type SocketAddress } from "../wire/addresses.ts";
import { awaitOwnName } from "./own-address.ts";

const missing = "EADDRNOTAVAIL";
/** A name may have addresses that this machine lacks, as where IPv6 is switched off. */
const foreignCodes = [missing, "EAFNOSUPPORT", "EINVAL"];
const retryMs = 250;

interface BinderOptions {
  readonly address: PeerAddress;
  /** For messages. Null for a single server. */
  readonly replica: number | null;
  readonly plain: SocketAddress | null;
  /** Returns the port. @throws {Error} with a `code`, and with `plain: true` if it concerns the plain address. */
  readonly listen: (host: string, port: number) => number;
  readonly log: Log;
  readonly isStopping: () => boolean;
  readonly onFatal: (text: string) => void;
}

export class Binder {
  port: number;
  readonly hosts: string[] = [];
  /** The other addresses of the name, each with its error code. */
  readonly skipped = new Map<string, string>();
  /** When this machine was first found to lack all of them. */
  private missingSinceMs: number | null = null;

  constructor(private readonly options: BinderOptions) {
    this.port = options.address.port;
  }

  /** Calls back, perhaps at once, unless it fails or the server stops. */
  bind(onBound: () => void): void {
    const { address, log, isStopping, onFatal } = this.options;
    const { name } = address;
    const warn = (text: string): void => log("warn", text, "name_unresolved");
    awaitOwnName(name, { log: warn, isOver: isStopping }, () => {
      if (isStopping()) return;
      if (name.hosts.length > 0) {
        this.tryAll(onBound);
        return;
      }
      onFatal(
        `the name '${name.text}' of this replica's address cannot be looked up (${name.failure}); check ` +
          "that this machine can resolve it, or give its IP address.",
      );
    });
  }

  /** Now and then: a machine may get its address of one family long before that of the other. */
  bindLate(): void {
    for (const [host, code] of this.skipped) {
      if (code === missing && this.tryOne(host) === null)
        this.options.log("info", `also reachable at ${formatAddress(host, this.port)}`);
    }
  }

  private tryAll(onBound: () => void): void {
    const { address, isStopping, onFatal } = this.options;
    let text = "";
    this.skipped.clear();
    for (const host of address.name.hosts) {
      const error = this.tryOne(host);
      if (error === null || this.hosts.length > 0) continue;
      text = this.failureText(host, error.code, error.plain);
      if (error.plain || !foreignCodes.includes(error.code)) {
        onFatal(text);
        return;
      }
    }
    const retry = (): void => address.name.refresh(() => isStopping() || this.tryAll(onBound));
    if (this.hosts.length > 0) onBound();
    else if ([...this.skipped.values()].includes(missing) && this.waits(text))
      setTimeout(retry, retryMs);
    else onFatal(text);
  }

  private tryOne(host: string): { readonly code: string; readonly plain: boolean } | null {
    try {
      this.port = this.options.listen(host, this.port);
    } catch (error) {
      const { code = String(error), plain = false } = error as { code?: string; plain?: boolean };
      this.skipped.set(host, code);
      return { code, plain };
    }
    this.hosts.push(host);
    this.skipped.delete(host);
    return null;
  }

  private waits(failure: string): boolean {
    if (this.missingSinceMs === null) {
      this.missingSinceMs = performance.now();
      const text = `retrying for ${lateAddressMs / 1000} seconds: ${failure}`;
      this.options.log("warn", text, "address_missing");
    }
    return performance.now() - this.missingSinceMs < lateAddressMs;
  }

  private failureText(host: string, code: string, isPlain: boolean): string {
    const { address, replica, plain } = this.options;
    const { name, port } = address;
    const remedy = `choose another address${code === "EADDRINUSE" ? " or stop the process that uses it" : ""}`;
    if (plain !== null && isPlain)
      return `--plain: cannot listen on ${formatAddress(plain.host, plain.port)} (${code}); ${remedy}.`;
    const what = `cannot listen on ${formatAddress(host, port)} (${code})`;
    const isOutdated = !name.isNumeric && code === missing;
    const advice = isOutdated
      ? `point the name '${name.text}' at this machine, or ${remedy}`
      : remedy;
    if (replica === null) return `${what}; ${advice}.`;
    return (
      `${what}, the address of replica ${replica}, which this data file belongs to; ${advice}; if this machine ` +
      "is another replica, it has the wrong data file, or --addresses is in the wrong order."
    );
  }
}
