/**
 * The gateway of `pacioli development`. It loads once the ledger listens, and takes a session only at its first request.
 * If it cannot start, the ledger goes on without it.
 */
import type { Log } from "../../core/log.ts";
import type { Gateway } from "../../edges/gateway/gateway.ts";
import type { Terminal } from "../../formats/terminal/terminal.ts";
import { defaultHost, formatAddress, type SocketAddress } from "../../wire/addresses.ts";
import { gatewayDefaults } from "./defaults.ts";

export class LocalGateway {
  private starting: Promise<void> | undefined;
  private gateway: Gateway | undefined;
  private demoClient: { destroy(): void } | undefined;
  private stopped = false;

  constructor(
    private readonly port: number | "off",
    private readonly insecure: boolean,
    private readonly terminal: Terminal,
    private readonly log: Log,
  ) {}

  /** Only the first call counts. @param fills - First writes the demo's books. */
  start(addresses: readonly SocketAddress[], fills: boolean): void {
    this.starting ??= this.serve(addresses, fills).catch((error: Error) => {
      if (!this.stopped) this.log("warn", `no console: ${error.message}`, "gateway_failed");
    });
  }

  async stop(): Promise<void> {
    this.stopped = true;
    this.demoClient?.destroy();
    await this.starting;
    await this.gateway?.stop(0);
  }

  private async fill(addresses: readonly SocketAddress[]): Promise<void> {
    const { createClient } = await import("../../client/client.ts");
    const { openBook } = await import("../../books/book.ts");
    const { fillDemo } = await import("../../tools/demo/marketplace.ts");
    if (this.stopped) return;
    this.log("info", "writing the demo's books, which takes a few seconds");
    const replica_addresses = addresses.map(({ host, port }) => formatAddress(host, port));
    const client = createClient({ cluster_id: 0n, replica_addresses });
    this.demoClient = client;
    try {
      await fillDemo(await openBook(client, { by: "demo" }));
    } catch (error) {
      const text = `the demo's books are incomplete; delete its data to start over: ${(error as Error).message}`;
      if (!this.stopped) this.log("warn", text, "gateway_failed");
    } finally {
      client.destroy();
    }
  }

  private async serve(addresses: readonly SocketAddress[], fills: boolean): Promise<void> {
    if (fills) await this.fill(addresses);
    const { port, insecure, log } = this;
    if (port === "off") return;
    const { Gateway } = await import("../../edges/gateway/gateway.ts");
    const startAt = (port: number): Promise<Gateway> =>
      Gateway.start({
        ...gatewayDefaults,
        addresses,
        cluster: 0n,
        insecure,
        log,
        listen: { host: defaultHost, port },
      });
    let note = "";
    this.gateway = await startAt(port).catch(() => {
      note = ` (port ${port} is not available; choose one with --http)`;
      return startAt(0);
    });
    if (!this.stopped) this.terminal.out(`\nConsole and HTTP API: ${this.gateway.url}${note}\n`);
  }
}
