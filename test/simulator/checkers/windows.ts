/**
 * The windows of sessions, from docs/protocol/wire.md §7.6 alone: which writes of the history are skipped, which replies
 * stop their window, and which ones every replica must be able to repeat.
 */
import { BundleOperation } from "../../reference/books/bundles.ts";
import { BookOperation, decodeResults } from "../../reference/books/wire.ts";
import type { ObservedRequest } from "./prepare.ts";

const headerSize = 256;
const cellSize = 128;

interface Window {
  /** The write that another may follow, or 0. */
  open: number;
  replies: { readonly request: number; readonly size: number }[];
  readonly executed: { readonly request: number; readonly op: number }[];
}

export class Windows {
  readonly counts = { followed: 0, skipped: 0, full: 0 };
  private readonly byClient = new Map<string, Window>();

  constructor(private readonly hasSession: (client: string) => boolean) {}

  /** Call it once for each request of the history. */
  skips({ client, previous }: ObservedRequest): boolean {
    if (previous === 0) return false;
    const follows = this.hasSession(client) && this.of(client).open === previous;
    this.counts[follows ? "followed" : "skipped"] += 1;
    return !follows;
  }

  /** Returns whether the reply stops its window. */
  execute(op: number, observed: ObservedRequest, reply: Uint8Array): boolean {
    const { client, request, answered } = observed;
    const window = this.of(client);
    window.executed.push({ request, op });
    window.replies = window.replies.filter((kept) => answered !== null && kept.request > answered);
    window.open = 0;
    if (answered === null) return false;
    const replies = [...window.replies, { request, size: headerSize + reply.length }];
    if (replies.length > 8 || sizeOf(replies) > 32_768) return true;
    if (!this.hasSession(client) || leavesItems(observed, reply)) return true;
    if (replies.length === 8) this.counts.full += 1;
    window.replies = replies;
    window.open = request;
    return false;
  }

  /** Of the replies that the session table holds for the client's window. Bytes. */
  sizeOf(client: string): number {
    return sizeOf(this.of(client).replies);
  }

  /** Whether the client had executed this request or a later one by this op. */
  hasReached(client: string, request: number, op: number): boolean {
    return this.of(client).executed.some((one) => one.request >= request && one.op <= op);
  }

  private of(client: string): Window {
    if (!this.byClient.has(client))
      this.byClient.set(client, { open: 0, replies: [], executed: [] });
    return this.byClient.get(client)!;
  }
}

const sizeOf = (replies: Window["replies"]): number =>
  replies.reduce((sum, { size }) => sum + size, 0);

function leavesItems({ operation, body }: ObservedRequest, reply: Uint8Array): boolean {
  const [asked, answered] = [Buffer.from(body), Buffer.from(reply)];
  if (operation === BookOperation.post || operation === BookOperation.change)
    return leavesOfSection(asked, answered);
  if (operation !== BundleOperation.write) return false;
  const answers = sectionsOf(answered);
  return sectionsOf(asked).some((section, index) => leavesOfSection(section, answers[index]!));
}

function sectionsOf(bundle: Buffer): Buffer[] {
  const length = bundle.readUInt32LE(0);
  let end = cellSize * Math.ceil((4 + 4 * length) / cellSize);
  return Array.from({ length }, (_, index) => {
    const start = end;
    end += cellSize * bundle.readUInt16LE(4 + 4 * index);
    return bundle.subarray(start, end);
  });
}

function leavesOfSection(request: Buffer, reply: Buffer): boolean {
  if (reply.length === 0) return true;
  const results = decodeResults(Uint8Array.from(reply))!;
  return (
    results.length < request.readUInt32LE(4) || results.some(({ status }) => status === "outdated")
  );
}
