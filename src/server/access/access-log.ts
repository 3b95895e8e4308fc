/**
 * The log lines of TLS and access control. With `--access-log`, every session and rejection gets a line. Without it,
 * only what the other end cannot report well: failed handshakes and evictions, the same cause once a minute.
 *
 * Sessions, rejections and handshakes have separate rate limits, so that a flood of one kind cannot hide the others.
 */
import { RateLimitedLog } from "../../bus/rate-limited-log.ts";
import type { Log } from "../../core/log.ts";
import type { HandshakeFailure } from "../../io/tls/secure-sockets.ts";
import { quoted } from "./identity.ts";

const linesPerSecond = 100;
/** Ticks of 10 ms: a minute. */
const silenceTicks = 6000;
/** Causes remembered. More are a flood, which the rate limit handles. */
const rememberedMax = 256;

export class AccessLog {
  private readonly sessions: RateLimitedLog;
  private readonly rejections: RateLimitedLog;
  private readonly handshakes: RateLimitedLog;
  /** The tick at which each cause was last logged. */
  private readonly told = new Map<string, number>();
  private ticks = 0;

  constructor(
    private readonly enabled: boolean,
    sink: Log,
  ) {
    const lines = enabled ? linesPerSecond : undefined;
    this.sessions = new RateLimitedLog(sink, "sessions", lines);
    this.rejections = new RateLimitedLog(sink, "rejections", lines);
    this.handshakes = new RateLimitedLog(sink, "TLS connections", lines);
  }

  tick(): void {
    this.ticks += 1;
    this.sessions.tick();
    this.rejections.tick();
    this.handshakes.tick();
  }

  session(address: string, name: string, session: number): void {
    if (!this.enabled || !this.sessions.allowed()) return;
    this.sessions.inform(`access: ${address} has session ${session} as ${quoted(name)}`);
  }

  /** The client was told why. */
  rejected(address: string, why: string): void {
    if (this.enabled) this.write(this.rejections, address, `access: ${address} rejected`, why);
  }

  /** The protocol has no room for the reason, so it is always logged. */
  evicted(address: string, why: string): void {
    this.write(this.rejections, address, `access: ${address} evicted`, why);
  }

  closed(address: string, why: string): void {
    this.write(this.rejections, address, `access: ${address} disconnected`, why);
  }

  handshakeFailed({ address, dialled, reason }: HandshakeFailure): void {
    // A peer that has reset its connection has no address any more.
    const what = `TLS connection ${dialled ? "to" : "from"} ${address || "a peer"} failed`;
    this.write(this.handshakes, address, what, reason);
  }

  private write(log: RateLimitedLog, address: string, what: string, why: string): void {
    if (!this.enabled) {
      // The port changes with every attempt.
      const cause = `${address.slice(0, address.lastIndexOf(":"))} ${why}`;
      const last = this.told.get(cause);
      if (last !== undefined && this.ticks - last < silenceTicks) return;
      if (this.told.size >= rememberedMax) this.told.clear();
      this.told.set(cause, this.ticks);
    }
    const code = log === this.handshakes ? "tls_failed" : "access_denied";
    if (log.allowed()) log.write("warn", `${what}: ${why}`, code);
  }
}
