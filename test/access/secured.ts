/** Real servers with TLS and an access file, and callers at the level of bytes that know the two extra messages. */
import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ConnectionOptions } from "node:tls";
import { isCopy, isOfBooks, Operation } from "../../src/protocol/operations.ts";
import { at, bodyOf, command, equalBytes, makeHello, rejectionOf } from "../interop/messages.ts";
import { isEviction, isReply, RawConnection, RawSession } from "../interop/raw-client.ts";
import { encodeRequest, splitReply } from "../reference/operations.ts";
import { type Authority, makeAuthority, writeCredentials } from "../support/certificates.ts";
import { until } from "../support/processes/cluster.ts";
import { type ServerProcess, temporaryFolder } from "../support/processes/server.ts";

export const digestOf = (token: string): string =>
  `sha256:${createHash("sha256").update(token).digest("hex")}`;

/** The files of a server, in a folder of their own. */
export class SecurityFolder {
  readonly folder = temporaryFolder();
  readonly accessPath = join(this.folder, "access.json");
  /** Options of `start`. */
  tls: readonly string[] = [];

  private constructor(readonly authority: Authority) {}

  /** @param replicas - The indexes that the certificate names. */
  static async make(replicas: readonly number[] = [0], given?: Authority): Promise<SecurityFolder> {
    const files = new SecurityFolder(given ?? (await makeAuthority()));
    const { authority, folder } = files;
    const issued = await authority.replica(...replicas);
    const { ca, cert, key } = writeCredentials(folder, "replica", { ca: authority.ca, ...issued });
    files.tls = [`--tls-cert=${cert}`, `--tls-key=${key}`, `--tls-ca=${ca}`];
    return files;
  }

  /** @returns Options of `start`. */
  withAccess(identities: readonly object[]): string[] {
    writeFileSync(this.accessPath, JSON.stringify({ identities }));
    return [...this.tls, `--access=${this.accessPath}`];
  }

  async client(name: string): Promise<ConnectionOptions> {
    return { ca: this.authority.ca, ...(await this.authority.issue({ name, usage: "client" })) };
  }
}

export function untilLogged(server: ServerProcess, pattern: RegExp, times = 1): Promise<void> {
  return until(
    () => {
      if (server.log.split("\n").filter((line) => pattern.test(line)).length >= times) return true;
      server.assertAlive();
      return false;
    },
    () => `${pattern} in\n${server.log}`,
  );
}

/** Sends SIGHUP. Resolves with the line that tells the outcome. */
export async function reload(server: ServerProcess): Promise<string> {
  const lines = () => server.log.split("\n").filter((line) => /reloaded/.test(line));
  const before = lines().length;
  process.kill(server.processId, "SIGHUP");
  await untilLogged(server, /reloaded/, before + 1);
  return lines()[before]!;
}

export type Answer =
  | { readonly kind: "reply"; readonly batches: Uint8Array[] }
  | ({ readonly kind: "rejection" } & ReturnType<typeof rejectionOf>)
  | { readonly kind: "eviction"; readonly reason: number }
  | { readonly kind: "closed" };

export class Visitor extends RawSession {
  /** @param hello - Null: none, as from an official client. */
  static async open(
    port: number,
    tls: ConnectionOptions | undefined,
    { hello = makeHello() as Uint8Array | null, client = undefined as bigint | undefined } = {},
  ): Promise<Visitor> {
    const visitor = new Visitor(await RawConnection.open(port, tls), client);
    if (hello !== null) visitor.connection.send(hello);
    return visitor;
  }

  /** Like `open`, and with a session. */
  static async enter(...args: Parameters<typeof Visitor.open>): Promise<Visitor> {
    const visitor = await Visitor.open(...args);
    await visitor.roundTripRetrying(visitor.registerRequest());
    return visitor;
  }

  ask(operation: number, ...batches: Uint8Array[]): Promise<Answer> {
    return this.answerTo(this.buildBatches(operation, batches));
  }

  async answerTo(request: Uint8Array): Promise<Answer> {
    this.connection.send(request);
    const isFor = (reply: Uint8Array) =>
      equalBytes(reply.subarray(128, 144), request.subarray(0, 16));
    const answer = await this.connection.receive(
      (message) =>
        isEviction(message) ||
        message[at.command] === command.rejection ||
        (isReply(message) && isFor(message)),
    );
    if (answer === null) {
      if (!this.connection.isClosed) throw new Error("neither an answer nor a close");
      return { kind: "closed" };
    }
    if (isEviction(answer)) return { kind: "eviction", reason: answer[at.eviction.reason]! };
    if (!isReply(answer)) return { kind: "rejection", ...rejectionOf(answer) };
    this.take(request, answer);
    const operation = request[at.request.operation]!;
    return {
      kind: "reply",
      batches:
        operation < 128 || isOfBooks(operation)
          ? []
          : splitReply(framedAs(operation), bodyOf(answer))!,
    };
  }

  override buildBatches(operation: number, batches: readonly Uint8Array[]): Uint8Array {
    return this.build(operation, encodeRequest(framedAs(operation), batches));
  }
}

/** The reference model has no copies. */
const framedAs = (operation: number): number =>
  isCopy(operation) ? Operation.createTransfers : operation;
