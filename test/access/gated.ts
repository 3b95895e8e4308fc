/** The gate on a bus over the fake network, where time and the other end are the test's to choose. */
import { X509Certificate } from "node:crypto";
import type { MessageBusOptions } from "../../src/bus/message-bus.ts";
import { Counters } from "../../src/core/counters.ts";
import { Prng } from "../../src/core/prng.ts";
import type { SecurePeer } from "../../src/io/tls/secure-sockets.ts";
import { parseAccessFile } from "../../src/server/access/access-file.ts";
import { AccessGate } from "../../src/server/access/access-gate.ts";
import { AccessLog } from "../../src/server/access/access-log.ts";
import { Policy } from "../../src/server/access/policy.ts";
import { writeHello } from "../../src/wire/access-messages.ts";
import { BusHarness, cluster } from "../bus/bus-harness.ts";
import { FakeIo, type FakePeer } from "../bus/fake-io.ts";
import { makeAuthority, type Wanted } from "../support/certificates.ts";
import { frameOf } from "../wire/bytes.ts";
import { digestOf } from "./secured.ts";

const authority = await makeAuthority();
export const certificate = async (wanted: Wanted) =>
  new X509Certificate((await authority.issue(wanted)).cert);
export const peer = (
  channel: SecurePeer["channel"],
  certificate: X509Certificate | null,
): SecurePeer => ({
  channel,
  certificate,
  address: "192.0.2.1:5000",
});
export const app = peer("clients", await certificate({ name: "app" }));
export const other = peer("clients", await certificate({ name: "other" }));
export const stranger = peer("clients", null);
export const replica = async (...dns: string[]) =>
  peer("replicas", await certificate({ name: "r", dns }));

export const identities = [
  { name: "app", certificates: ["app"], tokens: [digestOf("secret")], admin: "all", sessions: 2 },
  { name: "other", certificates: ["other"], read: "all" },
];

export const policyOf = (identities: readonly object[]): Policy =>
  new Policy(parseAccessFile(JSON.stringify({ identities })));

export function hello(token: string, flags = 1): Uint8Array {
  const target = frameOf(256 + token.length);
  writeHello(target, cluster, flags, token);
  return target.bytes;
}

export class Gated {
  readonly lines: string[] = [];
  readonly counters = new Counters();
  readonly harness: BusHarness;
  /** The other end of the next connection. */
  next = stranger;
  nowMs = Date.now();
  hasSession = true;
  view = 0;
  readonly gate: AccessGate;
  private readonly log = new AccessLog(true, (_level, text) => this.lines.push(text));

  constructor(bus: Partial<MessageBusOptions> = {}) {
    const io = new FakeIo(new Prng(1));
    this.gate = new AccessGate(policyOf(identities), {
      allocate: (size) => io.allocate(size),
      cluster,
      replica: 0,
      clientsMax: 64,
      log: this.log,
      counters: this.counters,
      view: () => this.view,
      relieve: () => this.harness.bus.relieve(),
      peerOf: () => this.next,
      hasSession: () => this.hasSession,
      connectionOf: (words, at) => this.harness.bus.connectionOf(words, at),
      nowMs: () => this.nowMs,
    });
    this.harness = new BusHarness({ io, bus: { connectionsMax: 128, gate: this.gate, ...bus } });
    this.harness.answer = false;
  }

  dial(from: SecurePeer, ...messages: Uint8Array[]): FakePeer {
    this.next = from;
    const socket = this.harness.dial();
    this.harness.turns();
    for (const message of messages) this.harness.feed(socket, message);
    this.harness.turns(messages.length === 0 ? 0 : 300);
    return socket;
  }

  ticks(count: number): void {
    for (let tick = 0; tick < count; tick += 1) {
      this.gate.tick();
      this.log.tick();
      this.harness.ticks(1);
    }
    this.harness.turns();
  }

  get delivered(): number {
    return this.harness.delivered.length;
  }
}
